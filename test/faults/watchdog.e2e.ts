import { isAlive, isStopped } from '@muster/testkit/chaos';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { jobsFile } from '../harness/executor-rig.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, throughout, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });

const jobs = jobsFile('misbehaving.mjs');

/** Each node takes the place of the one before: it removes what that has left, and tells the guardian that it need not wait. */
function restart(args: readonly string[] = []): Promise<Worker> {
  const listen = lab.workers.slice(0, 1).flatMap(({ address }) => ['--listen', address]);
  return lab.node('w', { jobs, args: [...listen, ...args] });
}

afterAll(async () => {
  await restart().finally(() => lab.close());
});

/** The path of the addon that an executor has loaded. */
function addonOf(pid: number): string | undefined {
  return /\/\S+\/executor\.node/.exec(readFileSync(`/proc/${pid}/maps`, 'utf8'))?.[0];
}

function markOf(pid: number): string {
  return /MUSTER_EXECUTOR=([^\0]+)/.exec(readFileSync(`/proc/${pid}/environ`, 'utf8'))?.[1] ?? '';
}

async function startNode(args: readonly string[] = []) {
  const node = await restart(args);
  const cluster = await lab.cluster([node.address]);
  onTestFinished(async () => {
    await cluster.close();
    node.signal('SIGKILL'); // After a failure, it would keep the place of the next one.
    await node.ended;
  });
  return {
    /** The ids of an executor that spins, and of what it has started. */
    async spin(): Promise<Record<string, number> & { executor: number }> {
      const file = join(lab.dir, `left-${performance.now()}`);
      void failureOf(cluster.call('leavesAllKinds', { file }));
      await until('the job spins', () => existsSync(file) && readFileSync(file, 'utf8') !== '');
      const left = JSON.parse(readFileSync(file, 'utf8')) as { executor: number };
      onTestFinished(() => Object.values(left).forEach((pid) => isAlive(pid) && process.kill(pid, 'SIGKILL')));
      return left;
    },
    /** Kills agent and reaper, and returns the names of the processes that live when those in `left` have died. */
    async survivors(left: Record<string, number>, others: Record<string, number> = {}): Promise<string[]> {
      const alive = () => Object.entries({ ...left, ...others }).flatMap(([name, pid]) => (isAlive(pid) ? [name] : []));
      expect(alive()).toEqual(Object.keys({ ...left, ...others }));
      process.kill(node.reaper ?? Number.NaN, 'SIGKILL');
      node.signal('SIGKILL');
      await until('all are dead', () => !Object.values(left).some(isAlive)).catch(() => undefined);
      return alive();
    },
  };
}

describe.each([
  { kind: 'an addon', args: [], isAddon: true },
  { kind: 'a worker thread', args: ['--node-options=--no-addons'], isAddon: false },
])('The watchdog of an executor, as $kind,', ({ args, isAddon }) => {
  it('ends a spinning job and all that it has started when agent and reaper are killed, and nothing else', async () => {
    const node = await startNode(args);
    const left = await node.spin();
    expect(addonOf(left.executor) !== undefined).toBe(isAddon);
    const env = { MUSTER_EXECUTOR: `${markOf(left.executor)}0` };
    const similar = spawn('/bin/sleep', ['1000'], { stdio: 'ignore', env });
    onTestFinished(() => void similar.kill('SIGKILL'));
    expect(await node.survivors(left, { similar: similar.pid ?? 0 })).toEqual(['similar']);
  });

  it('continues to watch after its executor was stopped for a while', async () => {
    const node = await startNode(args);
    const left = await node.spin();
    process.kill(left.executor, 'SIGSTOP');
    await until('it is stopped', () => isStopped(left.executor));
    process.kill(left.executor, 'SIGCONT');
    await throughout('it lives', 200, () => isAlive(left.executor));
    expect(await node.survivors(left)).toEqual([]);
  });
});

describe('An executor whose node has lost the file of the addon', () => {
  it('has a watchdog all the same', async () => {
    const node = await startNode(['--spares=1']);
    rmSync(addonOf((await node.spin()).executor) ?? '');
    await node.spin(); // This one may have started before.
    const left = await node.spin();
    expect(addonOf(left.executor)).toBeUndefined();
    expect(await node.survivors(left)).toEqual([]);
  });
});
