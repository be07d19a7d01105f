// One statement over shards must give what one DuckDB with all the rows gives.
import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { shardOf } from '@muster/coordinator';
import { rounds } from '@muster/rexi/testing';
import { lacksIcu, lacksPostgres } from '@muster/rigs/postgres';
import { query, sql } from 'muster/sql';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Asked, expectSame, jobs, type Options, Shop } from '../harness/shop.ts';
import { lacksSqlite } from '../harness/sqlite.ts';
import { until } from '../harness/wait.ts';

const rewrites = ['filters', 'groups', 'top', 'joins', 'keys'];
const onShards = { without: [] };

async function expectSameBothWays(shop: Shop, asked: Asked, options?: Options): Promise<void> {
  let way;
  await expectSame(shop, asked, { ...options, explain: (plan) => (way = plan.reason ?? plan.way) });
  expect(way, asked.text).toBe('one executor');
  await expectSame(shop, asked, { ...options, ...onShards });
}

const sum = (numbers: number[]): number => numbers.reduce((all, each) => all + each, 0);

/** Row 3 has a `price` that is refused, so a filter passes only if the database has applied it. */
async function expectFiltersInDatabase(shop: Shop, more: readonly [string, ...unknown[]][] = []): Promise<void> {
  const filters: [string, ...unknown[]][] = [
    ['made < $1', new Date('2024-02-01')],
    ["made <= TIMESTAMP '2024-01-31 20:00:00'"],
    ["stamp BETWEEN '2024-01-31' AND TIMESTAMPTZ '2024-01-31 20:00:00+00'"],
    ['k = ANY($1)', [1, 7]],
    ['k IN $1', [1, 7]],
    ['paid'],
    ['paid = $1', true],
    ['NOT late'],
    ...more,
  ];
  for (const [filter, ...values] of filters) {
    const rows = shop.ask({ text: `SELECT k, price > 0 AS costs FROM timed WHERE ${filter}`, values });
    expect(await rows.toArray().catch(String), filter).toMatchObject([{ costs: true }]);
  }
  await expect(shop.rows('SELECT price FROM timed')).rejects.toThrow(/"price" of "timed" counts as DECIMAL/);
}

describe('A statement over shards in DuckDB', () => {
  const shop = new Shop(['n1']);
  beforeAll(async () => {
    await shop.open('duckdb');
    await shop.writeFiles();
    const odd = `CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad'); CREATE TABLE secret AS SELECT 1 AS pin; CREATE MACRO peek() AS (FROM secret);
      CREATE TABLE odd (k INTEGER, name VARCHAR COLLATE nocase, mood mood, huge HUGEINT, span INTERVAL, "a b" STRUCT(x UHUGEINT, "INTERVAL" INTEGER[2]),
        either UNION(i INTEGER, t VARCHAR), bits BIT, clock TIMETZ, doc JSON, pairs MAP(VARCHAR, HUGEINT), made TIMESTAMP_S)`;
    const row = (
      k: number,
    ): string => `INSERT INTO odd VALUES (${k}, '${'aAbB'[k % 4]}', '${['sad', 'ok', 'glad'][k % 3]}', 2::HUGEINT << 100 | ${k},
      '-1 month ${k} microseconds', {x: ${k}, "INTERVAL": [1, ${k}]}, ${k % 2 ? k : "'two'"}, '101', '01:02:03+04', '{"a": ${k}}', MAP {'x': ${k}}, '2024-01-0${k + 1}')`;
    const keys = [0, 1, 2, 3, 4, 5, 6, 7];
    await shop.one.run([odd, ...keys.map(row)].join(';'));
    await shop.write((at) => [odd, ...keys.filter((k) => shop.indexOf(k) === at).map(row)].join(';'));
  }, 120_000);
  afterAll(() => shop.close());

  it(
    'gives the rows of one DuckDB for random statements, with each rewrite on and off',
    { timeout: 3_600_000 },
    async () => {
      let round = 0;
      for await (const statement of shop.statements(rounds(100, 12), 1)) {
        await expectSame(shop, statement);
        await expectSame(shop, statement, onShards);
        await expectSame(shop, statement, { without: [[...rewrites, 'all'][round++ % 6] ?? ''] });
      }
    },
  );

  it.each(['ownFiles', 'sharedFiles'])(
    'gives them from Parquet files too: %s',
    { timeout: 3_600_000 },
    async (tables) => {
      for await (const statement of shop.statements(rounds(20, 4), 2)) {
        await expectSame(shop, statement, { tables });
        await expectSame(shop, statement, { tables, ...onShards });
      }
    },
  );

  it.each([
    'SELECT 1 AS a, 2 AS a, NULL AS __proto__',
    'SELECT * FROM a JOIN b ON a.k = b.k',
    'SELECT k, count(*) FROM a FULL JOIN b USING (k) GROUP BY k',
    'SELECT count(*) FROM a NATURAL JOIN b',
    'SELECT t FROM a AS t',
    'WITH unread AS (FROM a) SELECT count(*) FROM w',
    'SELECT count(DISTINCT k), count(DISTINCT s) FROM a',
    'SELECT s, count(DISTINCT k) FROM a GROUP BY ROLLUP (s)',
    'SELECT y.* FROM (SELECT k FROM a) AS x LEFT JOIN (SELECT k FROM b WHERE k > 5) AS y USING (k) ORDER BY k LIMIT 2',
    'WITH RECURSIVE r AS (SELECT max(n) AS n FROM a UNION ALL SELECT n - 1 FROM r WHERE n > 0) FROM r',
    'SELECT x, sum(n) FROM a AS t(x) WHERE x > 2 GROUP BY x',
    "SELECT #2, COLUMNS('^[ks]$') FROM main.a",
    'SELECT s.upper(), main.a.n FROM main.a',
    'SELECT "sum(n)" FROM (SELECT s, sum(n) FROM a GROUP BY s)',
    'SELECT n AS k, count(*) FROM a GROUP BY n, k HAVING k > 1',
    'SELECT -k AS k FROM a ORDER BY k LIMIT 3',
    'SELECT -k AS k FROM a ORDER BY k + 0 LIMIT 3',
    'SELECT sum(n) AS n, n + 1 FROM a GROUP BY n HAVING n > 1',
    'SELECT n + 1 AS m, count(*) AS c, c * 2 FROM a WHERE m > 2 GROUP BY m',
    'SELECT (SELECT sum(a.n)) FROM a',
    'SELECT k, (SELECT count(*) FROM w WHERE w.k = a.k) FROM a GROUP BY k',
    'SELECT s, grouping(s), count(*), rank() OVER (ORDER BY count(*)) FROM a GROUP BY GROUPING SETS ((s), ())',
    'SELECT geomean(k + 1), stddev(n), list(k ORDER BY k), max(k, 2) FROM a',
    'SELECT count(*), avg(n), sum(d), count(DISTINCT s) FROM a WHERE n > 99',
    'SELECT DISTINCT ON (s) s, k FROM a ORDER BY s, k',
    'SELECT k, n FROM a QUALIFY n = max(n) OVER (PARTITION BY s)',
    'SELECT a.k, x.m FROM a, LATERAL (SELECT max(n) AS m FROM b WHERE b.k < a.k) AS x',
    'SELECT a.k, x.k FROM a ASOF JOIN (SELECT DISTINCT k FROM b WHERE n > 0) AS x ON a.k > x.k',
    'WITH RECURSIVE a AS (SELECT min(k) AS k FROM a UNION SELECT b.k FROM a JOIN b ON b.k = a.k + 1) FROM a',
    'WITH a AS (FROM b) SELECT (WITH a AS (FROM a WHERE k > 3) SELECT count(*) FROM a), count(*), (SELECT count(*) FROM main.a) FROM a',
    "PIVOT a ON s IN ('a', 'b') USING sum(n) GROUP BY k",
    'SELECT count(*) FROM (FROM a USING SAMPLE 5 ROWS)',
    'SELECT count(*) FROM a TABLESAMPLE reservoir(100%)',
    'SELECT s, count(*) FROM a GROUP BY ROLLUP (s, a.s)',
    'SELECT s, count(*) FROM a GROUP BY CUBE (s, s)',
    'SELECT EXISTS (SELECT * FROM a GROUP BY ALL HAVING count(*) > 30)',
    'SELECT count(DISTINCT r) FROM (SELECT uuid() AS r FROM w) AS x, a',
    "SELECT count(DISTINCT now()), bool_and(now() = (SELECT now())) FROM a WHERE current_date > '2020-01-01'",
    'SELECT unnest([k, n]), list_transform([1], lambda k: k + n) FROM a',
    "SELECT min(i) FROM (SELECT s::INTEGER AS i, s, random() AS r FROM (SELECT s, s::INTEGER AS j FROM a)) WHERE s = '3'",
    'SELECT lower(name), count(*) FROM (SELECT name FROM odd GROUP BY name) GROUP BY 1',
    "SELECT count(DISTINCT name), count(*) FILTER (name = 'A') FROM odd",
    'SELECT count(DISTINCT x) FROM (SELECT s COLLATE nocase AS x FROM a)',
    'SELECT min(mood), max(mood), sum(huge), max(span)::VARCHAR FROM odd',
    'SELECT COLUMNS(*)::VARCHAR, typeof(COLUMNS(*)), random() < 2 FROM odd',
  ])('gives the rows of one DuckDB for %s', async (text) => {
    await expectSameBothWays(shop, { text });
  });

  it.each([
    ['SELECT avg(d), count(*) FROM a', 4],
    ['SELECT count(DISTINCT k) FROM b', 4],
    ['SELECT k, n FROM b ORDER BY n DESC, k LIMIT 2', 8],
    ['SELECT k, median(n) AS m FROM a GROUP BY k ORDER BY m, k LIMIT 1', 4],
    ['SELECT sum(b.n) FROM a JOIN b USING (k) JOIN w ON w.n = a.n', 4],
    ['SELECT count(*) FROM a WHERE NOT EXISTS (FROM b WHERE b.k = a.k) AND k IN (SELECT k FROM a WHERE n > 1)', 4],
    ['SELECT median(n) FROM a WHERE n > 99 AND now() > make_date(2000 + k, 1, 1)', 0],
    ['SELECT median(n) FROM a WHERE now() < make_date(2000 + k, 1, 1)', 0],
  ])('lets few rows travel for %s', async (text, most) => {
    expect(sum(await expectSame(shop, { text }, onShards))).toBeLessThanOrEqual(most);
  });

  it('asks only the shard of a key, and says what that has run', async () => {
    const rows = shop.ask(
      { text: 'SELECT count(*) AS n FROM a WHERE k = $1', values: [3] },
      { explain: true, ...onShards },
    );
    await rows.toArray();
    const { id } = shardOf(shop.map, '3');
    expect(String(rows.plan)).toMatch(
      new RegExp(`count.*WHERE.*\\n  shard ${id} on n1: 1 rows, \\d+ bytes, \\d+ ms\\nlast stage`),
    );
  });

  it('gives values in the forms of select, and structs and maps as objects and Maps', async () => {
    expect(
      await shop.rows('SELECT mood, huge, "a b", either, pairs, made, 1.50 AS price FROM odd WHERE k = 1'),
    ).toEqual([
      {
        mood: 'ok',
        huge: (2n << 100n) + 1n,
        'a b': { x: 1n, INTERVAL: [1, 1] },
        either: 1,
        pairs: new Map([['x', 1n]]),
        made: '2024-01-02T00:00:00.000000',
        price: '1.50',
      },
    ]);
  });

  it('gives tuples as lists, and variants as what they hold', async () => {
    const rows = await shop.rows('SELECT (k, huge > 0) AS pair, [k]::VARIANT AS any FROM odd WHERE k = 1');
    expect(rows).toEqual([{ pair: [1, true], any: [1] }]);
  });

  it('binds a statement again for a value that decides a type', async () => {
    for (const [digits, price] of [
      [1, '1.3'],
      [2, '1.25'],
    ])
      expect(
        await query(
          shop.cluster,
          sql`SELECT round(max(1.254), ${digits}) AS price FROM a WHERE k >= ${digits}`,
        ).toArray(),
      ).toEqual([{ price }]);
  });

  it.each([{}, onShards])(
    'unifies columns that differ, follows changes, and asks all shards if the keys do not follow the ring: %j',
    { tags: 'long' },
    async (way) => {
      await shop.write(
        (at) =>
          `CREATE OR REPLACE TABLE uneven AS SELECT ${at} AS k, ${['1', '2.5', '3::BIGINT', '4'][at]} AS x ${at === 2 ? ", 'new' AS y" : ''}`,
      );
      expect(await shop.rows('SELECT sum(x) AS x, count(y) AS y FROM uneven', way)).toEqual([{ x: '10.5', y: 1n }]);
      for (const k of [0, 1, 2, 3])
        expect(await shop.rows(`SELECT k FROM uneven WHERE k = ${k}`, way)).toEqual([{ k }]);
      await shop.write(
        (at) =>
          `ALTER TABLE uneven ADD z INTEGER DEFAULT 1; ALTER TABLE uneven ALTER x TYPE ${at ? 'DOUBLE' : 'INTEGER'}`,
      );
      expect(await shop.rows('SELECT sum(x) AS x, count(y) AS y FROM uneven', way)).toEqual([{ x: 10.5, y: 1n }]);
      await shop.write((at) => `ALTER TABLE uneven ADD name VARCHAR ${at ? '' : 'COLLATE nocase'}`);
      await expect(shop.rows('SELECT name FROM uneven', way)).rejects.toThrow(
        /"name" of "uneven" is VARCHAR COLLATE nocase on shard/,
      );
    },
  );

  it('uses a shard column that follows any rule, but none whose rows are astray', { tags: 'long' }, async () => {
    const keys = Array.from({ length: 4_000 }, (_, k) => k);
    const fill = (shardsOf: (k: number) => number[]) =>
      shop.write(
        (at) =>
          `CREATE OR REPLACE TABLE astray AS SELECT unnest([${keys.filter((k) => shardsOf(k).includes(at)).join()}]) AS k`,
      );
    const count = async () => {
      const rows = shop.ask({ text: 'SELECT count(DISTINCT k) AS n FROM astray' }, { explain: true, ...onShards });
      expect(await rows.toArray()).toEqual([{ n: 4_000n }]);
      return sum(rows.plan?.queries.flatMap(({ shards }) => shards.map((sent) => sent.rows)) ?? []);
    };
    await fill((k) => [k % 4]);
    expect(await count()).toBe(4);
    await fill((k) => (k === 3_999 ? [0, 1, 2, 3] : [shop.indexOf(k)]));
    expect(await count()).toBe(4_003);
    await fill((k) => [k % 4, k % 3]);
    expect(await count()).toBeGreaterThan(4_000);
  });

  it('takes the name of a file as it is, and skips hidden files', async () => {
    const folder = join(shop.folder, 'named[1]');
    mkdirSync(join(folder, '_temporary'), { recursive: true });
    for (const [at, name] of ['a[1]', 'a1', '.a', '_temporary/a'].entries())
      writeFileSync(join(folder, `${name}.csv`), `n\n${10 ** at}\n`);
    expect(await shop.rows('SELECT sum(n) AS n FROM named', { tables: 'sharedFiles' })).toEqual([{ n: 11n }]);
  });

  it('shows the line of a mistake as it was written, and the way to another schema', async () => {
    await expect(shop.rows('SELECT nothing FROM a')).rejects.toThrow('LINE 1: SELECT nothing');
    await expect(shop.rows('FROM sales.a')).rejects.toThrow(/another schema; declare a view/);
  });

  it('reads CSV files with the types of them all, and sees new ones without a shard map', async () => {
    const cluster = await shop.lab.cluster(shop.nodes.map(({ address }) => address));
    const ask = () =>
      query(cluster, sql`SELECT list(code ORDER BY code) AS codes, sum(n) AS n FROM codes`, {
        tables: 'sharedFiles',
      }).toArray();
    writeFileSync(join(shop.folder, 'codes-1.csv'), 'code,n\n1.50,1\n');
    writeFileSync(join(shop.folder, 'codes-2.csv'), 'code,n\n');
    expect(await ask()).toEqual([{ codes: [1.5], n: 1n }]);
    writeFileSync(join(shop.folder, 'codes-3.csv'), 'n,code\n2,x\n');
    expect(await ask()).toEqual([{ codes: ['1.50', 'x'], n: 3n }]);
  });

  const forbidden = [
    'DELETE FROM a',
    'SELECT 1; SELECT 2',
    'WITH x AS (DELETE FROM a RETURNING *) FROM x',
    'SET threads = 2',
    'FROM secret',
    'FROM (WITH secret AS (SELECT 1) FROM secret), secret',
    'FROM duckdb_tables',
    'SHOW TABLES',
    "FROM query('FROM secret')",
    `FROM '${shop.folder}/w.parquet'`,
    `FROM read_parquet('${shop.folder}/w.parquet')`,
    "SELECT current_setting('temp_directory') FROM a",
    'SELECT peek() FROM a',
    'SELECT muster_file_0.peek() FROM a',
    'SELECT NULL::muster_file_0.mood FROM a',
    'FROM muster_file_0.secret, a',
    'SELECT rowid FROM a',
    'SELECT nothing FROM a',
    'SELEC 1',
  ];
  it.each(forbidden.map((text, at) => [at, text] as const))(
    'refuses what is no SELECT of the declared tables: case %i',
    async (_, text) => {
      await expect(shop.rows(text)).rejects.toMatchObject({ code: 'bad_options' });
    },
  );

  it('is not answered by a module without tables', async () => {
    await expect(shop.rows('SELECT 1', { tables: 'none' })).rejects.toThrow(/declares no tables/);
  });

  it('is refused with the table and the way out if it would gather too much', async () => {
    await expect(shop.rows('SELECT median(n) FROM a', { maxBytes: 600, ...onShards })).rejects.toThrow(
      /from a\. .*raise maxBytes/,
    );
    const huge = 'SELECT * FROM a, range(10_000_000_000)';
    await expect(shop.rows(huge, { maxBytes: 1e5, ...onShards })).rejects.toMatchObject({
      code: 'limit',
      detail: 'maxBytes',
    });
  });

  const endless = 'SELECT count(*) FROM (SELECT median(n) AS m FROM a), range(1e12::BIGINT) AS r(i) WHERE i % 7 > m';

  it('ends every stage and leaves no file when it is cancelled', async () => {
    const stop = new AbortController();
    const rows = shop.rows(endless, { signal: stop.signal, ...onShards });
    await until('rows were gathered', () => shop.leftovers().some((path) => /rows-.*parquet$/.test(path)));
    stop.abort();
    await expect(rows).rejects.toMatchObject({ code: 'cancelled' });
    await until('the files are gone', () => shop.leftovers().length === 0);
    await until('no job is left', async () => ((await shop.cluster.request('n1', 'jobs')) as unknown[]).length === 0);
  });

  it('ends every stage and leaves no file when its service is killed', async () => {
    const options = shop.lab.options([shop.nodes[0]?.address ?? ''], { shards: shop.map });
    const program = `import { connect } from 'muster'; import { query, sql } from 'muster/sql';
      const cluster = await connect(${JSON.stringify(options)});
      // Without the shard map, the last stage must ask the shards.
      await query({ stream: (...all) => cluster.stream(...all) }, sql.raw('${endless}')).toArray();`;
    const service = spawn(process.execPath, ['--input-type=module'], { cwd: dirname(jobs), env: shop.lab.env });
    service.stdin.end(program);
    await until('rows were gathered', () => shop.leftovers().some((path) => /rows-.*parquet$/.test(path))).finally(() =>
      service.kill('SIGKILL'),
    );
    await until('the files are gone', () => shop.leftovers().length === 0);
    await until('no job is left', async () => ((await shop.cluster.request('n1', 'jobs')) as unknown[]).length === 0);
  });

  it('uses the time zone of its settings, in which a Date stays the same instant', async () => {
    const noon = new Date('2024-01-31T12:00:00Z');
    const statement = sql`SELECT max(hour(TIMESTAMPTZ '2024-01-31 12:00Z')) AS hour, count(*) AS n FROM w
      WHERE TIMESTAMPTZ '2024-01-31 12:00Z' = ${noon} AND TIMESTAMP '2024-01-31 12:00' = ${noon}`;
    expect(await query(shop.cluster, statement, { tables: 'inLima' }).toArray()).toEqual([{ hour: 7n, n: 8n }]);
  });

  it('answers a burst of more statements than a node has places for waiting jobs', { tags: 'long' }, async () => {
    const all = await Promise.all(
      Array.from({ length: 70 }, (_, at) => shop.rows('SELECT count(*) AS n FROM w', at % 2 ? onShards : {})),
    );
    expect(new Set(all.map(([row]) => row?.['n']))).toEqual(new Set([8n]));
  });
});

describe('A statement over shards with replicas', () => {
  const shop = new Shop(['n1', 'n2']);
  beforeAll(() => shop.open('duckdb'), 120_000);
  afterAll(() => shop.close());

  it(
    'goes on where its rows had stopped if the node of its last stage is killed, and so do random statements',
    { timeout: 600_000 },
    async () => {
      const rows = shop.ask(
        { text: "SELECT i, (SELECT count(*) FROM a) AS n, repeat('x', 200) AS fill FROM range(100_000) AS r(i)" },
        { explain: true },
      );
      const others = (async () => {
        for await (const statement of shop.statements(rounds(20, 5), 3)) await expectSame(shop, statement);
      })();
      let [count, wrong] = [0n, 0];
      for await (const { i, n } of rows) {
        if (count === 0n) shop.nodes[rows.plan?.last.node === 'n1' ? 0 : 1]?.signal('SIGKILL');
        if (i !== count++ || n !== 40n) wrong += 1;
      }
      await others;
      expect([count, wrong]).toEqual([100_000n, 0]);
    },
  );
});

describe.skipIf(lacksSqlite())('A statement over shards in SQLite', () => {
  const shop = new Shop(['n1']);
  beforeAll(() => shop.open('sqlite'), 120_000);
  afterAll(() => shop.close());

  it('gives the rows of one DuckDB for random statements', { timeout: 3_600_000 }, async () => {
    for await (const statement of shop.statements(rounds(30, 6), 4)) await expectSame(shop, statement);
  });

  it('lets SQLite filter, follows the offset of a time, and refuses a number for one', async () => {
    const rows = `INSERT INTO timed VALUES (1, '2024-01-31 22:00:00.000 +02:00', '2024-01-31 20:00:00', 'true', 0, 1, 1700000000),
      (3, '2025-01-01', '2025-01-01', 0, 1, 'x', NULL)`;
    await shop.write(
      (at) =>
        `CREATE TABLE timed (k INTEGER, made DATETIME, stamp TIMESTAMP, paid BOOLEAN, late BOOLEAN, price DECIMAL(9, 2), epoch TIMESTAMP); ${at ? '' : rows}`,
    );
    await expectFiltersInDatabase(shop);
    expect(await shop.rows('SELECT min(made) AS made FROM timed')).toEqual([{ made: '2024-01-31T20:00:00.000000' }]);
    await expect(shop.rows('SELECT epoch FROM timed')).rejects.toThrow(/"epoch" of "timed" counts as TIMESTAMP/);
    await shop.write(() => "UPDATE timed SET epoch = 'soon'");
    await expect(shop.rows('SELECT epoch FROM timed')).rejects.toThrow(/column epoch/);
  });

  it('refuses to compare by a collation of its own or across types, and refuses a value that does not fit its column', async () => {
    const rows = "INSERT INTO odd VALUES (1, 'a', '10', '2024-01-31', x'00ff', 2), (2, 'B', '9', NULL, NULL, 10)";
    await shop.write(
      (at) =>
        `CREATE TABLE odd (k INTEGER, name TEXT COLLATE NOCASE, code TEXT, day DATE, data BLOB, any); ${at ? '' : rows}`,
    );
    await expect(shop.rows("SELECT k FROM odd WHERE name = 'A'")).rejects.toThrow(/"name" of "odd".*collation/);
    expect(await shop.rows("SELECT k FROM odd WHERE name = 'A' COLLATE nocase")).toEqual([{ k: 1n }]);
    expect(await shop.rows(`SELECT k FROM odd WHERE name COLLATE "C" < 'a'`)).toEqual([{ k: 2n }]);
    await shop.write(
      () => `CREATE TABLE lax (id INTEGER PRIMARY KEY DESC, code TEXT COLLATE RTRIM, mixed, price DECIMAL(9, 2));
        INSERT INTO lax VALUES (NULL, 'a ', 10, 1.005), (1, 'a', 'x', 0.1 + 0.2)`,
    );
    for (const column of ['code', 'mixed', 'price'])
      await expect(shop.rows(`SELECT max(${column}) FROM lax`)).rejects.toThrow(`"${column}" of "lax"`);
    expect(await shop.rows('SELECT * FROM lax ORDER BY id LIMIT 1')).toEqual([
      { id: 1n, code: 'a', mixed: 'x', price: '0.30' },
    ]);
    expect(await shop.rows('SELECT max("any") AS most, max(day + 1) AS day, max(data) AS data FROM odd')).toEqual([
      { most: 10n, day: '2024-02-01', data: Buffer.of(0, 255) },
    ]);
    await shop.write(() => "UPDATE odd SET k = 'x' WHERE k = 1");
    // SQLite has left out that column, or that row.
    expect(await shop.rows('SELECT count(name) AS n FROM odd')).toEqual([{ n: 2n }]);
    expect(await shop.rows("SELECT sum(k) AS k FROM odd WHERE code = '9'")).toEqual([{ k: 2n }]);
    await expect(shop.rows('SELECT sum(k) FROM odd')).rejects.toThrow(/"k" of "odd" counts as BIGINT/);
  });
});

describe.skipIf(lacksPostgres())('A statement over shards in PostgreSQL', () => {
  const shop = new Shop(['n1']);
  beforeAll(() => shop.open('postgres'), 120_000);
  afterAll(() => shop.close());

  it('gives the rows of one DuckDB for random statements', { timeout: 3_600_000 }, async () => {
    for await (const statement of shop.statements(rounds(30, 6), 5)) await expectSame(shop, statement);
  });

  it(
    'lets PostgreSQL filter, keeps numbers exact, and has the time zone of the database',
    { tags: 'long' },
    async () => {
      const rows = `INSERT INTO timed VALUES (1, '2024-01-31 20:00Z', '2024-01-31 20:00', true, false, 12345678901234567.89, 1000.5, 10, 0.1),
      (3, '2025-01-01', '2025-01-01', false, true, 'NaN', 9, 9, 2)`;
      await shop.write(
        (at) =>
          `CREATE TABLE timed (k int, made timestamptz, stamp timestamp, paid bool, late bool, price numeric, cash money, id oid, share float8); ${at ? '' : rows}`,
      );
      const made = new Date('2024-01-31T20:00Z');
      await expectFiltersInDatabase(shop, [
        ['made = $1', made],
        ['stamp = $1', made],
        ['share = $1', 0.1],
      ]);
      expect(await shop.rows('SELECT price FROM timed WHERE k = 1')).toEqual([
        { price: '12345678901234567.890000000' },
      ]);
      expect(await shop.rows('SELECT max(cash) AS cash, max(id) AS id FROM timed')).toEqual([
        { cash: '1000.500000000', id: 10 },
      ]);
      const day = {
        text: "SELECT made::DATE AS day FROM timed WHERE made = $1 AND made >= '2024-02-01'",
        values: [made],
      };
      expect(await shop.ask(day, { tables: 'inTokyo' }).toArray()).toEqual([{ day: '2024-02-01' }]);
      for (const [condition, value] of [
        ['made IN $1', [made]],
        ['made = ANY($1)', [made]],
        ['made - INTERVAL 1 HOUR = $1 - INTERVAL 1 HOUR', made],
      ] as const) {
        const statement = { text: `SELECT k FROM timed WHERE ${condition}`, values: [value] };
        expect(await shop.ask(statement, { tables: 'inTokyo' }).toArray()).toEqual([{ k: 1 }]);
      }
      await shop.write(() => 'UPDATE timed SET k = 5, price = 1 / 3.0 WHERE k = 3');
      expect(await shop.rows('SELECT price FROM timed WHERE k = 5')).toEqual([{ price: '0.33333333333333333333' }]);
      expect(await shop.rows('SELECT sum(price) AS price FROM timed')).toEqual([
        { price: '12345678901234568.22333333333333333333' },
      ]);
      await shop.write(() => 'UPDATE timed SET price = 1e-40 WHERE k = 5');
      await expect(shop.rows('SELECT sum(price + 1) FROM timed')).rejects.toThrow('"price" of "timed"');
    },
  );

  it.skipIf(lacksIcu())('reads its types as those of DuckDB', async () => {
    const table = `CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false); CREATE TYPE mood AS ENUM ('sad', 'glad');
      CREATE TABLE odd (k int, name text COLLATE caseless, mood mood, tags text[], prices numeric(9, 2)[], span interval, made timestamptz, day date, data bytea, doc jsonb, paid bool)`;
    const rows = `INSERT INTO odd VALUES (1, 'a', 'sad', '{"a,b",NULL}', '{1.50}', '1 year -2 days 00:00:01.5', '2024-01-31 12:00+02', '2024-01-31', '\\x00ff', '{"a": 1}', true);
      INSERT INTO odd (k, name, mood) VALUES (2, 'B', 'glad')`;
    await shop.write((at) => `${table}; ${at ? '' : rows}`);
    await expect(shop.rows("SELECT k FROM odd WHERE name IN ('A', 'b')")).rejects.toThrow('collation caseless');
    expect(await shop.rows("SELECT k FROM odd WHERE mood > 'sad'::ENUM('sad', 'glad')")).toEqual([{ k: 2 }]);
    expect(
      await shop.rows("SELECT * EXCLUDE (k, name) FROM odd WHERE day = DATE '2024-01-31' AND doc IS NOT NULL"),
    ).toEqual([
      {
        mood: 'sad',
        tags: ['a,b', null],
        prices: ['1.50'],
        span: '1 year -2 days 00:00:01.5',
        made: '2024-01-31T10:00:00.000000Z',
        day: '2024-01-31',
        data: Buffer.of(0, 255),
        doc: '{"a": 1}',
        paid: true,
      },
    ]);
  });

  it('trusts no NOT NULL that a foreign table only declares', async () => {
    await shop.write(
      () => `CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
        CREATE FOREIGN TABLE lax (n int NOT NULL) SERVER files OPTIONS (program 'echo 1; echo', format 'csv')`,
    );
    expect(await shop.rows('SELECT n FROM lax ORDER BY n DESC LIMIT 1')).toEqual([{ n: 1 }]);
  });

  describe.skipIf(lacksIcu())('with types and collations that DuckDB lacks', () => {
    beforeAll(() =>
      shop.write(
        (at) => `CREATE EXTENSION citext; CREATE TYPE size AS ENUM ('small', 'large'); CREATE DOMAIN mail AS citext;
          CREATE COLLATION numbers (provider = icu, locale = 'en-u-kn');
          CREATE TABLE typed (id int, city text COLLATE "en-x-icu", email mail, address inet, span int4range, code char(3), size size,
            doc jsonb, founded timestamp, plain text COLLATE "C", "natural" text COLLATE numbers);
          ${
            [
              `INSERT INTO typed VALUES (1, 'Zug', 'Ada@x.org', '192.0.2.7', '[9,10)', 'CH', 'large', '{"n": 1}', '0044-03-15 BC')`,
              `INSERT INTO typed VALUES (2, 'de Bilt', 'ada@x.org', '192.0.2.0/24', '[10,11)', 'NL', 'small', '{"n": 1.0}', NULL)`,
            ][at] ?? ''
          }`,
      ),
    );

    it.each([
      ['address', "SELECT id FROM typed WHERE address = '192.0.2.7'"],
      ['address', 'SELECT address::text FROM typed'],
      ['email', 'SELECT count(DISTINCT email) FROM typed'],
      ['email', 'SELECT a.id FROM typed a JOIN typed b USING (email)'],
      ['email', "SELECT id FROM typed WHERE email LIKE 'ada%'"],
      ['email', "SELECT id FROM typed WHERE 'ada@x.org' IN (SELECT email FROM typed)"],
      ['email', 'SELECT email FROM typed UNION SELECT city FROM typed'],
      ['email', 'SELECT email, count(*) FROM typed GROUP BY ALL'],
      ['span', 'SELECT lower(span) FROM typed'],
      ['city', 'SELECT greatest(city, city) FROM typed'],
      ['city', 'SELECT max(COLUMNS(*)) FROM (SELECT city FROM typed)'],
      ['city', 'SELECT id FROM typed WHERE city < plain'],
      ['city', 'SELECT list(city) AS cities FROM typed GROUP BY id ORDER BY 1'],
      ['city', "SELECT id FROM typed ORDER BY city || '’'"],
      ['city', "SELECT rank() OVER (ORDER BY city || '’') FROM typed"],
      ['natural', 'SELECT id FROM typed ORDER BY "natural"'],
      ['code', "SELECT id FROM typed WHERE code = 'CH '"],
      ['code', "SELECT id FROM typed WHERE code LIKE '%H'"],
      ['size', "SELECT id FROM typed WHERE size > 'small'"],
      ['doc', 'SELECT DISTINCT doc FROM typed'],
      ['founded', 'SELECT founded FROM typed'],
    ])('names the column %s in refusing %s', async (column, text) => {
      await expect(shop.rows(text)).rejects.toThrow(`column "${column}" of "typed"`);
    });

    it.each([
      ['SELECT address FROM typed WHERE email IS NOT NULL ORDER BY id', '192.0.2.7,192.0.2.0/24'],
      ['SELECT span FROM (SELECT span FROM typed ORDER BY size LIMIT 1)', '[10,11)'],
      ["SELECT count(email) FROM typed WHERE lower(email) = 'ada@x.org'", '2'],
      [
        "SELECT city FROM typed WHERE city IN ('Zug') OR city LIKE 'de%' GROUP BY city ORDER BY length(city)",
        'Zug,de Bilt',
      ],
      ['SELECT city FROM typed ORDER BY city COLLATE en', 'de Bilt,Zug'],
      ['SELECT city FROM (SELECT * FROM (SELECT id, city FROM typed) ORDER BY 2 LIMIT 1)', 'de Bilt'],
      ['SELECT DISTINCT city FROM typed ORDER BY city DESC', 'Zug,de Bilt'],
      ['SELECT city AS c, count(*) AS n FROM typed GROUP BY city ORDER BY n, c', 'de Bilt,1,Zug,1'],
      ["WITH t(a, b) AS (SELECT id, split_part(city, ' ', 1) FROM typed) SELECT min(b), max(b) FROM t", 'de,Zug'],
      ["SELECT id FROM (SELECT id, coalesce(city, '') AS place FROM typed) WHERE place < 'f'", '2'],
      ["SELECT id FROM typed WHERE city BETWEEN 'Zug\u0001' AND 'zz' OR city = 'de Bilt'", '2'],
      ['SELECT rank() OVER (ORDER BY t.city) FROM typed t ORDER BY id', '2,1'],
      ["SELECT string_agg(city, '/' ORDER BY city) FROM typed", 'de Bilt/Zug'],
      ['SELECT count(DISTINCT address) FROM (SELECT address FROM typed GROUP BY address)', '2'],
      ['SELECT id AS city FROM typed ORDER BY city', '1,2'],
      ['SELECT arg_max(city, id) FROM typed', 'de Bilt'],
      ["SELECT code FROM typed WHERE code = 'CH' AND code LIKE 'C%' AND size = 'large'", 'CH'],
      ["SELECT sum((doc->>'n')::int) FROM typed WHERE doc->>'n' = '1'", '1'],
    ])('answers %s', async (text, expected) => {
      expect((await shop.rows(text)).flatMap(Object.values).join()).toBe(expected);
    });
  });
});
