import { systemClock, ValueCodec } from '@muster/rexi';
import { combinerOf, count, max, resultOf, top } from '@muster/rexi/reduction';
import { collect } from '@muster/rigs/collect';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { partials } from './partials.ts';

const { signal } = new AbortController();

async function* later(many: number): AsyncGenerator<number> {
  for (let n = 0; n < many; n += 1) yield n;
}

describe('partials() in a job', () => {
  const grouping = { by: (n: number) => [n % 2, n], of: { rows: count() } };

  it.each([
    ['bytes', 'x'.repeat(1e6)],
    ['items', Array.from({ length: 60_000 }, () => 1)],
  ])('yields a group in several rows if its top rows have too many %s for one', async (_, load) => {
    const rows = Array.from({ length: 22 }, (_, n) => ({ n, load }));
    const of = { best: top(20, ({ n }: { n: number }) => n), rows: count() };
    const parts = await collect(partials({ signal, groupLevel: undefined }, rows, { of }));
    for (const part of parts) new ValueCodec().pack(part);
    const result = (name: keyof typeof of, is: 'top' | 'count'): unknown =>
      resultOf({ is, state: parts.map((part) => part.of[name].state).reduce((a, b) => combinerOf(is)?.(a, b)) });
    expect((result('best', 'top') as typeof rows).map(({ n }) => n)).toEqual(
      rows
        .slice(2)
        .map(({ n }) => n)
        .toReversed(),
    );
    expect(result('rows', 'count')).toBe(22);
  });

  it('yields one row per group, with as many elements of the keys as the caller wants', async () => {
    const state = (n: number): unknown => ({ rows: { is: 'count', state: n } });
    for (const rows of [[0, 1, 2], later(3)])
      expect(await collect(partials({ signal, groupLevel: 1 }, rows, grouping))).toEqual([
        { key: [0], of: state(2) },
        { key: [1], of: state(1) },
      ]);
    expect(await collect(partials({ signal, groupLevel: undefined }, [5, 5], { of: { rows: count() } }))).toEqual([
      { key: [], of: state(2) },
    ]);
  });

  it('sends groups early if there are more than it can hold', async () => {
    const load = 'x'.repeat(20_000);
    const rows = partials({ signal, groupLevel: undefined }, later(Infinity), {
      ...grouping,
      of: { most: max(() => load) },
    });
    expect((await rows.next()).value).toMatchObject({ key: [0, 0] });
    await rows.return();
  });

  it('yields each of many small groups once, also from batches of rows', async () => {
    const keys = Array.from({ length: 12_000 }, (_, n) => n);
    async function* batches(): AsyncGenerator<number[]> {
      yield* [keys, [], keys];
    }
    const parts = await collect(partials({ signal, groupLevel: undefined }, { batches }, grouping));
    expect(parts.map(({ of }) => of.rows.state)).toEqual(keys.map(() => 2));
  });

  it.each([
    ['awaited', later(5)],
    ['computed', [0, 1, 2, 3, 4]],
  ])('gives a sign of life for each slow row that is %s', async (_, rows) => {
    let now = 0;
    const clock = vi.spyOn(systemClock, 'now').mockImplementation(() => now);
    onTestFinished(() => clock.mockRestore());
    const ping = vi.fn<() => void>();
    await collect(partials({ signal, groupLevel: 0, ping }, rows, { of: { rows: count(() => (now += 50)) } }));
    expect(ping).toHaveBeenCalledTimes(5);
  });

  it('refuses to resume after groups that were already sent, because they would count twice', async () => {
    const rows = partials({ signal, groupLevel: undefined, startAfter: { key: [0] } }, [1], grouping);
    await expect(rows.next()).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('ends with the job, even if rows are left', async () => {
    const killed = new AbortController();
    function* endless(): Generator<number> {
      for (let n = 0; ; n += 1) {
        if (n === 100_000) killed.abort(new Error('killed'));
        yield n % 10;
      }
    }
    await expect(collect(partials({ signal: killed.signal, groupLevel: 1 }, endless(), grouping))).rejects.toThrow(
      'killed',
    );
  });

  it.each([[['a', undefined]], [[Number.NaN]], ['text']])('refuses a key like %j', async (key) => {
    const rows = partials({ signal, groupLevel: undefined }, [1], { by: () => key as never, of: { rows: count() } });
    await expect(rows.next()).rejects.toMatchObject({ code: 'bad_options' });
  });
});
