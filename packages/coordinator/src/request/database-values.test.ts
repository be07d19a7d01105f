import type { Script } from '../../../../tools/testkit/src/scripted/script.ts';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { up } from '../../test/up.ts';
import { checkRequest } from '../contract/check-options.ts';
import type { Bookmark } from '../contract/results.ts';
import type { RowStream } from './row-stream.ts';

const shards = [0, 1].map((id) => ({ id, nodes: ['w1'] }));

/** Yields the rows that the arguments have for its shard, after the one with the same `at`. */
const given: Script = {
  stream: true,
  isolation: 'shared',
  resumable: true,
  steps: ({ shard, args }) => {
    const { id, after } = shard as { id: number; after?: { at: unknown } };
    const rows = (args as { at: unknown }[][])[id] ?? [];
    const left = rows.filter(({ at }) => after === undefined || (at as number) > (after.at as number));
    return left.length === 0 ? [] : [{ do: 'rows', rows: left, batch: 2 }];
  },
};
const start = (): ReturnType<typeof up> => up(['w1'], { shards, scripts: () => ({ given, other: given }) });
const dealt = <Row>(rows: readonly Row[]): Row[][] => [0, 1].map((id) => rows.filter((_, at) => at % 2 === id));

it('A merge by several fields equals a sort, for each direction and place of null', async () => {
  const { world, cluster } = await start();
  const forms = [
    { of: (n: number) => n },
    { of: (n: number) => (n === 0 ? -Infinity : n === 3 ? Infinity : n) },
    { of: (n: number) => 2n ** 62n + BigInt(n) },
    { of: (n: number) => new Date(n) },
    { of: (n: number) => Buffer.of(9 + n) },
    { of: (n: number) => 'abcd'[n] },
    { of: (n: number) => `179000000000000000${n}.5`, compare: 'number' as const },
  ];
  const field = fc.record({
    form: fc.constantFrom(...forms),
    direction: fc.constantFrom('asc', 'desc'),
    nulls: fc.constantFrom('first', 'last', undefined),
  });
  const cell = fc.option(fc.nat(3));
  await fc.assert(
    fc.asyncProperty(
      fc.array(field, { minLength: 1, maxLength: 2 }),
      fc.array(fc.tuple(cell, cell)),
      async (fields, cells) => {
        const placeOf = (row: readonly (number | null)[]): number =>
          fields.reduce((place, { direction, nulls = direction === 'asc' ? 'first' : 'last' }, at) => {
            const n = row[at] ?? null;
            return 10 * place + (n === null ? (nulls === 'first' ? 0 : 9) : direction === 'asc' ? 1 + n : 8 - n);
          }, 0);
        const rows = cells
          .toSorted((a, b) => placeOf(a) - placeOf(b))
          .map((row) =>
            Object.fromEntries(fields.map(({ form }, at) => [`f${at}`, row[at] === null ? null : form.of(row[at]!)])),
          );
        const by = fields.map(({ form: { compare }, direction, nulls }, at) => ({
          field: `f${at}`,
          direction,
          nulls,
          compare,
        }));
        expect(await world.run(cluster.merge<Record<string, unknown>>('given', dealt(rows), { by }).toArray())).toEqual(
          rows,
        );
      },
    ),
    { numRuns: 60 },
  );
});

describe('Paging', () => {
  type Row = { readonly at: Date | bigint; readonly secret: string };
  const rowsOf = (of: (n: number) => Row['at']): Row[] =>
    Array.from({ length: 7 }, (_, n) => ({ at: of(n), secret: `salary ${n}` }));
  const json = (value: unknown): Bookmark => JSON.parse(JSON.stringify(value)) as Bookmark;

  it.each<[string, (rows: RowStream<Row>) => Bookmark | string | undefined]>([
    ['the bookmark', (rows) => rows.bookmark],
    ['its JSON', (rows) => json(rows.bookmark)],
    ['the JSON of a copy', (rows) => json(structuredClone(rows.bookmark))],
    ['a token', (rows) => rows.pageToken()],
    ['a token of one field', (rows) => rows.pageToken(['at'])],
  ])('by dates and bigints delivers each row once with %s', async (_, keep) => {
    const { world, cluster } = await start();
    for (const all of [rowsOf((n) => new Date(n)), rowsOf((n) => 2n ** 62n + BigInt(n))]) {
      const found: Row[] = [];
      let startAfter: Bookmark | string | undefined;
      while (found.length < all.length) {
        const rows = cluster.merge<Row>('given', dealt(all), { by: 'at', limit: 1, startAfter });
        const page = await world.run(rows.toArray());
        expect(page).toHaveLength(1);
        found.push(...page);
        startAfter = keep(rows);
      }
      expect(found).toEqual(all);
    }
  });

  it('has a short token that shows no row, and refuses it after any change or for another job', async () => {
    const { world, cluster } = await start();
    const rows = cluster.merge<Row>('given', dealt(rowsOf(BigInt)), { by: 'at', limit: 2 });
    await world.run(rows.toArray());
    const token = rows.pageToken()!;
    expect(token).toMatch(/^[\w-]{20,150}$/);
    expect(Buffer.from(token, 'base64url').includes('salary')).toBe(false);
    const refusal = expect.objectContaining({ code: 'bad_options', detail: 'token' }) as Error;
    const changed = token
      .split('')
      .map((sign, at) => token.slice(0, at) + (sign === 'A' ? 'B' : 'A') + token.slice(at + 1));
    for (const startAfter of [...changed, '', token.slice(0, -1), `${token}=`])
      expect(() => cluster.merge('given', [], { startAfter })).toThrow(refusal);
    expect(() => cluster.merge('other', [], { startAfter: token })).toThrow(refusal);
    expect(() => rows.pageToken(['time'])).toThrow(/fields that every row has.*got "time"/);
  });

  it('begins at the first page for null, which is what a URL without a token gives', async () => {
    const { world, cluster } = await start();
    const all = rowsOf(BigInt);
    const startAfter = new URLSearchParams().get('page');
    const rows = cluster.merge<Row>('given', dealt(all), { by: 'at', limit: 2, startAfter });
    expect(await world.run(rows.toArray())).toEqual(all.slice(0, 2));
  });

  it('refuses a damaged position', async () => {
    const { cluster } = await start();
    const startAfter = json({ parts: [{ shard: 0, packed: 'AAAA' }] });
    expect(() => cluster.merge('given', [], { startAfter })).toThrow(/damaged position for shard 0/);
  });
});

it.each([
  ['scatter', { merge: { by: [] } }, /merge\.by must be/],
  ['scatter', { merge: { by: [{ field: 'a', direction: 'down' }] } }, /merge\.by\[0\]\.direction/],
  ['scatter', { merge: { by: ['a', { field: 'b', locale: 'de' }] } }, /merge\.by\[1\]\.locale requires/],
  ['scatter', { merge: { compare: () => 0, nulls: 'last' } }, /merge\.nulls cannot be combined/],
  ['reduce', { where: ['rows', '>', 3] }, /where must be a list of conditions/],
  ['reduce', { where: [['rows', '>', null]] }, /where must be a list of conditions/],
  ['reduce', { orderBy: [{ field: 0, nulls: 'never' }] }, /orderBy\[0\]\.nulls/],
] as const)('%s refuses the order %j', (verb, options, message) => {
  expect(() => checkRequest(verb, 'job', options)).toThrow(message);
});
