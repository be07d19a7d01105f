import { rounds, seededEntropy } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { account, DiskScene, keys } from '../../../../../packages/coordinator/test/disk-scene.ts';
import type { Cluster } from '../../../../../packages/muster/src/cluster/cluster.ts';

const seeds = Array.from({ length: rounds(3, 1) }, (_, n) => n + 1);

it.each(seeds)(
  'No account loses a deposit while nodes crash, drain, lose their kind and go unlisted (seed %i)',
  async (seed) => {
    const entropy = seededEntropy(seed);
    const below = (max: number): number => (entropy.bytes(1)[0] as number) % max;
    const scene = await DiskScene.with('abc');
    const { world } = scene;
    const states = new Map<string, 'up' | 'down' | 'draining'>(Array.from('abc', (id) => [id, 'up']));
    const balances = new Map(keys.map((key) => [key, [1]]));
    const work: Promise<unknown>[] = [];
    const services: Cluster[] = [];
    const deposit = async (cluster: Cluster, key: string): Promise<void> => {
      const balance = await cluster
        .actor('account', key)
        .call('deposit', 1, { timeout: 3_000 })
        .catch(() => undefined);
      if (balance !== undefined) balances.set(key, [...(balances.get(key) ?? []), balance as number]);
    };
    const change = async (id: string): Promise<void> => {
      const node = world.nodes.get(id);
      if (states.get(id) === 'down') {
        await scene.start(id, below(4) === 0 ? { ping: async () => 1 } : { account });
        states.set(id, 'up');
      } else if (states.get(id) === 'up' && node !== undefined) {
        states.set(id, 'draining');
        work.push(
          node.agent
            .drain(below(2) * 5_000 + below(20))
            .then(() => node.close())
            .then(() => states.set(id, 'down')),
        );
      }
    };
    for (let step = 0; step < 40; step += 1) {
      if (services.length < 2 || below(6) === 0) {
        if (services.length === 2) await world.run((services.shift() as Cluster).close());
        services.push(await scene.listing(['abc', 'abc', 'ab', 'bc', 'ac', 'c'][below(6)] as string, { minNodes: 0 }));
      }
      const key = below(2) === 0 ? `new ${step}` : (keys[below(keys.length)] as string);
      for (const cluster of services) work.push(deposit(cluster, key));
      await world.clock.pass(below(12));
      if (below(3) === 0) await change('abc'[below(3)] as string);
      await world.clock.pass([1, 10, 400][below(3)] as number);
    }
    await world.run(Promise.all(work));
    for (const [id, state] of states) {
      if (state === 'up') await scene.stop(id);
      await scene.start(id);
    }
    const last = await scene.listing('abc');
    for (const [key, seen] of balances) {
      expect([key, new Set(seen).size]).toEqual([key, seen.length]);
      expect(await world.run(last.actor('account', key).call('deposit', 1))).toBeGreaterThan(Math.max(...seen));
    }
  },
);
