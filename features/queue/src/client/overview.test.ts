import { expect, it } from 'vitest';
import { Bench } from '../../test/bench.ts';
import { overviewOf } from './overview.ts';

it('A short search finds no job by a part of its random id, and a long one does', async () => {
  const bench = new Bench();
  const ids = await Promise.all(
    Array.from({ length: 300 }, (_, n) => bench.add('a', n, { key: `shop-${41 + (n % 3)}` })),
  );
  await bench.add('a', 0, { id: 'order-42' });
  const count = async (search: string | undefined): Promise<number | undefined> =>
    (await bench.soon(overviewOf(bench.queue, { queue: 'uploads', page: 1, search, withData: true }))).total;
  expect(await count('42')).toBe(101);
  expect(await count(ids[0]?.slice(0, 8))).toBe(1);
});
