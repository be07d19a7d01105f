// The randomised part of `connectorSuite`: compares a connector with a plain Map.

import assert from 'node:assert/strict';
import { numbersFrom } from '@muster/base/testing';
import { valueOf } from './batch-checks.ts';
import type { Owned } from './owned.ts';
import { pattern, same } from './pattern.ts';

/** Number of steps between two checks of all objects. The other steps only check the latest ones, because errors remain. */
const wholeEvery = 10;
/** Maximum number of objects that one step adds. */
const latest = 4;

/**
 * Checks that a connector and a plain Map agree after a random sequence of operations, some of them simultaneous. The sequence only
 * depends on the seed.
 */
export async function agreesWithMap(connector: Owned, seed: number, steps = 60): Promise<void> {
  const random = numbers(seed);
  const gone: string[] = [];
  const pick = (): string | undefined => [...connector.objects.keys()][random(Math.max(1, connector.objects.size))];
  for (let step = 0; step < steps; step += 1) {
    switch (random(6)) {
      case 0:
      case 1:
        await connector.put(pattern(sizeOf(random)));
        break;
      case 2:
        await Promise.all([1, 2, 3].map(() => connector.put(pattern(sizeOf(random)))));
        break;
      case 3:
        await connector.putBatch(Array.from({ length: random(5) }, () => pattern(sizeOf(random))));
        break;
      case 4:
        if (connector.defers()) await connector.set(await connector.newKey(), pattern(sizeOf(random)));
        break;
      default: {
        const key = pick() ?? gone[0];
        if (key === undefined) break;
        await connector.evict(key);
        gone.push(key);
      }
    }
    const isWhole = (step + 1) % wholeEvery === 0 || step === steps - 1;
    await agree(connector, gone, isWhole ? undefined : latest, `seed ${seed}, step ${step}`);
  }
}

/** `count`: how many of the latest objects to compare. Undefined: all. */
async function agree(
  { inner, objects }: Owned,
  gone: readonly string[],
  count: number | undefined,
  where: string,
): Promise<void> {
  const lastOf = (keys: readonly string[]): readonly string[] => (count === undefined ? keys : keys.slice(-count));
  const keys = [...lastOf([...objects.keys()]), ...lastOf(gone)];
  const found = (await inner.getBatch(keys)).map(valueOf);
  for (const [at, key] of keys.entries()) {
    const expected = objects.get(key);
    assert.ok(expected ? same(found[at], expected) : found[at] === undefined, `${where}: ${key}`);
  }
  const one = keys[keys.length >> 1];
  if (one === undefined) return;
  const expected = objects.get(one);
  assert.equal((await inner.get(one))?.length, expected?.length, where);
  assert.equal(await inner.exists(one), expected !== undefined, where);
}

/** Empty, small, and sometimes larger than a chunk or page. */
function sizeOf(random: (below: number) => number): number {
  return [0, random(100), random(5_000), random(200_000)][random(4)] ?? 0;
}

/** Random numbers below a limit. */
function numbers(seed: number): (below: number) => number {
  const next = numbersFrom(seed);
  return (below) => Math.floor(next() * below);
}
