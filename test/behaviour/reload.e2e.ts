import { ClusterError } from '@muster/rexi';
import { type Child, childrenOf, isAlive } from '@muster/testkit/chaos';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { muster } from '../harness/command.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, until, within } from '../harness/wait.ts';
import { command } from '../harness/worker.ts';

const lab = new Lab({ spares: 1, timeouts: 'real' });
afterAll(() => lab.close());
const jobs = join(lab.dir, 'reloaded.mjs');

/** The jobs module, as whoever deploys writes it. */
function deploy(version: number, more = ''): void {
  const naps = `export const nap = (ms) => new Promise((done) => setTimeout(done, ms, ${version}));`;
  writeFileSync(jobs, `export const version = async () => ${version};\n${naps}\n${more}`);
}

async function run(...args: string[]): Promise<Child> {
  const child = spawnNode([command, ...args], { env: lab.env });
  await within(`${args[0]} has ended`, 60_000, child.ended);
  return child;
}

describe('a node whose jobs module is loaded anew', () => {
  it('runs the new one from then on, what runs goes on with the old one, and one that is broken changes nothing', async () => {
    deploy(1);
    const node = await lab.node('r', { jobs });
    const cluster = await lab.cluster([node.address]);
    const napping = cluster.call('nap', 1_500);
    expect(await cluster.call('version')).toBe(1);

    deploy(2, 'export async function* added() { yield "new"; }');
    const told = await run('reload', '--data-dir', node.dataDir);
    expect([told.output, told.ending?.code]).toEqual([expect.stringContaining(`process ${node.pid}`), 0]);
    await until('it has been reloaded', () => node.lines('jobs-reloaded').length > 0);
    await until('the coordinator knows', () => cluster.nodes()[0]?.jobs.includes('added') === true);
    expect([await cluster.call('version'), await cluster.stream('added').toArray()]).toEqual([2, ['new']]);
    expect(await napping).toBe(1);

    writeFileSync(jobs, 'throw new Error("broken on purpose");');
    const there = ['--nodes', node.address, '--secret', lab.secretFile];
    const refused = await muster('reload', 'r', ...there);
    expect([refused.errors, refused.ending?.code]).toEqual([expect.stringContaining('broken on purpose'), 1]);
    node.signal('SIGHUP');
    await until('it has said so, once for each', () => node.errors.split('the previous one stays in use').length === 3);
    expect(await cluster.call('version')).toBe(2);

    deploy(3);
    const done = await muster('reload', '--all', ...there);
    expect([done.output, done.ending?.code]).toEqual(['r now has 2 jobs: nap, version.\n', 0]);
    expect(await cluster.call('version')).toBe(3);
    expect((await failureOf(cluster.stream('added').toArray())).message).toMatch(/Unknown job "added"/);
    await cluster.close();
  });

  it('runs the old one as long as no new one can be loaded, whatever becomes of its executors and files', async () => {
    const helper = join(lab.dir, 'helper.mjs');
    writeFileSync(helper, 'export const more = 0.5;');
    const deployed = (version: number): void =>
      writeFileSync(jobs, `import { more } from './helper.mjs'; export const version = async () => ${version} + more;`);
    deployed(1);
    const node = await lab.node('s', { jobs });
    const cluster = await lab.cluster([node.address]);
    const executors = (): number[] =>
      childrenOf(node.pid).flatMap(({ pid, command: line }) => (line.includes('executor/main.js') ? [pid] : []));
    let calls = 0;
    const afterAllHaveDied = async (): Promise<unknown> => {
      const before = executors();
      for (const pid of before) process.kill(pid, 'SIGKILL');
      await until('others have come', () => !before.some(isAlive) && executors().length > 0);
      for (;;) {
        const answer = await cluster.call('version', (calls += 1)).catch((error: ClusterError) => error);
        // It may be given to one of whose death the agent has not heard yet.
        if (!(answer instanceof ClusterError && answer.code === 'executor_lost')) return answer;
      }
    };
    deployed(2);
    expect(await afterAllHaveDied()).toBe(1.5);

    writeFileSync(jobs, 'throw new Error("broken on purpose");');
    rmSync(helper);
    const reload = ['reload', 's', '--nodes', node.address, '--secret', lab.secretFile];
    const refused = await muster(...reload);
    expect([refused.errors, refused.ending?.code]).toEqual([expect.stringContaining('broken on purpose'), 1]);
    expect([await afterAllHaveDied(), await afterAllHaveDied()]).toEqual([1.5, 1.5]);

    writeFileSync(helper, 'export const more = 0.25;');
    deployed(3);
    expect((await muster(...reload)).ending?.code).toBe(0);
    expect([await cluster.call('version'), await afterAllHaveDied()]).toEqual([3.25, 3.25]);
    await cluster.close();
  });

  it('blames an unknown job on the deployment only until the reload is over, also if that fails', async () => {
    deploy(1);
    const node = await lab.node('t', { jobs });
    const cluster = await lab.cluster([node.address]);
    const error = (): Promise<unknown> => cluster.call('missing').catch((error: unknown) => error);
    const loading = join(lab.dir, 'loading');
    writeFileSync(
      jobs,
      `import fs from 'node:fs';
      fs.writeFileSync(${JSON.stringify(loading)}, '');
      while (fs.existsSync(${JSON.stringify(loading)})) await new Promise((go) => setTimeout(go, 20));
      throw new Error('broken on purpose');`,
    );
    node.signal('SIGHUP');
    await until('the new module loads', () => existsSync(loading));
    expect(await error()).toMatchObject({ code: 'unknown_job', detail: 'deployment' });
    await until('the reload has failed', () => {
      rmSync(loading, { force: true });
      return node.errors.includes('the previous one stays in use');
    });
    expect(await error()).toMatchObject({ code: 'unknown_job', detail: expect.not.stringContaining('deployment') });
    await cluster.close();
  });

  it('is none where no node runs, which is said', async () => {
    const refused = await run('reload', '--data-dir', lab.beats);
    expect([refused.errors, refused.ending?.code]).toEqual([expect.stringContaining('No node runs on'), 2]);
  });
});
