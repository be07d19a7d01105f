import type { Cluster } from 'muster';
import { isAlive } from '@muster/testkit/chaos';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { beating, callBadJobs, quiet, untilDead } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { failureOf, throughout, until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
let b: Worker;
/** For the tests that it survives. */
let lasting: Worker;

beforeAll(async () => {
  [b, lasting] = (await lab.nodes(['b', 'a'])) as [Worker, Worker];
});
afterEach(() => quiet(lab));
afterAll(() => lab.close());

/** With an id, it starts a node that the test may kill. */
async function withA(id?: string): Promise<{ a: Worker; cluster: Cluster }> {
  const a = id === undefined ? lasting : await lab.node(id);
  return { a, cluster: await lab.cluster([a.address, b.address]) };
}

describe('A node whose agent is killed', () => {
  it('loses its spinning, blocked and forking jobs to the reaper, and each reference is down', async () => {
    const { a, cluster } = await withA('a1');
    const beat = lab.beat();
    const ends = await callBadJobs(cluster, 'a1', beat);
    const { reaper = 0 } = a;
    a.signal('SIGKILL');
    const scene = { workers: [a], incarnation: cluster.incarnation, beat };
    await untilDead(scene);
    const told = await Promise.all(ends);
    await until('the reaper has gone', () => !isAlive(reaper));
    expect(told.map(({ code }) => code)).toEqual(['down', 'down', 'down', 'down']);
    expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
    await cluster.close();
  });
});

describe('A node whose reaper is killed', () => {
  it('starts another, which knows what runs', async () => {
    const { a, cluster } = await withA('a2');
    const beat = lab.beat();
    const ends = await callBadJobs(cluster, 'a2', beat, 'hold');
    const first = a.reaper ?? Number.NaN;
    process.kill(first, 'SIGKILL');
    const second = await until('another reaper is there', () => a.reaper !== first && a.reaper);
    lab.known.add(second);
    // The process is there a moment before the agent writes to it.
    expect(await cluster.call('add', { a: 1, b: 2 }, { node: 'a2' })).toBe(3);
    a.signal('SIGKILL');
    const scene = { workers: [a], incarnation: cluster.incarnation, beat };
    await Promise.all([untilDead(scene), ...ends]);
    await until('the reaper has gone', () => !isAlive(second));
    await cluster.close();
  });
});

describe('A node one of whose executors is killed', () => {
  it('says executor_lost to that job, and keeps the others', async () => {
    const { a, cluster } = await withA();
    const beat = lab.beat();
    const stream = cluster.stream<{ i: number }>('tick', { beat }, { node: 'a' });
    await stream.next();
    const spun = failureOf(cluster.call('spin', { beat }, { node: 'a' }));
    const line = await until('it spins', () =>
      a.lines('start').find(({ job, ref }) => job === 'spin' && String(ref).startsWith(cluster.incarnation)),
    );
    await beating(beat, 2);
    process.kill(Number(line['pid']), 'SIGKILL');
    expect((await spun).code).toBe('executor_lost');
    expect((await stream.next()).value).toBeDefined();
    await stream.return();
    expect(await cluster.call('add', { a: 1, b: 2 }, { node: 'a' })).toBe(3);
    await cluster.close();
  });
});

describe('A node whose agent is stopped', () => {
  it('for less than the lease goes on where it was', async () => {
    const { a, cluster } = await withA();
    const beat = lab.beat();
    const stream = cluster.stream<{ i: number }>('tick', { beat }, { node: 'a' });
    await stream.next();
    a.signal('SIGSTOP');
    await throughout('the job lives', 700, () => a.startedFor(cluster.incarnation).every(isAlive));
    a.signal('SIGCONT');
    for (let i = 1; i < 200; i += 1) expect((await stream.next()).value?.i).toBe(i);
    await cluster.close();
  });

  it('for longer than the lease loses its jobs to the reaper; its streams are down; continued, it serves again', async () => {
    const { a, cluster } = await withA();
    const beat = lab.beat();
    const ends = await callBadJobs(cluster, 'a', beat, 'hold');
    a.signal('SIGSTOP');
    const scene = { workers: [a], incarnation: cluster.incarnation, beat };
    await untilDead(scene);
    const told = await Promise.all(ends);
    expect(told.map(({ code }) => code)).toEqual(['down', 'down', 'down', 'down']);
    a.signal('SIGCONT');
    const served = await until('the node serves again', () =>
      cluster.call('add', { a: 1, b: 2 }, { node: 'a' }).catch(() => undefined),
    );
    expect(served).toBe(3);
    await cluster.close();
  });
});
