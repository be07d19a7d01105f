// What the planner spares without being told, and what it says about the rest.
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { rounds } from '@muster/rexi/testing';
import { lacksIcu, lacksPostgres } from '@muster/rigs/postgres';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Dice } from '../harness/random-statements.ts';
import { expectSame, Shop } from '../harness/shop.ts';
import { lacksSqlite } from '../harness/sqlite.ts';

const jobs = fileURLToPath(new URL('../fixtures/less-jobs.mjs', import.meta.url));
const onShards = { without: [] };

const warned: string[] = [];
const hear = ({ message }: Error): unknown => warned.push(message);
beforeAll(() => void process.on('warning', hear));
afterAll(() => void process.off('warning', hear));

/** Compares the answer with that of one DuckDB. `rows`: how many the shards have sent. */
async function planOf(shop: Shop, text: string, options: Parameters<typeof expectSame>[2] = {}) {
  let plan!: NonNullable<ReturnType<Shop['ask']>['plan']>;
  await expectSame(
    shop,
    { text, isOrdered: text.includes('ORDER BY') },
    { ...onShards, ...options, explain: (found) => (plan = found) },
  );
  const sent = plan.queries.flatMap(({ shards }) => shards);
  return { plan, text: String(plan), rows: sent.reduce((sum, { rows }) => sum + rows, 0) };
}

/** `rows`: a query whose column i decides the shard. */
async function fill(shop: Shop, table: string, rows: string): Promise<void> {
  await shop.one.run(`CREATE OR REPLACE TABLE ${table} AS ${rows}`);
  await shop.write((at) => `CREATE OR REPLACE TABLE ${table} AS FROM (${rows}) WHERE i % 3 = ${at}`);
}

describe('A statement over shards in DuckDB, of which one is empty', () => {
  const shop = new Shop(['n1'], jobs);
  const sales = `SELECT i, i % 101 AS shop, (hash(i) % 1000 / 100)::DECIMAL(9, 2) AS price, 1e9 + hash(i, 1) % 1000 / 7 AS large,
    if(i % 5 = 0, NULL, 'item ' || i) AS item, 0.1::DOUBLE AS same, i::HUGEINT << 80 AS huge FROM range(60_000) AS t(i)`;
  const shops = `SELECT i, i + 5 AS shop, ['north', 'south', NULL][i % 3 + 1] AS region, i::HUGEINT << 90 AS vast FROM range(100) AS t(i)`;
  beforeAll(async () => {
    await shop.open('duckdb');
    await fill(shop, 'sales', sales);
    await fill(shop, 'shops', shops);
    await fill(shop, 'none', 'SELECT 1 AS i, 1 AS shop WHERE false');
    mkdirSync(shop.folder);
    for (const half of [0, 1])
      await shop.one.run(`COPY (FROM sales WHERE i % 2 = ${half}) TO '${shop.folder}/sales-${half}.parquet'`);
    await shop.one.run(`COPY shops TO '${shop.folder}/shops.csv'`);
  }, 120_000);
  afterAll(() => shop.close());

  const byRegion = 'SELECT region, sum(price) FROM sales JOIN shops USING (shop) GROUP BY region';

  it.each([
    byRegion,
    'SELECT region, count(*), max(vast)::VARCHAR FROM sales LEFT JOIN shops USING (shop) GROUP BY region',
    "SELECT count(*) FROM sales WHERE shop NOT IN (SELECT shop FROM shops WHERE region = 'north')",
    'SELECT count(*) FROM sales, shops',
    'SELECT count(*), count(none.i) FROM sales LEFT JOIN none USING (shop)',
  ])('sends a small table to the shards of a large one: %s', async (text) => {
    expect((await planOf(shop, text)).rows).toBeLessThan(120);
  });

  it('lets each shard read a small file itself', async () => {
    const { rows, plan } = await planOf(shop, byRegion, { tables: 'files' });
    expect([rows, plan.queries.length]).toEqual([3, 1]);
  });

  it('keeps a small table here if an outer join keeps its rows, or no table is large', async () => {
    const kept = await planOf(
      shop,
      'SELECT region, count(price), count(*) FROM shops LEFT JOIN sales USING (shop) GROUP BY 1',
    );
    expect(kept.text).toMatch(/declined small table: .*an outer join keeps the rows/);
    const tiny = await planOf(shop, 'SELECT count(*) FROM a JOIN c USING (n)');
    expect(tiny.text).toMatch(/declined small table: no table is known to be small beside a large one/);
  });

  it('sends the tables in place of a join that multiplies their rows', async () => {
    const multiplied =
      'SELECT median(x) FROM (SELECT hash(sales.i, shops.i) AS x FROM sales JOIN shops ON shops.i < 20)';
    const { rows, text } = await planOf(shop, multiplied, { tables: 'files' });
    expect(text).toContain('declined a first plan: The join with a small table gives more rows');
    expect(rows).toBe(60_020);
    const selective = 'SELECT sales.i, region FROM sales JOIN shops USING (shop) WHERE sales.i < 2 * shops.i';
    expect((await planOf(shop, selective)).rows).toBeLessThan(300);
  });

  it.each(['tables', 'files'])('ends each time that a shard of %s fails while it writes its rows', async (tables) => {
    // The error comes just behind the first row group of Parquet, which has 122,880 rows.
    const late = `SELECT median(x) FROM (SELECT if(i < 130_000, hash(i), ('row ' || i)::INT) AS x
      FROM (SELECT unnest(range(200_000)) AS i FROM sales WHERE i = 0))`;
    for (let round = 0; round < 10; round += 1)
      await expect(shop.rows(late, { ...onShards, tables, timeout: 20_000 })).rejects.toThrow(/convert string 'row/);
  });

  it('asks the shard of a key at once', async () => {
    const { text } = await planOf(shop, 'SELECT count(*) FROM a JOIN c USING (n) WHERE a.k = 3', { small: ['c'] });
    expect(text).toContain('declined small table: only some keys of the large table are read');
  });

  it('gives shards no threads that write in the background, since those can deadlock after a failure', async () => {
    await shop.write(() => "CREATE OR REPLACE TABLE none AS SELECT current_setting('async_threads')::INT AS n");
    expect(await shop.rows('SELECT max(n) AS n FROM none', onShards)).toEqual([{ n: 0 }]);
  });

  it('lets a shard read Parquet in a recursive query without those threads', { timeout: 60_000 }, async () => {
    const steps = `SELECT 0::BIGINT AS n UNION SELECT i FROM steps JOIN '${shop.folder}/sales-*.parquet' ON i = n + 1 AND n < 3`;
    await shop.write(() => `CREATE OR REPLACE TABLE none AS WITH RECURSIVE steps AS (${steps}) FROM steps`);
    expect(await shop.rows('SELECT max(n) AS n FROM none', onShards)).toEqual([{ n: 3n }]);
  });

  it('learns that a table has become large', async () => {
    const text = 'SELECT count(DISTINCT region), sum(x % 7) FROM none JOIN shops USING (shop)';
    const grow = (count: number) =>
      fill(shop, 'none', `SELECT i, i % 9 AS shop, hash(i) AS x FROM range(${count}) AS t(i)`);
    await grow(10);
    await planOf(shop, text);
    await grow(200_000);
    await planOf(shop, text);
    expect((await planOf(shop, text)).rows).toBeLessThan(120);
  });

  it('gathers the tables after all if their joined rows are more than maxBytes', async () => {
    const { text } = await planOf(
      shop,
      'SELECT median(x) FROM (SELECT hash(sales.i, shops.i) AS x FROM sales JOIN shops ON shops.i < 20)',
      { maxBytes: 1e6 },
    );
    expect(text).toMatch(/declined a first plan: .*more than 1000000 bytes/);
  });

  it.each([
    'var_samp(price), stddev_pop(price) FILTER (i % 7 = 0), sem(price), variance(same), stddev(price) FILTER (i = 3)',
    'round(stddev(large), 5), round(corr(large, price), 6), round(skewness(price), 8), kurtosis(price), regr_count(price, i)',
    'arg_max(item, i), arg_min(item, i), arg_min_null(item, i), max_by(price, huge), arg_max(huge, item)::VARCHAR',
    'arg_max(item, i) FILTER (false), any_value(item) FILTER (i IN (0, 2)), approx_count_distinct(item), mean(price)',
  ])('computes in parts: %s', async (list) => {
    expect((await planOf(shop, `SELECT ${list} FROM sales`)).rows).toBe(4);
    expect((await planOf(shop, `SELECT ${list} FROM sales WHERE i < 0`)).rows).toBe(4);
    expect((await planOf(shop, `SELECT shop % 2, ${list} FROM sales GROUP BY ROLLUP (shop % 2)`)).rows).toBe(6);
  });

  it('lets the first of equal rows win, as if they had all travelled', async () => {
    const text = 'SELECT arg_max(item, same) AS most, any_value(item) AS one FROM sales';
    expect(await shop.rows(text, onShards)).toEqual(await shop.rows(text, { without: ['all'] }));
  });

  it.each([
    ['SELECT first(k ORDER BY k) FROM a', 'partial aggregates: first() has an order'],
    ['SELECT median(n) FROM a', 'partial aggregates: median() cannot be computed in parts'],
    ['SELECT s, count(*) FROM a GROUP BY s', 'whole query: it is not grouped by a shard column'],
    ['SELECT count(*) FROM a JOIN b USING (n)', 'partial aggregates: it joins sharded tables that do not meet'],
    ['SELECT DISTINCT ON (k) k FROM a ORDER BY k', 'first rows: it has DISTINCT ON'],
    ['SELECT median(n) FROM a WHERE n < random() + 99', 'filter: random may differ between shards'],
    ['SELECT (SELECT count(*) FROM b WHERE b.n < a.n) FROM a', 'subquery: it needs columns of the query around it'],
    ['SELECT count(*) FROM a TABLESAMPLE reservoir(100%)', 'all: the planner does not know this form'],
  ])('says why it has declined a rewrite of %s', async (text, reason) => {
    expect((await planOf(shop, text)).text).toContain(`\ndeclined ${reason}`);
  });

  it(
    'gives the rows of one DuckDB for random statements, whichever tables are small',
    { timeout: 3_600_000 },
    async () => {
      const choices = [['c'], ['b'], ['b', 'c'], ['a', 'c']];
      let round = 0;
      for await (const statement of shop.statements(rounds(60, 12), 11))
        await expectSame(shop, statement, { ...onShards, small: choices[round++ % 4] ?? [] });
    },
  );

  it('joins 44 small tables in any order, wherever they meet', { tags: 'long', timeout: 600_000 }, async () => {
    const all = [...Array(44).keys()];
    const dice = new Dice(1);
    const shuffled = <Item>(items: Item[]): Item[] =>
      items
        .map((item) => ({ item, place: dice.below(1e6) }))
        .sort((x, y) => x.place - y.place)
        .map(({ item }) => item);
    const rows = all.map(() => shuffled([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]).map((b, at) => `(${at + 1}, ${b})`));
    // DuckDB estimates a table by its first file, so the shards are uneven.
    const shardOf = [0, 1, 0, 2, 0, 1, 0, 2, 1, 0];
    const table = (at: number, shard: number): string =>
      `CREATE TABLE t${at} AS FROM (VALUES ${rows[at]?.join()}) AS t(a${at}, b${at}) WHERE ${at % 2 === 1} OR [${shardOf.join()}][a${at}] = ${shard}`;
    await shop.write((shard) => all.map((at) => table(at, shard)).join(';'));
    const ways = [
      onShards,
      { without: ['all'] },
      { without: ['small'], alwaysExchanges: true },
      { ...onShards, small: all.slice(1).map((at) => `t${at}`) },
    ];
    for (let round = 0; round < 6; round += 1) {
      const links = shuffled(all).flatMap((at, place, order) => (place > 0 ? `a${at} = b${order[place - 1]}` : []));
      const from = shuffled(all).map((at) => `t${at}`);
      const text = `SELECT count(*) AS n FROM ${from.join()} WHERE a2 = 4 AND ${shuffled(links).join(' AND ')}`;
      for (const way of round === 1 ? ways : [onShards])
        expect(await shop.rows(text, { tables: 'chain', ...way })).toEqual([{ n: 1n }]);
    }
  });

  it('sends no column whose name occurs only after that of another table', async () => {
    const { plan } = await planOf(shop, 'SELECT sum(a.d), max(B.s) FROM a JOIN b ON a.n = b.k', { without: ['small'] });
    expect(plan.queries.map(({ sql }) => sql)).toEqual(['SELECT n, d FROM a AS a', 'SELECT k, s FROM b AS b']);
  });

  it('plans entries of WITH that each read the one before twice', async () => {
    const entries = Array.from(
      { length: 30 },
      (_, at) => `c${at + 1} AS (SELECT x.k FROM c${at} AS x SEMI JOIN c${at} AS y USING (k))`,
    );
    const { rows } = await planOf(shop, `WITH c0 AS (SELECT k FROM a), ${entries.join()} SELECT count(*) FROM c30`);
    expect(rows).toBe(4);
  });

  it('stops rewriting after a number of steps, and still answers', { timeout: 600_000 }, async () => {
    // Each level costs a step.
    const nested = `${'FROM ('.repeat(50)}SELECT median(n) FROM a${')'.repeat(50)}`;
    const text = Array.from({ length: 21 }, () => nested).join(' UNION ALL ');
    const rows = shop.ask({ text }, { explain: true, ...onShards });
    await rows.toArray();
    expect(String(rows.plan)).toContain('declined the rest: planning has taken 1000 steps');
  });

  it.each(['MAP {[1]: 2}', '[MAP {{a: 1}: 2}]', "MAP {'a'::BLOB: 2}"])('refuses %s by its column', async (map) => {
    await expect(shop.rows(`SELECT 1, ${map} AS pairs`)).rejects.toMatchObject({
      code: 'bad_options',
      message: expect.stringMatching(/"pairs" has a map .* map_entries/),
    });
  });
});

describe('A node with a DuckDB that the planner does not know', () => {
  const shop = new Shop(['n1'], jobs);
  beforeAll(() => shop.open('duckdb', [], { DUCKDB_VERSION: 'v2.1.0' }), 120_000);
  afterAll(() => shop.close());

  it('answers the plain way, and warns once', async () => {
    for (const table of ['a', 'b'])
      expect((await planOf(shop, `SELECT count(*) FROM ${table}`)).text).toContain(
        'declined all: the planner does not know DuckDB v2.1.0',
      );
    expect(warned.filter((text) => text.includes('has DuckDB v2.1.0'))).toHaveLength(1);
  });
});

describe('Shards with another build of DuckDB than the last stage', () => {
  const shop = new Shop(['n1'], jobs);
  // Only the last stage believes it: the shards ask DuckDB in SQL.
  beforeAll(() => shop.open('duckdb', [], { DUCKDB_VERSION: 'v2.0.99' }), 120_000);
  afterAll(() => shop.close());

  it('send rows in place of states', async () => {
    const { rows, text } = await planOf(shop, 'SELECT stddev(n) FROM a');
    expect(text).toMatch(/declined a first plan: .*A shard has DuckDB v2/);
    expect(rows).toBe(40);
  });
});

const databases = [
  { kind: 'postgres', lacks: lacksPostgres },
  { kind: 'sqlite', lacks: lacksSqlite },
];

describe.each(databases.filter(({ lacks }) => !lacks()))('A shard in $kind', ({ kind }) => {
  const shop = new Shop(['n1'], jobs);
  const names = ["'ada'", "'Ada'", "'Émile'", "'Zoe'", 'NULL', "'ada '"];
  const values = Array.from(
    { length: 60 },
    (_, id) => `(${id}, ${names[id % 6]}, ${id % 7 ? (id * 37) % 61 : 'NULL'}, ${id / 8})`,
  );
  beforeAll(async () => {
    await shop.open(kind);
    const table = 'CREATE TABLE people (id integer PRIMARY KEY, name text, score bigint, share double precision)';
    await shop.one.run(`${table}; INSERT INTO people VALUES ${values.join()}`);
    await shop.write(
      (at) => `${table}; INSERT INTO people VALUES ${values.filter((_, id) => shop.indexOf(id) === at).join()}`,
    );
  }, 120_000);
  afterAll(() => shop.close());

  it.each([
    'SELECT name, count(*), count(score), sum(score), avg(share), min(score), max(name) FROM people GROUP BY name',
    "SELECT count(1), min(name) FROM people WHERE name IN ('ada', 'Zoe') AND score BETWEEN 5 AND 50",
    "SELECT count(*), sum(score) FROM people WHERE name > 'Zoe' AND score IS NOT NULL",
    'SELECT count(*), sum(score), max(share) FROM people WHERE id < 0',
    'SELECT id, sum(score) FROM people GROUP BY id HAVING sum(score) > 50',
    'SELECT count(DISTINCT name), stddev(DISTINCT score) FROM people',
    'SELECT DISTINCT name FROM people',
    'SELECT id FROM people ORDER BY id DESC LIMIT 3',
    'SELECT * FROM people ORDER BY score DESC, id LIMIT 3 OFFSET 1',
    'SELECT score + 1 FROM people ORDER BY score NULLS FIRST, id LIMIT 12',
    "SELECT id, name FROM people WHERE name = 'ada' ORDER BY id LIMIT 2",
    'SELECT id FROM people ORDER BY name, id LIMIT 2',
    'SELECT s, count(*) FROM w GROUP BY s',
  ])('does itself what it can of %s', async (text) => {
    expect((await planOf(shop, text)).text).not.toMatch(/in the database|a first plan/);
  });

  it.each([
    ['SELECT id FROM people ORDER BY -id LIMIT 2', '-() is not known to agree'],
    ["SELECT id FROM people WHERE score > '9.0005' ORDER BY id LIMIT 2", 'it compares a number with a text'],
  ])('leaves %s to DuckDB', async (text, reason) => {
    expect((await planOf(shop, text)).text).toContain(reason);
  });

  it('gives the rows of one DuckDB for random statements with small tables', { timeout: 3_600_000 }, async () => {
    for await (const statement of shop.statements(rounds(15, 4), 12))
      await expectSame(shop, statement, { ...onShards, small: ['b', 'c'] });
  });

  it('leaves a filter to DuckDB if that has a default collation', async () => {
    const text = "SELECT count(*)::INTEGER AS n FROM people WHERE name = 'ada'";
    expect(await shop.rows(text, { tables: 'ignoringCase' })).toEqual([{ n: 20 }]);
  });

  it('reads no row beyond the first ones, sums beyond 64 bits, and refuses what does not fit', async () => {
    // The last row's price is refused wherever it is read.
    const [type, misfit] = kind === 'sqlite' ? ['double', "''"] : ['numeric', "'NaN'"];
    const rows = `INSERT INTO sales VALUES (1, 9e18, 1.5), (2, 9e18, 2.5), (3, 1, ${misfit})`;
    await shop.write((at) => `CREATE TABLE sales (id integer, cents bigint, price ${type}); ${at ? '' : rows}`);
    expect(await shop.rows('SELECT price::DOUBLE AS price FROM sales ORDER BY id LIMIT 1')).toEqual([{ price: 1.5 }]);
    expect(await shop.rows('SELECT sum(cents) AS cents FROM sales')).toEqual([{ cents: 18_000_000_000_000_000_001n }]);
    for (const text of ['SELECT sum(price) FROM sales', 'SELECT max(price) FROM sales'])
      await expect(shop.rows(text)).rejects.toThrow(/"price" of "sales" counts as/);
  });

  if (kind !== 'postgres') return;

  it('does so with enums, times, decimals, booleans and UUIDs', async () => {
    const rows = Array.from(
      { length: 12 },
      (_, id) =>
        `('${['sad', 'ok', 'glad'][id % 3]}', '2024-01-${10 + id} 23:30', '2024-02-${21 - id}', ${id}.25, ${id % 2 === 0}, '${(id + 4).toString(16).repeat(32)}')`,
    );
    const table = `CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad');
      CREATE TABLE shops (mood mood, made timestamp, day date, price numeric(9, 2), paid boolean, id uuid); INSERT INTO shops VALUES`;
    await shop.one.run(`${table} ${rows.join()}`);
    await shop.write((at) => `${table} ${rows.filter((_, id) => id % 4 === at).join()}`);
    for (const text of [
      "SELECT paid, sum(price), avg(price), max(day), min(made)::VARCHAR FROM shops WHERE mood IN ('ok', 'glad') GROUP BY paid",
      "SELECT mood, count(*) FROM shops WHERE paid AND made >= '2024-01-12' AND day < DATE '2024-02-18' GROUP BY mood",
      'SELECT price FROM shops WHERE price > 1.25 ORDER BY mood DESC, id LIMIT 2',
      'SELECT price FROM shops ORDER BY paid, id DESC LIMIT 2',
    ])
      expect((await planOf(shop, text)).text).not.toMatch(/in the database|a first plan/);
    for (const filter of ["mood::VARCHAR = 'none'", "made < TIMESTAMPTZ '2024-01-15 00:00+02'"])
      expect((await planOf(shop, `SELECT count(*) FROM shops WHERE ${filter}`)).text).not.toContain('in the database');
  });

  it.skipIf(lacksIcu())(
    'refuses to order groups against their collation, unless the caller chooses an order',
    async () => {
      const name = 'name COLLATE "en-US-x-icu"';
      const refusal = /cannot be ordered or compared by the column "name"/;
      for (const selection of [{ orderBy: [0] }, { limit: 2 }, { where: [[0, '>', 'b']] }] as const) {
        await expect(shop.cluster.reduce('names', name, selection)).rejects.toThrow(refusal);
        await expect(shop.cluster.groups('names', name, selection).toArray()).rejects.toThrow(refusal);
      }
      expect(await shop.cluster.reduce('names', name, { orderBy: ['n'], limit: 2 })).toHaveLength(2);
      expect(await shop.cluster.reduce('names', name, { where: [[0, '=', 'ada']] })).toHaveLength(1);
      const last = async (column: string, order: object) =>
        shop.cluster.reduce('names', column, {
          orderBy: [{ field: 0, direction: 'desc', nulls: 'last', ...order }],
          limit: 1,
        });
      expect(await last(name, { compare: 'locale' })).toMatchObject([{ key: ['Zoe'] }]);
      expect(await last('name COLLATE "C"', {})).toMatchObject([{ key: ['Émile'] }]);
    },
  );
});
