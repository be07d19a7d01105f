import { freePort } from '@muster/rigs/servers';
import { chaosSweep, filesBelow, processesWith } from '@muster/testkit/chaos';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { installMuster } from '../harness/installed.ts';
import { root } from '../harness/root.ts';
import { until } from '../harness/wait.ts';

const project = mkdtempSync(join(tmpdir(), 'muster-shop-'));
afterAll(() => rmSync(project, { recursive: true, force: true }));
installMuster(project);
const shop = join(root, 'test/fixtures/shop');
const lib = join(project, 'node_modules/muster/lib');
const commands: ReturnType<typeof spawnNode>[] = [];
afterAll(() => commands.forEach((command) => command.signal('SIGTERM')));
const check = '! sort ledger | uniq -d | sed "s/^/charged twice: /" | grep .';
const load = 'curl -fsS http://127.0.0.1:$PORT';
/** With this lease, only a fault ends a session, and a busy machine does not. */
const longLease = '--set=lease=60000';
/** For trials that last until a lease has expired. */
const awaitedLease = '--node-arg=--set=lease=8000';
const slow = { timeout: 300_000 };

/** Runs `muster chaos` on the shop, with one node unless `NODES` says otherwise. */
async function sweep(only: string, more: NodeJS.ProcessEnv = {}, ...flags: string[]) {
  const cwd = mkdtempSync(join(project, 'shop-'));
  cpSync(shop, cwd, { recursive: true });
  const ledger = join(cwd, 'ledger');
  writeFileSync(ledger, '');
  const env = { ...process.env, PORT: String(await freePort()), LEDGER: ledger, ...more };
  const usual = [
    '--jobs',
    'jobs.mjs',
    '--load',
    load,
    '--check',
    check,
    '--count',
    more['NODES'] ?? '1',
    '--only',
    only,
  ];
  if (!only.includes('cut-off')) usual.push(`--node-arg=${longLease}`);
  const words = [join(lib, 'cli/bin/muster.js'), 'chaos', ...usual, ...flags, '--', 'node', 'server.mjs'];
  const command = spawnNode(words, { cwd, env });
  commands.push(command);
  const { code } = await command.ended;
  await until('the sweep has left no process', () => processesWith(`LEDGER=${ledger}`).length === 0, 60_000);
  const reports = ['html', 'xml'].map((kind) => readFileSync(join(cwd, `.muster/chaos.${kind}`), 'utf8'));
  return { code, reports, output: command.output, errors: command.errors };
}

/** Changes the installed coordinator until the test ends. */
function plant(changes: Readonly<Record<string, string>>): void {
  const chunks = filesBelow(lib).filter((each) => readFileSync(each, 'utf8').includes('// packages/coordinator/'));
  for (const [from, to] of Object.entries(changes)) {
    const file = chunks.find((each) => readFileSync(each, 'utf8').includes(from));
    if (file === undefined) throw new Error(`The built coordinator no longer has: ${from}`);
    const code = readFileSync(file, 'utf8');
    writeFileSync(file, code.replace(from, to));
    onTestFinished(() => writeFileSync(file, code));
  }
}

describe('muster chaos', slow, () => {
  it('passes a correct service in the trials that catch faulty ones', async () => {
    const trials = 'leaks,client-leaves,before-last-ack/kill-node@charge,sigterm,before-cast/kill';
    // The first request and the first check fail. The shop also has a cache, and drafts that a kill leaves.
    const { code, output, errors } = await sweep(trials, { COLD: '1' }, '--check', `! mkdir checked && ${check}`);
    expect([errors, code]).toEqual(['', 0]);
    expect(output).toContain('after-start/client-leaves@charge');
    expect(output).toMatch(/leaks +passed.*@charge +passed.*sigterm +passed.*kill +passed/s);
  });

  it('names a job whose signal was not passed on, with its process, in its output and in both reports', async () => {
    const { code, errors, reports } = await sweep('client-leaves@stock', { FLAW: 'forgets-signal' });
    for (const text of [errors, ...reports])
      expect(text).toMatch(/The job stock on n1 \(process \d+, .*executor.*\) went on after its client had left/);
    expect(reports[1]).toContain('tests="2" failures="1"');
    expect(errors).toContain(
      `npx muster chaos --jobs jobs.mjs --load '${load}' --check '${check}' --count 1 --only after-start/client-leaves@stock --node-arg=${longLease} -- node server.mjs`,
    );
    expect(code).toBe(1);
  });

  // These mostly wait, since a sweep is patient before it fails.
  it.concurrent('catches a second charge, and blames no later trial for it', { tags: 'long' }, async () => {
    // With one node, the retries could run out before it is back.
    const { errors, reports } = await sweep('before-last-ack/kill-node@charge,sigterm', {
      FLAW: 'charges-twice',
      NODES: '2',
    });
    expect(errors).toMatch(/The job was charge on n\d.*\n +charged twice: \w+-.*Reset your data/s);
    expect(reports[1]).toMatch(/name="sweep"[^>]*><failure/);
  });

  it.concurrent('catches a background job whose repetition does its work twice', { tags: 'long' }, async () => {
    const { errors } = await sweep('@mail', { FLAW: 'mails-twice' }, '--jobs', 'mails.mjs', awaitedLease);
    expect(errors).toMatch(/kill-node@mail: .*The job was mail on n1.*\n +charged twice: \w+-/s);
  });

  it.concurrent('catches a service that has given up, also with a load that ignores the status', async () => {
    const flags = ['--check', 'touch checked', '--load', load.replace('-f', '-')];
    const { errors } = await sweep('mid-stream/cut-off', { FLAW: 'gives-up' }, ...flags);
    expect(errors).toMatch(/mid-stream\/cut-off: .*has started no job.*The shop has given up/s);
  });

  it.concurrent.each([
    ['leaves-file', 'mid-stream/kill-both', /temporary file .*list-.*ctx.tmpDir/s],
    ['leaks', 'leaks', /object \S+, which the service has not dropped\n.*order-.* of the service/],
    ['leaves-helper', 'after-start/sigterm', /process \d+.*sleep 123/],
    ['ends-badly', 'after-start/sigterm', /has ended with exit code 7/s],
    ['crashes', 'mid-stream/cut-off', /The service \(process \d+, node server.mjs\) has ended with exit code 1/],
    ['gives-up', 'mid-stream/cut-off', /The load still fails.*The shop has given up/s],
    ['none', 'after-start/kill@stok', /does not reach this step. Its jobs are: .*stock/],
  ])('catches the flaw %s at %s', async (FLAW, trial, finding) => {
    const { code, errors } = await sweep(trial, { FLAW }, '--check', 'touch checked');
    expect(errors).toContain(`\n${trial}: `);
    expect(errors).toMatch(finding);
    expect(code).toBe(1);
  });

  it(
    'catches a build that arms its guardian after the casts, between them and not later',
    { tags: 'long' },
    async () => {
      plant({
        '\tprepare(address, addresses) {': 'prepare(address, addresses) { return;',
        '\tasync guard(':
          'async guard(...node) { (globalThis.unarmed ??= []).push(() => this.arm(...node)); } async arm(',
        // An earlier answer, such as `stream-init`, could overtake the second cast.
        '\t#pass(message) {':
          '#pass(message) { if (message.type === "reply") for (const arm of globalThis.unarmed.splice(0)) arm();',
      });
      const { output, errors } = await sweep('mid-stream/kill,between-casts/kill', { NODES: '2' }, awaitedLease);
      expect(output).toMatch(/mid-stream\/kill +passed.*between-casts\/kill +failed/s);
      expect(errors).toMatch(/The guardian did not clean up node n\d/);
    },
  );

  it('does not pass a load that starts no job', async () => {
    const { code, errors } = await sweep('no-fault', {}, '--load', 'true');
    expect([errors, code]).toEqual([expect.stringContaining('No job has started.'), 1]);
  });
});

describe('chaosSweep', slow, () => {
  it('starts the nodes that a service asks of Cluster.local, and takes a function as its load', async () => {
    cpSync(join(root, 'examples/log-search'), join(project, 'log-search'), { recursive: true });
    const PORT = String(await freePort());
    const { passed, skipped } = await chaosSweep({
      service: [process.execPath, join(project, 'log-search/service.js')],
      env: { PORT },
      args: [longLease],
      // A session that opens just before the kill has no guardian yet and no job. It ends with its lease.
      timeout: 90_000,
      load: async ({ signal }) => (await fetch(`http://127.0.0.1:${PORT}/search?q=error`, { signal })).text(),
      only: ['between-casts/kill', 'add-node', 'local-nodes'],
    });
    expect([passed, skipped.map(({ name }) => name)]).toEqual([
      ['no-fault', 'between-casts/kill', 'local-nodes'],
      ['after-start/add-node'],
    ]);
  });

  it('refuses a second, different local cluster', async () => {
    cpSync(shop, project, { recursive: true });
    const service = join(project, 'two.mjs');
    writeFileSync(
      service,
      `import { Cluster } from 'muster';
      for (const nodes of [1, 2]) await Cluster.local({ jobs: new URL('jobs.mjs', import.meta.url), nodes });`,
    );
    await expect(chaosSweep({ service: [process.execPath, service], load: 'false' })).rejects.toThrow(
      'tests one cluster',
    );
  });

  it('cannot be made lenient', async () => {
    const options = { service: ['true'], load: 'true', strict: false as never };
    await expect(chaosSweep(options)).rejects.toThrow('every sweep is strict');
  });

  it('lists the steps and faults when it is given an unknown one', async () => {
    const options = { service: ['true'], load: 'true', only: ['kil'] };
    await expect(chaosSweep(options)).rejects.toThrow(/"kil" is neither a step nor a fault.*mid-stream.*cut-off/);
  });
});
