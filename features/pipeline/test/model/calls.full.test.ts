import { expect, it, onTestFinished, vi } from 'vitest';
import { BatchClient, BatchStream, Claim, KeyedRows, Room } from '../../src/index.ts';
import { differenceOf } from './run.ts';

it('The programs of the model make every public call, each at least twice in one program', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const spies = [BatchClient, BatchStream, Claim, KeyedRows, Room].flatMap(({ name: owner, prototype }) =>
    Object.entries(Object.getOwnPropertyDescriptors(prototype))
      .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
      .map(
        ([name]) => [`${owner}.${name}`, vi.spyOn(prototype as unknown as { call(): void }, name as 'call')] as const,
      ),
  );
  const missing = new Map(spies);
  expect(missing.size).toBeGreaterThan(30);
  for (let seed = 1; seed <= 100 && missing.size > 0; seed += 1) {
    vi.clearAllMocks();
    expect(await differenceOf(seed)).toBeUndefined();
    for (const [name, spy] of missing) if (spy.mock.calls.length > 1) missing.delete(name);
  }
  expect([...missing.keys()]).toEqual([]);
});
