import type { ClusterError } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { InProcess, jobsOf } from '../../../coordinator/test/in-process.ts';
import { up } from '../../../coordinator/test/up.ts';

describe('Closing a cluster handle', () => {
  it('fails open requests with `closed`, and resolves when their jobs are dead', async () => {
    const { world, cluster } = await up();
    const open = [cluster.call('hang'), cluster.call('deaf'), cluster.stream('endless').toArray()].map((promise) =>
      promise.catch((error: ClusterError) => error.code),
    );
    await world.clock.pass(100);
    expect(world.jobs.length).toBeGreaterThan(0);
    await world.run(cluster.close());
    expect(world.jobs).toEqual([]);
    expect(await Promise.all(open)).toEqual(['closed', 'closed', 'closed']);
    expect(await world.failure(cluster.call('answer'))).toBe('closed');
  });

  it('waits until the kills are confirmed', async () => {
    const world = new InProcess();
    await world.node('w1', jobsOf('w1'), { executors: { dies: 300 } });
    const cluster = await world.connect();
    void cluster.call('deaf').catch(() => undefined);
    await world.clock.pass(100);
    const began = world.clock.now();
    await world.run(cluster.close());
    expect(world.clock.now() - began).toBeGreaterThanOrEqual(300);
    expect(world.jobs).toEqual([]);
  });

  it('ends its guardian', async () => {
    const { world, cluster } = await up();
    await world.run(cluster.close());
    await world.clock.pass(1_000);
    expect(world.guardians.all.map(({ exit }) => exit)).toEqual([0]);
  });

  it('kills a stopped guardian that has nothing left to do', async () => {
    const { world, cluster } = await up();
    world.guardians.all[0]?.stop();
    await world.run(cluster.close());
    expect(world.guardians.all.map(({ exit }) => exit)).toEqual(['SIGKILL']);
  });

  it('leaves unconfirmed kills to the guardian', async () => {
    const { world, cluster } = await up();
    void cluster.call('hang', undefined, { node: 'w1' }).catch(() => undefined);
    await world.clock.pass(100);
    world.silence('coordinator');
    world.guardians.all[0]?.stop();
    await world.run(cluster.close());
    await world.clock.pass(2_000);
    expect(world.guardians.alive).toHaveLength(1);
    void world.guardians.all[0]?.kill();
  });

  it('waits at most the grace period and K for a node that does not answer', async () => {
    const { world, cluster } = await up();
    void cluster.call('hang', undefined, { node: 'w1' }).catch(() => undefined);
    await world.clock.pass(100);
    world.silence('coordinator');
    const began = world.clock.now();
    await world.run(cluster.close());
    expect(world.clock.now() - began).toBeLessThanOrEqual(850);
  });
});
