import { describe, expect, it, vi } from 'vitest';
import { InProcess } from '../../test/in-process.ts';

const value = { job: { steps: [] } };

/** Connects to a node at this distance, and returns how many round trips it took. */
async function roundTrips(ms: number): Promise<number> {
  const world = new InProcess({ latency: ms / 2 });
  await world.node('a', value);
  const began = world.clock.now();
  const cluster = await world.connect();
  const passed = world.clock.now() - began;
  await world.run(cluster.close());
  return passed / ms;
}

describe('Connecting to a distant node', () => {
  it('takes one round trip beside the handshake, since the guardian connects at the same time', async () => {
    expect(await roundTrips(800)).toBeLessThan(3.2);
  });

  it('goes on for as long as there is progress, even if all of it takes longer than `connect`', async () => {
    expect(await roundTrips(3_000)).toBeLessThan(3.2);
  });

  it('gets that time once more if the service was blocked when it ran out', async () => {
    const world = new InProcess();
    const { address } = await world.node('a', value);
    world.cutOff.add(address);
    const cluster = world.handle();
    const now = world.clock.now.bind(world.clock);
    // The timers that follow are 2 s late.
    world.clock.after(4_900, () => void vi.spyOn(world.clock, 'now').mockImplementation(() => now() + 2_000));
    world.clock.after(4_900, () => void world.cutOff.delete(address));
    await expect(world.run(cluster.whenUp(1))).resolves.toBeUndefined();
    await world.run(cluster.close());
  });

  it('ends after `connect` ms without any', async () => {
    const world = new InProcess();
    const { address } = await world.node('a', value);
    world.cutOff.add(address);
    const cluster = world.handle();
    const began = world.clock.now();
    expect(await world.failure(cluster.whenUp(1))).toBe('unreachable');
    expect(world.clock.now() - began).toBeLessThan(5_100);
    await world.run(cluster.close());
  });
});
