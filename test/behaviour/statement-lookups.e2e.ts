// A statement that one shard's database answers directly must give what the plain way gives.
import { lacksPostgres } from '@muster/rigs/postgres';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Shop } from '../harness/shop.ts';
import { lacksSqlite } from '../harness/sqlite.ts';

/** Returns whether it was answered directly. */
async function compare(shop: Shop, text: string, ...values: unknown[]): Promise<boolean> {
  const usual = shop.ask({ text, values }, { explain: true });
  const plain = shop.ask({ text, values }, { without: ['all'] });
  expect(await usual.toArray(), text).toStrictEqual(await plain.toArray());
  expect(usual.columns, text).toEqual(plain.columns);
  return usual.plan?.isDirect === true;
}

/** Makes the table `odd`, whose row k has the kth of each column's values, and then nulls. Returns how many rows it has. */
async function fill(shop: Shop, types: Record<string, string[]>): Promise<number> {
  const all = Object.entries(types);
  const count = 1 + Math.max(...all.map(([, values]) => values.length));
  const rows = Array.from({ length: count }, (_, k) => [k, ...all.map(([, values]) => values[k] ?? 'NULL')].join());
  const table = `DROP TABLE IF EXISTS odd; CREATE TABLE odd (k int, ${all.map(([type], at) => `c${at} ${type}`).join()})`;
  await shop.write((at) =>
    [table, ...rows.flatMap((row, k) => (shop.indexOf(k) === at ? `INSERT INTO odd VALUES (${row})` : []))].join(';'),
  );
  return count;
}

const texts = (...all: string[]): string[] => all.map((text) => `'${text}'`);

const common = {
  bigint: ['0', '9223372036854775807', '-9223372036854775807'],
  text: texts('', 'Größe 東京 😀', ' a\n"b" ', '\ufeffmarked'),
  boolean: ['true', 'false'],
  'decimal(9, 2)': ['0', '-0.05', '1234567.8', '100'],
  'decimal(5, 0)': ['0', '-99999', '100'],
  'double precision': ['0.1', '-1e300', '5e-324', '123456789012345680000', '3'],
  date: texts('2024-02-29', '1000-01-01'),
  timestamp: texts('2024-01-31 20:00:00', '1969-12-31T23:59:59.000001', '2024-01-31 20:00:00.5'),
  timestamptz: texts('2024-01-31 20:00:00Z', '2024-01-01 00:10:00.25+05:30', '1999-12-31 23:00:00-08'),
};

const kinds = {
  postgres: {
    isMissing: lacksPostgres(),
    setup: "CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE DOMAIN price AS numeric(6, 1)",
    usual: {
      ...common,
      smallint: ['-32768', '7'],
      oid: ['4294967295'],
      real: texts('0.1', '-0', 'NaN', '3.4028235e38', '-Infinity'),
      float8: texts('NaN', 'Infinity', '-0'),
      numeric: ['1.5', '-12345678901234567890.123456789', '0.10'],
      'numeric(38, 38)': ['0.5'],
      money: ['1000.5', '-0.01'],
      price: ['1', '-2.5'],
      'char(5)': texts('ab', ''),
      'varchar(5)': texts('ab '),
      time: texts('00:00:00', '12:30:00.120', '24:00:00'),
      uuid: texts('A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'),
      bytea: texts('\\x00ff', ''),
      json: texts('{"a":  1}', 'null'),
      jsonb: texts('{"b":[1, 2.0]}'),
      mood: texts('glad', 'sad'),
      inet: texts('10.0.0.1', '10.0.0.0/8'),
      point: texts('(1,2)'),
    },
    unusual: {
      'int[]': texts('{1,NULL}'),
      interval: texts('1 year -2 days'),
      date: texts('infinity'),
      timestamp: texts('12000-01-01'),
      real: texts('7.038531e-26'),
      numeric: ['1 / 3.0'],
    },
  },
  sqlite: {
    isMissing: lacksSqlite(),
    setup: 'SELECT 1',
    usual: { ...common, blob: ["x'00ff'", "''"] },
    unusual: {
      date: texts('2024-01-31 12:00'),
      timestamp: texts('2024-01-31 20:00:00+02:00'),
      'decimal(20, 9)': ['1e-7'],
    },
  },
};

for (const [kind, { isMissing, setup, usual, unusual }] of Object.entries(kinds))
  describe.skipIf(isMissing)(`A statement for a few rows of one shard in ${kind}`, () => {
    const shop = new Shop(['n1']);
    beforeAll(async () => {
      await shop.open(kind);
      await shop.write(() => setup);
    }, 120_000);
    afterAll(() => shop.close());

    it('is answered directly, with the values and types of the plain way', async () => {
      const count = await fill(shop, usual);
      for (let k = 0; k <= count; k++) expect(await compare(shop, 'SELECT * FROM odd WHERE k = $1', k)).toBe(true);
    });

    it('leaves unusual values and types to DuckDB', async () => {
      await fill(shop, unusual);
      for (const at of Object.keys(unusual).keys())
        expect(await compare(shop, `SELECT c${at} FROM odd WHERE k = 0`), `c${at}`).toBe(false);
    });

    it('follows names, filters, orders and limits', async () => {
      for (const text of [
        'SELECT s AS k, K AS s, a.n FROM a WHERE a.k = 1 ORDER BY k DESC, n',
        'SELECT n FROM a WHERE k = 2 AND (n > 1 OR s IS NULL) ORDER BY n DESC NULLS FIRST LIMIT 2',
        'SELECT * EXCLUDE (d) FROM w ORDER BY k, n, s LIMIT 3',
        'SELECT k FROM w LIMIT 0',
      ])
        expect(await compare(shop, text), text).toBe(true);
    });

    it('takes the usual way for several shards, and for what the database cannot do', async () => {
      for (const text of [
        'SELECT k FROM a WHERE n = 1 ORDER BY k',
        'SELECT k FROM a WHERE k IN (1, 2, 3, 4, 5, 6) ORDER BY k',
        'SELECT k FROM c WHERE k = 1',
        "SELECT k FROM a WHERE k = 1 AND md5(s) > '8'",
        'SELECT DISTINCT k FROM a WHERE k = 1',
        'SELECT k FROM w ORDER BY k LIMIT 2 OFFSET 1',
        'SELECT k FROM w ORDER BY k LIMIT 50 PERCENT',
      ])
        expect(await compare(shop, text), text).toBe(false);
    });

    it('takes the usual way for many rows', async () => {
      const rows = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500) SELECT 1, i FROM n';
      await shop.write(
        (at) => `CREATE TABLE uneven (k int, n int); ${at === shop.indexOf(1) ? `INSERT INTO uneven ${rows}` : ''}`,
      );
      expect(await compare(shop, 'SELECT n FROM uneven WHERE k = 1 ORDER BY n')).toBe(false);
    });

    it('notices at once that its table has changed', async () => {
      const row = async (): Promise<unknown> => (await shop.rows('SELECT * FROM odd WHERE k = 0'))[0];
      await fill(shop, { bigint: ['1'] });
      expect(await row()).toEqual({ k: kind === 'sqlite' ? 0n : 0, c0: 1n });
      await shop.write(() => "ALTER TABLE odd RENAME c0 TO old; ALTER TABLE odd ADD c0 text DEFAULT 'a'");
      expect(await row()).toMatchObject({ old: 1n, c0: 'a' });
      await fill(shop, { 'decimal(4, 1)': ['1'] });
      expect(await row()).toMatchObject({ c0: '1.0' });
    });

    it.runIf(kind === 'postgres')('notices another type of a column, and another label of an enum', async () => {
      const ask = (): Promise<unknown> => shop.rows('SELECT c0, c1 FROM odd WHERE k = 0');
      await fill(shop, { int: ['1'], mood: texts('sad') });
      expect(await ask()).toEqual([{ c0: 1, c1: 'sad' }]);
      await shop.write(() => 'ALTER TABLE odd ALTER c0 TYPE bigint');
      expect(await ask()).toEqual([{ c0: 1n, c1: 'sad' }]);
      await shop.write(() => "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'");
      expect(await shop.rows('SELECT max(c1) AS c1 FROM odd')).toEqual([{ c1: 'blue' }]);
    });

    it('notices that rows have come to the wrong shard', async () => {
      const keys = Array.from({ length: 40 }, (_, k) => k);
      const insert = (some: number[]): string => `INSERT INTO astray VALUES (${some.join('), (')})`;
      await shop.write((at) => `CREATE TABLE astray (k int); ${insert(keys.filter((k) => shop.indexOf(k) === at))}`);
      expect(await compare(shop, 'SELECT k FROM astray WHERE k = 1')).toBe(true);
      await shop.write(() => insert(keys));
      expect(await shop.rows('SELECT k FROM astray WHERE k = 1')).toHaveLength(5);
    });
  });
