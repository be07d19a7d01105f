import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import type { MergeBy } from '../contract/options.ts';
import type { RowStream } from './row-stream.ts';

interface Row {
  readonly n?: unknown;
}

const by: MergeBy<Row> = { by: 'n' };
const rows = (...keys: unknown[]): Row[] => keys.map((n) => ({ n }));

describe('An ordered merge', () => {
  it.each<[string, unknown[], MergeBy<never>, RegExp]>([
    ['with descending rows', rows(1, 7, 3), by, /in ascending order of "n".*3 came after 7/],
    ['with a descending row at the end of a batch', rows(1, 7, 7, 3), by, /3 came after 7/],
    [
      'descending, with ascending rows',
      rows(7, 8),
      { by: 'n', direction: 'desc' },
      /in descending order.*8 came after 7/,
    ],
    ['with rows as keys', [2, 1], {}, /in ascending order.*1 came after 2/],
    ['with strings', rows('b', 'a'), by, /"a" came after "b"/],
    [
      'with a custom comparison',
      ['b', 'a'],
      { compare: (a: string, b: string) => (a < b ? -1 : 1) },
      /"a" came after "b"/,
    ],
    ['with a row without the field', [{ n: 1 }, { m: 2 }], by, /a row has no "n"/],
    ['with rows that are no objects', [1, 2], by, /a row has no "n"/],
    ['with null at the other end', rows(1, null), by, /null came after 1 \(nulls: 'first' or 'last'/],
    ['with numbers and strings', rows(1, '2'), by, /"n" is "2", after keys of the type number/],
    ['with a field that is no number', rows(Number.NaN), by, /"n" is NaN/],
    [
      'with lists, which its compare does not take',
      rows(['1']),
      { ...by, compare: 'number' },
      /with compare: 'number'/,
    ],
    ['with a field that cannot be ordered', rows({ a: Number.NaN }), by, /"n" is an object/],
    ['with objects and no field', rows(1), {}, /`by` names no field/],
    [
      'with a second field that descends',
      [
        { n: 1, m: 2 },
        { n: 1, m: 1 },
      ],
      { by: ['n', 'm'] },
      /of "n", then in ascending order of "m", but 1, 1 came after 1, 2/,
    ],
  ])('%s fails and names the job, the shard and the wrong key', async (_which, said, merge, says) => {
    const { world, cluster } = await up(['w1'], { shards: [{ id: 's', nodes: ['w1'] }] });
    const read = cluster.scatter('says', said, { merge: merge as MergeBy<unknown> }).toArray();
    const failed = await world.run(read.catch((error: unknown) => error));
    expect(failed).toMatchObject({ code: 'bad_options', job: 'says', shard: 's', detail: 'order' });
    expect((failed as Error).message).toMatch(says);
  });

  it.each([(a: number, b: number) => a > b, () => undefined, (a: number) => Number(`${a}?`)])(
    'rejects a comparison that does not return a number: %s',
    async (compare) => {
      const { world, cluster } = await up(['w1', 'w2']);
      const read = cluster.scatter('says', [1, 2], { merge: { compare: compare as never } }).toArray();
      const failed = await world.run(read.catch((error: unknown) => error));
      expect(failed).toMatchObject({
        code: 'bad_options',
        message: expect.stringMatching(/merge\.compare must return a number/) as string,
      });
    },
  );

  it('delivers the rows before the violation', async () => {
    const { world, cluster } = await up(['w1'], { shards: [{ id: 's', nodes: ['w1'] }] });
    const read: Row[] = [];
    const stream: RowStream<Row> = cluster.scatter<Row>('says', rows(1, 1, 7, 3, 9), { merge: by });
    const reading = (async () => {
      for await (const row of stream) read.push(row);
    })();
    expect(await world.failure(reading)).toBe('bad_options order');
    expect(read).toEqual(rows(1, 1, 7));
  });

  it('accepts dates, bigints and equal keys', async () => {
    const { world, cluster } = await up(['w1', 'w2']);
    const keys = [new Date(1), new Date(1), new Date(5)];
    for (const said of [rows(...keys), rows(1n, 2n, 2n), rows(1, 2n, 3)]) {
      const merged = await world.run(cluster.scatter<Row>('says', said, { merge: by }).toArray());
      expect(merged).toEqual(said.flatMap((row) => [row, row]));
    }
  });

  it('rejects parts whose keys have different types', async () => {
    const { world, cluster } = await up(['w1'], {
      shards: [
        { id: 1, nodes: ['w1'] },
        { id: 'two', nodes: ['w1'] },
      ],
    });
    const read = cluster.scatter('shard', undefined, { merge: {} }).toArray();
    expect(await world.failure(read)).toBe('bad_options order');
  });

  describe('whose rows the caller changes', () => {
    interface Changed {
      n: number;
      at: Date;
    }
    const compare = (a: Changed, b: Changed): number => a.n - b.n;
    const said = (...keys: number[]): Changed[] => keys.map((n) => ({ n, at: new Date(n) }));
    const change = (row: Changed): number => {
      const { n } = row;
      row.n = 1_000 - n;
      row.at.setTime(1_000 - n);
      return n;
    };
    const orders: [string, MergeBy<Changed>][] = [
      ['by a field', { by: 'n' }],
      ['by a date', { by: 'at' }],
      ['by a custom comparison', { compare }],
    ];

    it.each(orders)('%s, is complete, because the caller owns delivered rows', async (_which, merge) => {
      // With a window of two rows, each batch is sent after the previous one was consumed and changed.
      const { world, cluster } = await up(['w1', 'w2'], { world: { constants: { windowRows: 2 } } });
      const read: number[] = [];
      const reading = (async () => {
        for await (const row of cluster.scatter<Changed>('says', said(1, 2, 3, 4, 5, 6, 7), { merge }))
          read.push(change(row));
      })();
      expect(await world.failure(reading)).toBe('done: undefined');
      expect(read).toEqual([1, 1, 2, 2, 3, 3, 4, 4, 5, 5, 6, 6, 7, 7]);
    });

    it.each(orders)('%s, still detects a job that breaks the order', async (_which, merge) => {
      const { world, cluster } = await up(['w1'], { world: { constants: { windowRows: 2 } } });
      for (const keys of [
        [1, 2, 7, 3],
        [1, 7, 3, 9],
      ]) {
        const read: number[] = [];
        const reading = (async () => {
          for await (const row of cluster.scatter<Changed>('says', said(...keys), { merge })) read.push(change(row));
        })();
        const failed = await world.run(reading.catch((error: unknown) => error));
        expect(failed).toMatchObject({ code: 'bad_options', detail: 'order' });
        if (merge.by === 'n') expect((failed as Error).message).toMatch(/3 came after 7/);
        expect(read).toEqual(keys.slice(0, keys.indexOf(7) + 1));
      }
    });
  });
});
