import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { serialize } from 'node:v8';
import * as api from '@duckdb/node-api';
import { afterAll, describe, expect, it } from 'vitest';
import type { StatementContext } from './binding.ts';
import type { Rows } from './messages.ts';
import { objectsOf } from './packed-columns.ts';
import { batchesOf, maxBatchBytes } from './results.ts';

const folder = mkdtempSync(join(tmpdir(), 'muster-results-'));
const instance = await api.DuckDBInstance.create(':memory:', { threads: '1' });
const connection = await instance.connect();
afterAll(() => {
  instance.closeSync();
  rmSync(folder, { recursive: true });
});

async function read(text: string, takesColumns: boolean, startAfter?: Rows) {
  const result = await connection.stream(text);
  const context = { request: { takesColumns }, ctx: { signal: new AbortController().signal, startAfter } };
  const batches: Rows[] = [];
  for await (const batch of batchesOf(api, result, undefined, context as unknown as StatementContext))
    batches.push(batch);
  return { batches, rows: batches.flatMap((batch) => objectsOf(batch, result.columnNames())) };
}

/** Returns how the columns of the first batch were packed. */
async function expectSameRows(text: string): Promise<string[]> {
  const { rows, batches } = await read(text, true);
  expect(rows).toStrictEqual((await read(text, false)).rows);
  const [first] = batches;
  return first && 'columns' in first ? first.columns.map(({ is }) => is) : [];
}

/** A number of up to 63 bits, with any sign and magnitude. */
const random = '((hash(i) >> (1 + i % 63)::UBIGINT)::BIGINT * (1 - i % 2 * 2))';
const ordinary = [
  'i % 3 = 0',
  `(${random} % 128)::TINYINT`,
  `(${random} % 32768)::SMALLINT`,
  `(${random} % 2147483648)::INTEGER`,
  random,
  '(hash(i) % 256)::UTINYINT',
  '(hash(i) % 65536)::USMALLINT',
  '(hash(i) >> 32)::UINTEGER',
  'hash(i)',
  `(${random} / 7)::FLOAT`,
  `[${random} / 7, 'nan', '-inf', '-0.0'][i % 4 + 1]`,
  `(${random} % 9999 / 100)::DECIMAL(4, 2)`,
  `(${random} % 999 / 1000)::DECIMAL(9, 9)`,
  `(${random} % 999999999999999999)::DECIMAL(18, 0)`,
  `(${random} % 99999999999999 / 1000)::DECIMAL(18, 4)`,
  `DATE '1970-01-01' + (${random} % 719162)::INTEGER`,
  `make_timestamp(${random} % 9000000000000000)`,
  `make_timestamptz(${random} % 9000000000000000)`,
  'left(md5(i::TEXT), i % 30)',
  "repeat('é東😀' || chr(0), i % 12)",
  "'the same text in many rows ' || i % 3",
  'to_json({ a: i })',
];
const cells = ordinary.flatMap((cell, at) => [`${cell} AS c${at}`, `if(i % 7 = ${at % 7}, NULL, ${cell}) AS n${at}`]);
const sample = `SELECT ${cells.join(', ')} FROM range(2500) AS numbers (i)`;

describe('a result in packed columns', () => {
  it('has the rows of the plain form for the least, the greatest and the null of every type', async () => {
    const { rows } = await read('DESCRIBE FROM test_all_types()', false);
    expect(rows.length).toBeGreaterThan(50);
    for (const { column_name: name } of rows) await expectSameRows(`SELECT "${String(name)}" FROM test_all_types()`);
  });

  it('has them for random values of the usual types, none of which the node makes', async () => {
    const kinds = await expectSameRows(sample);
    expect(new Set(kinds)).toEqual(new Set(['numbers', 'texts']));
  });

  it('has them for the texts of a Parquet file, and for constants', async () => {
    const file = join(folder, 'sample.parquet');
    await connection.run(`COPY (${sample}) TO '${file}'`);
    await expectSameRows(`SELECT *, 'a constant of some length' AS a, NULL::TEXT AS b, NULL AS c FROM '${file}'`);
  });

  it.each(["DATE '0001-01-01'", "DATE '9999-12-31'", "DATE '0001-01-01' - 1", "DATE '9999-12-31' + 1"])(
    'has them for %s and its midnight',
    async (day) => {
      await expectSameRows(`SELECT ${day} AS a, a::TIMESTAMP AS b, a::TIMESTAMPTZ AS c`);
    },
  );

  it('keeps a column that is called __proto__', async () => {
    const { rows } = await read('SELECT 1 AS __proto__', true);
    expect(Object.entries(rows[0] ?? {})).toEqual([['__proto__', 1]]);
  });

  it('divides wide rows into batches of a bounded size', async () => {
    const wide = "SELECT i, if(i % 5 = 0, NULL, repeat('é', i)) AS t, [i] AS l FROM range(2000) AS numbers (i)";
    await expectSameRows(wide);
    const { batches } = await read(wide, true);
    expect(Math.max(...batches.map((batch) => serialize(batch).length))).toBeLessThan(1.01 * maxBatchBytes);
  });

  it.each([true, false])('continues after a batch of another run, in its form (packed: %s)', async (isPacked) => {
    const text = isPacked
      ? `SELECT *, [c3, c10] AS list FROM (${sample})`
      : 'SELECT md5(i::TEXT) FROM range(7000) AS numbers (i)';
    const [first, ...rest] = (await read(text, isPacked)).batches;
    const { batches } = await read(text, true, first);
    expect(batches.map(({ digest }) => digest)).toEqual(rest.map(({ digest }) => digest));
  });

  it('refuses to continue if a null has become a zero', async () => {
    const rows = (first: string): string => `SELECT if(i = 0, ${first}, i) FROM range(3000) AS numbers (i)`;
    const [first] = (await read(rows('NULL'), true)).batches;
    await expect(read(rows('0'), true, first)).rejects.toMatchObject({ code: 'unavailable' });
  });
});
