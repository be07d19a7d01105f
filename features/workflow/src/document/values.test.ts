import { expect, it } from 'vitest';
import { Document } from '../index.ts';
import { copyOf } from '../plan/registration.ts';

function doubled(levels: number, leaf: unknown = []): unknown {
  return levels === 0 ? leaf : doubled(levels - 1, [leaf, leaf]);
}

const refusal = { code: 'bad_options', message: expect.stringContaining('shared parts') };

it.each([
  ['lists', doubled(30)],
  ['bytes', doubled(20, Buffer.alloc(100_000))],
  ['a Map', new Map([[1, doubled(30)]])],
])('A value with shared parts in %s is refused before it is written out', async (_, v) => {
  const update = new Document().update((doc) => void doc.insert(doc.root, { name: 'x', fields: { v } }));
  await expect(update).rejects.toMatchObject(refusal);
  expect(() => copyOf({ args: v })).toThrow(/shared parts/);
});

it('So are such arguments of a step inside of an instance', () => {
  class Settings {
    readonly all = doubled(30);
  }
  expect(() => copyOf({ args: new Settings() })).toThrow(/shared parts/);
});

it('Shared parts within the limits become copies of their own', () => {
  const [first, second] = copyOf(doubled(16)) as unknown[];
  expect(first).not.toBe(second);
  expect(JSON.stringify(first)).toBe(JSON.stringify(doubled(15)));
});
