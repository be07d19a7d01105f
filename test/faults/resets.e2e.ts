import type { Cluster } from 'muster';
import type { Direction, Proxy } from '@muster/testkit/chaos';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { lastWire, quiet, sessionsOf, tell } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import type { Worker } from '../harness/worker.ts';

const lab = new Lab({ timeouts: 'real' });
let proxy: Proxy;
let node: Worker;

beforeAll(async () => {
  proxy = await lab.proxy();
  node = await lab.node('a', { proxy });
});
afterEach(async () => {
  proxy.greet = () => undefined;
  await quiet(lab);
});
afterAll(() => lab.close());

/** Reads a stream of so many rows to its end, each in its place, and calls `at` with each number. */
async function readAll(cluster: Cluster, n: number, at: (i: number) => void, size = 100): Promise<void> {
  let next = 0;
  for await (const { i } of cluster.stream<{ i: number }>('count', { n, size })) {
    expect(i).toBe(next);
    next += 1;
    at(i);
  }
  expect(next).toBe(n);
}

/** Whole numbers that look random and are the same in every run. */
function* numbers(most: number): Generator<number, never> {
  for (let state = 1; ;) {
    state = (state * 48_271) % 2_147_483_647;
    yield state % most;
  }
}

describe('A link that is reset in mid-frame', () => {
  const cuts: readonly (readonly [Direction, number])[] = [
    ['down', 1],
    ['down', 9],
    ['down', 1_000],
    ['down', 70_001],
    ['down', 400_003],
    ['up', 5],
    ['up', 33],
  ];

  it.each(cuts)('%s after %i bytes is replaced: the stream is whole, and the session the same', async (way, bytes) => {
    const cluster = await lab.cluster([proxy.address]);
    await readAll(cluster, 60_000, (i) => i === 1_000 && lastWire(proxy).cutAfter(way, bytes));
    await expect.poll(() => sessionsOf(node, cluster)).toEqual({ opened: 1, resumed: 1 });
    await cluster.close();
  });

  it(
    'again and again at any byte of either direction, under calls and streams, loses and doubles nothing',
    { tags: 'long' },
    async () => {
      const cluster = await lab.cluster([proxy.address]);
      const random = numbers(300_000);
      let cuts = 0;
      proxy.greet = (each) => {
        if (cuts >= 40) return;
        cuts += 1;
        each.cutAfter(
          cuts % 3 === 0 ? 'up' : 'down',
          cuts % 3 === 0 ? 1_500 + (random.next().value % 2_000) : 2_000 + random.next().value,
        );
      };
      lastWire(proxy).cutAfter('down', random.next().value);
      const reads = Array.from({ length: 3 }, () => readAll(cluster, 60_000, () => undefined));
      let sum = 0;
      for (let a = 0; a < 500; a += 1) sum += Number(await cluster.call('add', { a, b: 1 }));
      await Promise.all(reads);
      expect(sum).toBe((499 * 500) / 2 + 500);
      const { opened, resumed } = sessionsOf(node, cluster);
      tell('resets at random bytes', { cuts, resumed });
      expect(opened).toBe(1);
      expect(resumed).toBeGreaterThan(10);
      await cluster.close();
    },
  );

  it('together with the link of the guardian ends nothing', async () => {
    const cluster = await lab.cluster([proxy.address]);
    await readAll(cluster, 60_000, (i) => i % 20_000 === 500 && proxy.cut());
    expect(sessionsOf(node, cluster).opened).toBe(1);
    await cluster.close();
  });
});
