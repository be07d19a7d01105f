import type { Cluster } from 'muster';
import { isAlive } from '@muster/testkit/chaos';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { callBadJobs, untilDead } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { scratchOf } from '../harness/leftovers.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

/** An agent that dies together with the reaper that would have cleaned up behind it. */
const lab = new Lab({ spares: 0, timeouts: 'real' });
afterAll(() => lab.close());

interface Scene {
  readonly node: Worker;
  readonly reaper: number;
  readonly cluster: Cluster;
  readonly beat: string;
}

/** A node with a job that spins, one that is blocked in native code, one that has forked, and a stream. */
async function busy(id: string): Promise<Scene> {
  const node = await lab.node(id, { args: ['--spares', '2'] });
  const cluster = await lab.cluster([node.address]);
  const beat = lab.beat();
  void (await callBadJobs(cluster, id, beat));
  return { node, reaper: node.reaper ?? Number.NaN, cluster, beat };
}

async function killAgent({ node, cluster, beat }: Scene): Promise<void> {
  node.signal('SIGKILL');
  await untilDead({ workers: [node], incarnation: cluster.incarnation, beat });
  await until('no executor is left, spares included', () => executorsOf(node).length === 0);
  await cluster.close();
}

/** Executors of a node, whether or not their agent lives. */
function executorsOf(node: Worker): number[] {
  return node.marked.filter(isAlive);
}

/** At the same address, where the guardian finds it and need not wait for the lease. */
function restart({ id, address }: Worker): Promise<Worker> {
  return lab.node(id, { args: ['--listen', address] });
}

describe('A node whose agent and reaper are killed', () => {
  it('at once loses its spinning, blocked and forking jobs to their watchdogs', async () => {
    const scene = await busy('a1');
    process.kill(scene.reaper, 'SIGKILL');
    await killAgent(scene);
    const [left = ''] = scratchOf(scene.node);
    const again = await restart(scene.node);
    expect(scratchOf(again)).toHaveLength(1);
    expect(scratchOf(again)).not.toContain(left);
  });

  it('the agent while the reaper is stopped, loses them too; the next node on its directory ends that reaper', async () => {
    const scene = await busy('a2');
    process.kill(scene.reaper, 'SIGSTOP');
    onTestFinished(() => void (isAlive(scene.reaper) && process.kill(scene.reaper, 'SIGKILL')));
    await killAgent(scene);
    expect(isAlive(scene.reaper)).toBe(true);
    await restart(scene.node);
    await until('the reaper is gone', () => !isAlive(scene.reaper));
  });
});
