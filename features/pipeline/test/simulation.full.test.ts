import { rounds } from '@muster/rexi/testing';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { Blocks } from '../src/catalog/blocks.ts';
import { Deadlines } from '../src/catalog/deadlines.ts';
import { Partition } from '../src/catalog/partition.ts';
import { Task } from '../src/catalog/task.ts';
import { StorageManager } from '../src/storage/storage-manager.ts';
import { SimulatedCatalog } from './simulated-catalog.ts';
import { simulate } from './simulation.ts';

describe('A pipeline whose catalog, storage, producers and consumers are killed', () => {
  it('keeps every promise', async () => {
    for (let seed = 1; seed <= rounds(2); seed += 1) expect([seed, await simulate(seed)]).toEqual([seed, []]);
  });

  afterEach(() => vi.restoreAllMocks());

  const { settle } = Task.prototype;
  const { set } = Partition.prototype;
  const again = new Set<number>();
  it.each([
    [
      'acknowledged rows are offered again',
      'came again after it was acknowledged',
      () =>
        vi.spyOn(Task.prototype, 'settle').mockImplementation(function (this: Task, row, how) {
          settle.call(this, row, how);
          if (how !== 'done' || row % 9 > 0 || again.has(row)) return;
          again.add(row);
          this.forget(row);
          this.offer(row);
        }),
    ],
    [
      'some cells of a put do not become visible',
      /lost|consumed|in part/,
      () =>
        vi.spyOn(Partition.prototype, 'set').mockImplementation(function (this: Partition, row, ...rest) {
          return row % 9 === 0 ? 0 : set.call(this, row, ...rest);
        }),
    ],
    ['leases never end', /never ended|consumed/, () => vi.spyOn(Deadlines.prototype, 'due').mockReturnValue(undefined)],
    ['blocks are never garbage', 'left behind', () => vi.spyOn(Blocks.prototype, 'release').mockReturnValue(undefined)],
    ['nobody sweeps', 'left behind', () => vi.spyOn(StorageManager.prototype, 'sweep').mockResolvedValue(0)],
    [
      'answers do not wait for the log',
      /./,
      () => vi.spyOn(SimulatedCatalog.prototype, 'isSaved').mockReturnValue(true),
    ],
  ])('is found out if %s', async (_, message, plant) => {
    plant();
    const broken: string[] = [];
    for (let seed = 1; seed <= 20 && broken.length === 0; seed += 1) broken.push(...(await simulate(seed)));
    expect(broken.join('\n')).toMatch(message);
  });
});
