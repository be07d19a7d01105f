// PostgreSQL and SQLite get all of a statement that they compute exactly as DuckDB does, and nothing else.
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { LongRun, rounds } from '@muster/rexi/testing';
import { lacksPostgres } from '@muster/rigs/postgres';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RandomFilters, samplesFor } from '../harness/random-filters.ts';
import { Dice } from '../harness/random-statements.ts';
import { type Asked, expectSame, Shop } from '../harness/shop.ts';
import { lacksSqlite } from '../harness/sqlite.ts';

const jobs = fileURLToPath(new URL('../fixtures/push-jobs.mjs', import.meta.url));

const databases = [
  { kind: 'postgres', lacks: lacksPostgres },
  { kind: 'sqlite', lacks: lacksSqlite },
];

describe.each(databases.filter(({ lacks }) => !lacks()))('A statement over shards in $kind', ({ kind }) => {
  const shop = new Shop(['n1'], jobs);
  const samples = samplesFor(kind);
  const random = new RandomFilters(new Dice(LongRun.seed()), samples);

  /** Compares the answer with that of one DuckDB, and returns the plan as text. */
  async function expectSameWithPlan(
    asked: string | Asked,
    options: Parameters<typeof expectSame>[2] = {},
  ): Promise<string> {
    let plan = '';
    const statement = typeof asked === 'string' ? { text: asked, isOrdered: asked.includes('ORDER BY') } : asked;
    await expectSame(shop, statement, { without: [], ...options, explain: (found) => (plan = String(found)) });
    return plan;
  }

  /** The first value of each row decides its shard. */
  async function create(table: string, columns: string, rows: readonly (readonly unknown[])[]): Promise<void> {
    const script = (some: typeof rows): string =>
      `CREATE TABLE ${table} (${columns}); ${some.map((row) => `INSERT INTO ${table} VALUES (${row.join()})`).join(';')}`;
    await shop.one.run(script(rows));
    await shop.write((at) => script(rows.filter(([key]) => table === 'regions' || shop.indexOf(key as number) === at)));
  }

  const rowsOf = (length: number, row: (at: number) => unknown[]): unknown[][] =>
    Array.from({ length }, (_, at) => row(at));

  beforeAll(async () => {
    await shop.open(kind);
    const mood = "CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad')";
    const rows = rowsOf(80, (id) => [id, ...samples.map(({ values }) => random.pick([...values, 'NULL']))]);
    const odd = (side: 0 | 1, some: unknown[][]): string =>
      `CREATE TABLE odd (id integer, ${samples.map(({ name, types }) => `${name} ${types[side] ?? types[0]}`).join()});
      INSERT INTO odd VALUES ${some.map((row) => `(${row.join()})`).join()}`;
    // SQLite's integers have 64 bits, and its times count in UTC if they have an offset.
    const inDuckDB =
      kind === 'sqlite'
        ? odd(1, rows)
            .replace('small integer', 'small bigint')
            .replaceAll(/'[^']+[+-]\d\d:00'/g, "timezone('UTC', TIMESTAMPTZ $&)")
        : odd(1, rows);
    await shop.one.run(`${mood}; ${inDuckDB}`);
    const before = kind === 'postgres' ? `CREATE EXTENSION IF NOT EXISTS citext; ${mood};` : '';
    await shop.write(
      (at) =>
        before +
        odd(
          0,
          rows.filter((_, id) => id % 4 === at),
        ),
    );

    const created = (id: number): string => `'${new Date(Date.UTC(2024, 2, 20) + id * 7 * 3_600_000).toISOString()}'`;
    await create(
      'regions',
      'id integer, name text',
      rowsOf(3, (id) => [id, `'region ${id}'`]),
    );
    await create(
      'customers',
      'id integer, email text, region integer',
      rowsOf(20, (id) => [id, `'User${id}@example.org'`, id % 3]),
    );
    await create(
      'orders',
      `id integer, customer integer, status text, cents integer, created timestamp, paid ${kind === 'postgres' ? 'timestamptz' : 'timestamp'}`,
      rowsOf(100, (id) => [
        id,
        id % 21,
        ["'open'", "'Paid'", 'NULL'][id % 3],
        (id * 37) % 101,
        created(id),
        created(id + 1),
      ]),
    );
    await create(
      'items',
      'order_id integer, count integer, price double precision',
      rowsOf(150, (at) => [at % 90, at % 4, at / 4]),
    );
    mkdirSync(shop.folder);
    await shop.one.run(
      `CREATE TABLE chosen AS SELECT i AS id, i % 10 AS mark FROM range(30) AS t(i); COPY chosen TO '${shop.folder}/chosen.csv'`,
    );
  }, 120_000);
  afterAll(() => shop.close());

  it.each([
    "SELECT count(*) FROM orders WHERE status = 'open' OR cents IN (1, 2, 3) OR status IS NULL",
    "SELECT count(*) FROM orders WHERE status LIKE 'p%' OR NOT (cents BETWEEN 5 AND 90 OR status <> 'Paid')",
    "SELECT count(*) FROM customers WHERE lower(email) = 'user3@example.org' OR email ILIKE '%R1_@%'",
    'SELECT count(*) FROM orders WHERE created < now() - INTERVAL 7 DAY AND paid < current_date',
    "SELECT count(*) FROM orders WHERE created::DATE = DATE '2024-04-01' + 1 OR month(paid) = 3",
    "SELECT date_trunc('month', created)::VARCHAR, sum(cents), max(paid) = min(paid) FROM orders GROUP BY 1",
    "SELECT strftime(paid, '%Y-%m-%d'), dayname(created), hour(created), count(*) FROM orders GROUP BY ALL",
    "SELECT upper(status), CASE WHEN cents > 50 THEN 'dear' END, count(*) FILTER (id > 9) FROM orders GROUP BY ALL",
    "SELECT sum(CASE WHEN status = 'open' THEN cents ELSE 0 END), avg(cents * 2 + 1) FROM orders",
    'SELECT status, sum(count * price) FROM orders JOIN items ON id = order_id WHERE cents > 9 GROUP BY status',
    'SELECT count(*), count(order_id) FROM orders LEFT JOIN items ON id = order_id AND count > 2',
    'SELECT name, count(*) FROM customers AS c, regions AS r WHERE c.region = r.id GROUP BY name',
    'SELECT count(*) FROM orders WHERE id IN (SELECT order_id FROM items WHERE count = 3)',
    'SELECT id, price + 1 FROM items RIGHT JOIN orders ON id = order_id ORDER BY price NULLS FIRST, id LIMIT 12',
    "SELECT count(*) FROM orders WHERE id IN ('11', '12') OR cents > '90' OR cents < '-1'",
    'SELECT count(*) FROM orders AS x JOIN orders AS y USING (id) WHERE x.cents < y.customer',
  ])('leaves to the database all of %s', async (text) => {
    expect(await expectSameWithPlan(text)).not.toMatch(/in the database|a first plan|declined all/);
  });

  it('binds the values of a statement, and the items of its arrays', async () => {
    const text = 'SELECT count(*)::INTEGER AS n FROM orders WHERE id = ANY($1) AND status IN $2 AND created > $3';
    const values = [[0, 1, 3, 6, 9], ['open', "'; --"], new Date('2024-03-21')];
    const rows = shop.ask({ text, values }, { explain: true });
    expect(await rows.toArray()).toEqual([{ n: 2 }]);
    expect(String(rows.plan)).not.toContain('in the database');
  });

  it.each([
    ["SELECT id FROM orders WHERE cents > 5 AND md5(status) < 'b'", /on orders, md5\(\) is not known to agree/],
    ['SELECT sum(cents / 2) FROM orders', /\/\(\) is not known to agree/],
    ['SELECT epoch(created), count(*) FROM orders GROUP BY 1', /groups by a function of "created"/],
    [
      "SELECT count(*) FROM odd WHERE upper(name) = 'ÉMILE'",
      /some rows have values that the database may read in another way/,
    ],
  ])('says what has stayed behind of %s', async (text, reason) => {
    const rows = shop.ask({ text }, { explain: true });
    await rows.toArray();
    expect(rows.plan?.declined?.map((each) => each.reason).join()).toMatch(reason);
    await expectSameWithPlan(text);
  });

  describe('with a row that fails each statement that reads it', () => {
    const [type, misfit] = kind === 'sqlite' ? ['double', "''"] : ['numeric', "'NaN'"];
    beforeAll(async () => {
      await shop.one.run('ALTER TABLE orders ADD trap double');
      await shop.write(() => `ALTER TABLE orders ADD trap ${type}; UPDATE orders SET trap = ${misfit} WHERE id = 41`);
    });
    const trapped = 'SELECT median(cents), count(trap + 1) FROM orders';

    it
      .runIf(kind === 'sqlite')
      .each([
        'SELECT count(*) FROM items JOIN orders ON id = order_id AND trap > 50',
        'SELECT count(*) FROM items WHERE order_id IN (SELECT id FROM orders WHERE trap > 50)',
        'SELECT id FROM orders WHERE trap > 50 ORDER BY id LIMIT 3',
      ])('refuses %s, whose filter would pass it', async (text) => {
      await expect(shop.rows(text)).rejects.toThrow(/"trap" of "orders" counts as/);
    });

    it('reads that row without a filter', async () => {
      await expect(shop.rows(trapped)).rejects.toThrow(/"trap" of "orders" counts as/);
    });

    it.each([
      "WHERE (status LIKE 'o%' AND md5(status) > '') OR id < 9",
      'JOIN customers AS c ON c.id = customer WHERE c.id < 5',
      'JOIN items ON id = order_id WHERE count = 0',
      "JOIN customers AS c ON c.id = customer WHERE email LIKE 'User1%'",
      "JOIN customers AS c ON c.id = customer WHERE email = 'nobody'",
      'JOIN (FROM customers WHERE region = 1) AS c ON c.id = customer',
      'WHERE customer IN (SELECT id FROM customers WHERE region = 1)',
      'JOIN chosen ON chosen.id = customer WHERE mark = 3',
    ])('does not fetch it for %s', async (rest) => {
      for (const small of [[], ['customers', 'chosen']]) await expectSameWithPlan(`${trapped} ${rest}`, { small });
    });
  });

  it('joins all rows if a side leaves more keys than a list holds', async () => {
    const many = 'SELECT (19 - i) * 100 + id AS key FROM range(20) AS t(i), orders WHERE cents >= 0';
    await expectSameWithPlan(`SELECT count(*) FROM items JOIN (${many}) ON key = order_id`);
    await expectSameWithPlan(`SELECT count(*) FROM items JOIN (${many.replace('(19 - i)', 'i')}) ON key = order_id`);
  });

  const inZone = async (zone: string, work: () => Promise<unknown>): Promise<void> => {
    await shop.one.run(`SET TimeZone = '${zone}'`);
    await work().finally(() => shop.one.run("SET TimeZone = 'UTC'"));
  };

  it.runIf(kind === 'postgres')('groups by the days of a zone, unless DuckDB begins them at another time', () =>
    inZone('Europe/Berlin', async () => {
      const text = "SELECT paid::DATE, count(*) FROM orders WHERE created < TIMESTAMPTZ '2024-04-09 12:00Z' GROUP BY 1";
      expect(await expectSameWithPlan(text, { tables: 'inBerlin' })).not.toMatch(/in the database|a first plan/);
      const night = "INSERT INTO orders (id, paid) VALUES (100, '2024-03-20 22:30Z'), (100, '2024-03-20 23:30Z')";
      await shop.one.run(night);
      await shop.write((at) => (at === shop.indexOf(100) ? night : 'SELECT 1'));
      expect(
        await expectSameWithPlan('SELECT paid::DATE, count(*) FROM orders GROUP BY 1', { tables: 'atOdds' }),
      ).toContain('PostgreSQL begins a day at another time');
    }),
  );

  it.each([
    ['UTC', 'tables'],
    ['Europe/Berlin', 'inBerlin'],
  ])(
    'gives the answers of DuckDB for random conditions on awkward values in %s',
    { timeout: 3_600_000 },
    (zone, tables) =>
      inZone(zone, async () => {
        for (let left = rounds(12, 4); left > 0;) {
          const where = `FROM odd WHERE ${random.condition()}`;
          const value = random.value();
          const text = random.pick([
            `SELECT id ${where}`,
            `SELECT count(*), sum(id) ${where}`,
            `SELECT count(*), sum(id) ${where}`,
            `SELECT id ${where} ORDER BY ${value} ${random.pick(['', 'DESC', 'NULLS FIRST'])}, id LIMIT 3`,
            `SELECT count(*) FILTER (${random.condition(0)}), sum(id) FROM odd GROUP BY ${value}`,
            `SELECT ${random.pick(['min', 'max', 'count', 'sum'])}(${value})::VARCHAR ${where}`,
          ]);
          // DuckDB refuses some, and so does Muster where the database has its own rules for a column.
          if (!(await shop.one.run(text).catch(() => undefined))) continue;
          const refusal = await shop.rows(text, { tables, without: ['all'] }).then(() => '', String);
          if (/as its database would/.test(refusal)) continue;
          await expectSameWithPlan(text, { tables });
          left -= 1;
        }
      }),
  );
});
