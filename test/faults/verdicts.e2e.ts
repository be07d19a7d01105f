import type { ChaosLab } from '@muster/testkit/chaos';
import { chaosLab, isAlive, now, throughout, until } from '@muster/testkit/chaos';
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { skipsFor } from '../harness/skips.ts';
import { testFolder } from '@muster/rigs/cleanup';

const root = join(import.meta.dirname, '../..');
const jobs = join(root, 'test/fixtures/jobs/verdicts.mjs');
const serviceFile = join(root, 'test/fixtures/processes/judged-service.mjs');
const args = ['--spares', '0'];
const patient = { within: 60_000 };

describe('The verdict of a chaos lab', { timeout: 180_000 }, () => {
  let lab: ChaosLab;
  const page = (): string => join(lab.temporary, 'page');
  const rendered = (): Promise<string> =>
    until('the job runs', () => (existsSync(page()) && readFileSync(page(), 'utf8')) || false, 40_000);

  beforeAll(async () => {
    vi.stubEnv('REGION', 'north');
    lab = await chaosLab({ nodes: 1, jobs, args, constants: { lease: 60_000 } });
    vi.unstubAllEnvs();
  }, 60_000);
  afterAll(() => lab.close(), 60_000);

  it('is about jobs that get the arguments and the environment that they get in a cluster', async () => {
    const given = { image: Buffer.from('png'), since: new Date(0), sizes: new Map([['s', 1n]]) };
    expect(await lab.call('echo', given)).toEqual({ args: given, region: 'north' });
  });

  it('spares the programs of the module and of ctx.local', async () => {
    const pid = Number(await lab.call('load'));
    expect(await lab.verdict(patient)).toMatchObject({ passed: true, unseen: [] });
    expect(isAlive(pid)).toBe(true);
  });

  it('shows the errors of jobs when a wait fails', async () => {
    const request = await lab.begin('call', 'fail');
    await request.ended(30_000);
    await expect(request.rows(1, 0)).rejects.toThrow('the till is closed');
    await expect(lab.untilRunning(2)).rejects.toThrow('fail: the till is closed');
  });

  it('spares the work of a living service, and names all of it once the time after its death is over', async () => {
    const service = lab.startService([
      'sh',
      '-c',
      '"$@"; :',
      'sh',
      process.execPath,
      serviceFile,
      jobs,
      ...lab.addresses,
      lab.secret,
    ]);
    const key = await rendered();
    await lab.untilRunning(1);
    expect(await lab.verdict({ within: 0 })).toMatchObject({ passed: true });
    const { processes: forgotten } = await lab.verdict({ within: 0, idle: true });
    expect(forgotten).toContainEqual(expect.objectContaining({ job: 'render', why: 'its request is gone' }));

    for (const party of ['coordinator', 'guardian']) lab.partition(party, 'n1');
    const killedAt = await service.kill();
    const verdict = await lab.verdict({ within: 500 });
    expect(now() - killedAt).toBeGreaterThan(500);
    expect(verdict).toMatchObject({ passed: false, objects: [{ node: 'n1', key }], files: [page()] });
    expect(verdict.processes).toContainEqual(expect.objectContaining({ job: 'render', command: 'sleep 301' }));

    lab.heal();
    rmSync(page());
    expect(await lab.verdict(patient)).toMatchObject({ passed: true });
  });

  it('waits for the nodes of a service with Cluster.local', async () => {
    const service = lab.startService([process.execPath, serviceFile, jobs]);
    await rendered();
    rmSync(page());
    expect([service.own, lab.orphans()]).toEqual([[service.pid], []]);
    await service.kill({ guardian: true });
    expect(await lab.verdict(patient)).toMatchObject({ processes: [], files: [] });
  });

  it('finds a daemon that a service has left', async () => {
    const service = lab.startService(['sh', '-c', 'env -i setsid sleep 303 & echo $!; exit 3']);
    expect(await service.ended).toMatchObject({ code: 3, signal: null });
    const pid = await until('its output has arrived', () => Number(service.output) || false, 40_000);
    expect(lab.orphans()).toMatchObject([{ pid, node: 'service' }]);
    process.kill(pid, 'SIGKILL');
  });
});

it(
  'A chaos lab spares a background job, and the compiler of TypeScript with its cache',
  { tags: 'long', timeout: 180_000 },
  async () => {
    const dir = testFolder('muster-verdicts-');
    mkdirSync(join(dir, 'node_modules'));
    symlinkSync(join(root, 'node_modules/tsx-for-tests'), join(dir, 'node_modules/tsx'));
    symlinkSync(join(root, 'packages/muster'), join(dir, 'node_modules/muster'));
    writeFileSync(join(dir, 'package.json'), '{ "type": "module", "devDependencies": { "tsx": "*" } }');
    const module = `
    import { queue } from 'muster/queue';
    export const mails = queue();
    export const wait = (): Promise<void> => new Promise((done) => setTimeout(done, 300_000));
    export const add = async (_: object, ctx: any) => void (await ctx.cluster.queue('mails').jobs.wait.add({}));`;
    writeFileSync(join(dir, 'jobs.ts'), module);
    await using lab = await chaosLab({
      nodes: 1,
      jobs: join(dir, 'jobs.ts'),
      args,
      constants: { drain: 500 },
    });
    const runs = (): boolean => lab.node('n1').running.some(({ job }) => job === 'wait');
    await lab.call('add');
    await until('the background job runs', runs, 40_000);
    await lab.killCoordinator();
    expect(await lab.verdict({ ...patient, idle: true })).toMatchObject({ processes: [], files: [] });
    expect(runs()).toBe(true);
  },
);

it(
  'A daemon that the module has started without an environment is no leftover of a job',
  { timeout: 180_000 },
  async () => {
    const module = join(testFolder('muster-verdicts-'), 'jobs.mjs');
    writeFileSync(
      module,
      `import { execSync } from 'node:child_process';
    const daemon = Number(execSync('env -i setsid sleep 304 >/dev/null 2>&1 & echo $!'));
    export const who = () => (execSync('true'), daemon);`,
    );
    await using lab = await chaosLab({ nodes: 1, jobs: module, args, constants: { lease: 60_000 } });
    const daemon = Number(await lab.call('who'));
    await throughout('the daemon lives', 1_000, () => isAlive(daemon));
    expect(await lab.call('who')).toBe(daemon);
  },
);

const asStranger = ['--reuid=54321', '--regid=54321', '--clear-groups', process.execPath];
const daemons = join(root, 'test/fixtures/processes/daemons.mjs');
const lacksUsers = skipsFor(
  spawnSync('setpriv', [...asStranger, '--check', daemons]).status !== 0 &&
    'No other user can run a node: run as root, with a Node and a project that all users may read.',
);

describe.skipIf(lacksUsers)('Without cgroups, a daemon that has no environment', () => {
  let seen: unknown;
  beforeAll(async () => {
    const options = { env: { PATH: process.env['PATH'] } };
    seen = JSON.parse((await promisify(execFile)('setpriv', [...asStranger, daemons, jobs], options)).stdout);
  }, 240_000);

  it('is named and ended by the lab if it hides from its node', () => {
    const unwanted = [{ job: 'detach', command: 'sleep 302', why: 'its job is gone' }];
    expect(seen).toMatchObject({ wanted: [], unwanted, lives: false });
    expect(seen).toHaveProperty('closed', expect.stringContaining('sleep 302'));
  });

  it('ends with its job, with its executor and with its node, unlike those of others', () => {
    expect(seen).toMatchObject({ survivors: [], spared: 3 });
  });
});
