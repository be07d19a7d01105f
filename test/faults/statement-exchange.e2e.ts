// Nodes exchange rows by key where one node would have to take them all.
import { spawn } from 'node:child_process';
import { dirname } from 'node:path';
import { rounds } from '@muster/rexi/testing';
import { type HeldPort, holdPort } from '@muster/rigs/held-port';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { expectSame, jobs, type Options, Shop } from '../harness/shop.ts';
import { until } from '../harness/wait.ts';

type Plan = Parameters<Exclude<Options['explain'], true | undefined>>[0];

/** However few the rows are. A small table would otherwise be sent to the shards. */
const always = { without: ['small'], alwaysExchanges: true };
const onPair = { tables: 'pair', without: ['small'] };

async function planOf(shop: Shop, text: string, options: object): Promise<Plan> {
  let found: Plan | undefined;
  await expectSame(shop, { text }, { ...options, explain: (plan) => (found = plan) });
  return found as Plan;
}

/** Each shard gets every fourth row of the query, whose first column `i` numbers them. */
async function fill(shop: Shop, tables: Record<string, string>): Promise<void> {
  const script = (filter: string): string =>
    Object.entries(tables)
      .map(([name, rows]) => `CREATE OR REPLACE TABLE ${name} AS FROM (${rows}) WHERE ${filter}`)
      .join(';');
  await shop.one.run(script('true'));
  await shop.write((at) => script(`i % 4 = ${at}`));
}

/** About 2.4 MB each, since hashes cannot be compressed. */
const large = {
  x: 'SELECT i, hash(i % 100_000) AS id, CASE WHEN i % 9 = 0 THEN hash(i) ELSE 7 END AS tenant, hash(-i) AS n FROM range(150_000) AS r(i)',
  y: 'SELECT i, hash(i // 2) AS id, hash(i, 1) AS n FROM range(150_000) AS r(i)',
};
const join = 'SELECT count(*), sum(xor(x.n, y.n)) FROM x JOIN y USING (id)';

const keptFiles = (shop: Shop): string[] => shop.leftovers().filter((path) => /\bkept\b/.test(path));

describe('An exchange among three nodes', () => {
  const shop = new Shop(['n1', 'n2', 'n3']);
  beforeAll(() => shop.open('duckdb'), 120_000);
  afterAll(() => shop.close());

  it('gives the rows of one DuckDB for random statements', { tags: 'long', timeout: 3_600_000 }, async () => {
    let exchanges = 0;
    const explain = (plan: Plan): void => {
      exchanges += plan.exchanges?.length ?? 0;
      // A failed exchange would hide behind the plan that replaces it.
      expect(plan.notExchanged ?? 'no step', String(plan)).toMatch(/^no step/);
    };
    for await (const statement of shop.statements(rounds(40, 10), 6))
      await expectSame(shop, statement, { ...always, explain });
    expect(exchanges).toBeGreaterThan(0);
  });

  it.each([
    ['n', 'SELECT count(*), sum(a.d) FROM a JOIN b ON a.n = b.n'],
    ['n', 'SELECT a.k, b.k FROM a FULL JOIN b USING (n)'],
    ['n', 'SELECT count(*) FROM a WHERE NOT EXISTS (FROM b WHERE b.n = a.n AND b.d > 0)'],
    ['n,s', 'SELECT n, s, median(d) FROM a GROUP BY n, s'],
    ['s', 'SELECT max(total) FROM (SELECT s, sum(n) AS total FROM a GROUP BY s)'],
    ['n,s', 'SELECT count(*) FROM (SELECT DISTINCT n, s FROM a)'],
    ['s,n', 'SELECT s, count(DISTINCT n) FROM a GROUP BY s'],
    ['s', 'SELECT s, d, rank() OVER (PARTITION BY s ORDER BY d) AS place FROM a QUALIFY place < 3'],
    ['s', 'SELECT n, s, sum(count(*)) OVER (PARTITION BY s) FROM a GROUP BY n, s'],
    ['lower(s)', 'SELECT lower(s) AS word, median(d) FROM a GROUP BY word ORDER BY word'],
    ['s,(n % 3)', 'WITH t AS (SELECT n, s, d FROM a WHERE k > 1) SELECT median(d) FROM t GROUP BY n % 3, s'],
    ['r', 'SELECT r, median(d) FROM (SELECT n % 3 AS r, d FROM a) GROUP BY r'],
    ['upper(s)', 'SELECT a.k, b.k FROM a LEFT JOIN b ON upper(a.s) = upper(b.s)'],
    ['n,(n + 1)', 'SELECT count(*) FROM a WHERE n + 1 IN (SELECT n FROM b)'],
    ['CAST(n AS VARCHAR)', 'SELECT n, rank() OVER (PARTITION BY n::VARCHAR ORDER BY d) FROM a'],
  ])('divides the rows by %s for %s', async (columns, text) => {
    expect((await planOf(shop, text, always)).exchanges?.[0]?.columns.join()).toBe(columns);
  });

  it('divides the rows by an expression with a bound value', async () => {
    let plan: Plan | undefined;
    const asked = { text: 'SELECT n % $1 AS r, median(d) FROM a WHERE d <> $2 GROUP BY r', values: [3, 7] };
    await expectSame(shop, asked, { ...always, explain: (found) => (plan = found) });
    expect(plan?.exchanges).toHaveLength(1);
  });

  it('joins by one column, and then groups by another', async () => {
    const text =
      'SELECT a.s, median(a.d + b.d) AS d FROM a FULL JOIN b USING (n) GROUP BY a.s, b.k HAVING count(*) > 1 ORDER BY d';
    expect((await planOf(shop, text, always)).exchanges?.map(({ columns }) => columns.join())).toEqual(['n', 's,k']);
  });

  it.each([
    'SELECT k, n NOT IN (SELECT n FROM b) FROM a',
    'SELECT count(*) FROM a WHERE n NOT IN (SELECT n FROM b)',
    'SELECT b.n, count(*) FROM a LEFT JOIN (FROM b WHERE n > 4) AS b ON a.n = b.n GROUP BY b.n',
    'SELECT n, count(*) FROM a GROUP BY ROLLUP (n)',
    'SELECT coalesce(b.n, 0), median(a.d) FROM a LEFT JOIN (FROM b WHERE n > 4) AS b ON a.n = coalesce(b.n, 0) GROUP BY 1',
    'SELECT coalesce(b.n, 0), median(a.d) FROM a LEFT JOIN b ON a.n + 3 = coalesce(b.n, 0) GROUP BY 1',
    'WITH t AS (FROM a) SELECT count(*) FROM t AS p JOIN t AS q ON p.n = q.k',
  ])('leaves to the last stage what no bucket can know: %s', async (text) => {
    await expectSame(shop, { text }, always);
  });

  describe('with keys that are equal but not the same', () => {
    const alike = (left: string, right: string, list: string): string[] =>
      [left, right].map((type) => `[${list}][i // 4 + 1]::${type}`);
    const hashed = {
      decimals: alike('INTEGER', 'DECIMAL(9, 2)', '1, 2, 3, 0, NULL'),
      floats: alike('BIGINT', 'FLOAT', '16777217, 16777219, 33554433, 5'),
      doubles: alike('DECIMAL(18, 3)', 'DOUBLE', '0.1, 1.1, 123456789012345.678'),
      rounded: alike('DECIMAL(18, 3)', 'FLOAT', '0.1, 1.1, 1234567.891'),
      huge: alike('HUGEINT', 'UBIGINT', '18446744073709551615, 1, 2'),
      days: alike('DATE', 'TIMESTAMP', "'2024-01-01', '2024-01-02', '1999-12-31'"),
      enums: alike("ENUM('b', 'a', 'c')", 'VARCHAR', "'a', 'b', 'c'"),
      zeros: alike('DOUBLE', 'DOUBLE', "'0.0', '-0.0', 'nan', '-nan', NULL"),
      intervals: alike('INTERVAL', 'INTERVAL', "'1 month', '30 days', '720 hours', '1 day', '24 hours'"),
      cases: ["['a', 'A', 'b'][i % 3 + 1] COLLATE nocase", "['A', 'B'][i % 2 + 1]"],
      labels: ["['A', 'B'][i % 2 + 1]::ENUM('B', 'A')", "['a', 'A', 'b'][i % 3 + 1] COLLATE nocase"],
    };
    const others = {
      zones: alike('DATE', 'TIMESTAMPTZ', "'2024-01-01', '2024-01-02', '1999-12-31'"),
      digits: ['i % 3', "'0' || i % 3"],
      variants: ['(i % 3)::VARIANT', '(i % 3)::DOUBLE::VARIANT'],
    };
    const rowsOf = (side: number): string =>
      `SELECT i, ${Object.entries({ ...hashed, ...others })
        .map(([name, sides]) => `${sides[side]} AS ${name}`)
        .join()} FROM range(20) AS r(i)`;
    const textsFor = (name: string): string[] => [
      `SELECT x.i, y.i FROM x JOIN y ON x.${name} = y.${name}`,
      `SELECT median(i) FROM x GROUP BY ${name}`,
    ];
    beforeAll(() => fill(shop, { x: rowsOf(0), y: rowsOf(1) }), 120_000);

    it.each(Object.keys(hashed))('lets them meet: %s', async (name) => {
      for (const text of textsFor(name))
        expect((await planOf(shop, text, { ...always, ...onPair })).exchanges).not.toEqual([]);
    });

    it.each(Object.keys(others))('answers too where a hash would tell them apart: %s', async (name) => {
      for (const text of textsFor(name)) await expectSame(shop, { text }, { ...always, ...onPair });
    });
  });

  describe('with keys that have a collation', () => {
    const collations = ['NOCASE', 'noaccent', 'nfc', 'nocase.noaccent', 'noaccent.nocase', 'de', 'tr.nocase'];
    // Both spellings of é, letters whose other case has an accent or is longer, and a hyphen that languages ignore.
    const letters = `['e', 'E', 'é', 'É', 'e\u0301', 'i', 'I', 'İ', 'ß', 'ẞ', '\u00ad', '']`;
    const rowsOf = (salt: number): string => {
      const [first, second] = [0, 1].map((at) => `${letters}[(hash(i, ${salt + at}) % 12)::INTEGER + 1]`);
      const columns = collations.map((name) => `plain COLLATE ${name} AS "${name}"`);
      return `SELECT i, ${first} || ${second} AS plain, ${columns.join()} FROM range(200) AS r(i)`;
    };
    const exchangesOf = async (text: string) => (await planOf(shop, text, { ...always, ...onPair })).exchanges;
    beforeAll(() => fill(shop, { x: rowsOf(0), y: rowsOf(2) }), 120_000);

    it.each(collations)('lets them meet: %s', async (name) => {
      for (const text of [
        `SELECT count(*), sum(x.i * y.i) FROM x JOIN y ON x.plain = y."${name}"`,
        `SELECT median(i) FROM x GROUP BY "${name}"`,
      ])
        expect(await exchangesOf(text)).not.toEqual([]);
    });

    it.each([
      'SELECT count(DISTINCT nocase) FROM x',
      'SELECT i, rank() OVER (PARTITION BY noaccent ORDER BY i) FROM x',
      'SELECT count(*) FROM x WHERE plain IN (SELECT nocase FROM y WHERE i < 9)',
      'SELECT count(*) FROM x JOIN y USING (i) GROUP BY x.nocase || y.plain',
      'SELECT lower(min(x.nocase)), lower(max(y.nocase)) FROM x JOIN y USING (i) WHERE length(x.nocase) = 2',
    ])('keeps the collation of what the buckets send: %s', async (text) => {
      expect(await exchangesOf(text)).not.toEqual([]);
    });

    it.each([
      'SELECT count(*) FROM x JOIN y ON x.nocase = y.plain JOIN x AS z ON y.plain = z.noaccent',
      'SELECT count(DISTINCT own) FROM (SELECT [x.nocase] AS own FROM x JOIN y USING (i))',
      'SELECT lower(arg_max(y.nocase, y.nocase)) FROM x JOIN y USING (i) WHERE x.i < 50',
    ])('answers too where two collations meet, or one lies inside a value: %s', async (text) => {
      await expectSame(shop, { text }, { ...always, ...onPair });
    });
  });

  describe('with more rows than maxBytes', () => {
    const bounded = { ...onPair, maxBytes: 3e6 };
    beforeAll(() => fill(shop, large), 120_000);

    it('answers, gives no node more than that, and leaves no part', async () => {
      const { exchanges = [] } = await planOf(shop, join, bounded);
      expect(exchanges[0]?.received).toHaveLength(3);
      for (const { bytes } of exchanges[0]?.received ?? []) expect(bytes).toBeLessThanOrEqual(3e6);
      await until('the parts are gone', () => shop.leftovers().length === 0);
      await expect(shop.rows(join, { ...bounded, without: ['small', 'exchange'] })).rejects.toMatchObject({
        detail: 'maxBytes',
      });
    });

    it('makes no exchange for rows that one node takes with ease', async () => {
      expect((await planOf(shop, join, onPair)).exchanges).toEqual([]);
    });

    it('keeps the order of the rows within a group', async () => {
      const text = 'SELECT sum(hash(own)) AS sum FROM (SELECT list(n) AS own FROM x GROUP BY tenant)';
      const rows = shop.ask({ text }, { ...always, ...onPair, explain: true });
      expect(await rows.toArray()).toEqual(await shop.rows(text, onPair));
      expect(rows.plan?.exchanges).toHaveLength(1);
    });

    it.each([
      ['one of its columns has few values', 'x JOIN x AS z ON x.tenant = z.tenant AND x.n = z.n'],
      [
        'most keys are null',
        '(SELECT nullif(tenant, 7) AS id, n FROM x) AS x LEFT JOIN (SELECT nullif(tenant, 7) AS id, n FROM x) AS z USING (id)',
      ],
    ])('shares a join evenly although %s', async (_, from) => {
      const { exchanges } = await planOf(shop, `SELECT count(*), sum(x.n), sum(z.n) FROM ${from}`, {
        ...always,
        ...onPair,
      });
      const shares = exchanges?.[0]?.received.map(({ bytes }) => bytes) ?? [];
      expect(shares).toHaveLength(3);
      expect(Math.max(...shares)).toBeLessThan(1.5 * Math.min(...shares));
    });

    it('refuses a key that is too frequent, with its column', async () => {
      await expect(
        shop.rows('SELECT median(n) FROM x GROUP BY tenant LIMIT 1', { ...onPair, maxBytes: 1e6 }),
      ).rejects.toThrow(/too many rows have the same value of "tenant"/);
    });

    it('explains a statement that it refuses', async () => {
      const text = 'SELECT count(*), sum(xor(x.n, y.n)) FROM x JOIN y ON x.id < y.id';
      const rows = shop.ask({ text }, { ...bounded, explain: true });
      await expect(rows.toArray()).rejects.toMatchObject({ detail: 'maxBytes' });
      expect(String(rows.plan)).toMatch(/not exchanged: no join.*declined partial aggregates: it joins sharded/s);
    });

    it('sends the rows through the service if the nodes have no room for parts', async () => {
      await expectSame(shop, { text: join }, { ...always, tables: 'withoutRoom' });
      await expect(shop.rows(join, { ...bounded, tables: 'withoutRoom' })).rejects.toMatchObject({
        detail: 'maxBytes',
      });
    });

    const endless =
      'SELECT count(*) FROM (SELECT max(x.n) AS m FROM x JOIN y USING (id)), range(1e12::BIGINT) AS r(i) WHERE hash(i) > m';

    it('leaves no part when it is cancelled', async () => {
      const stop = new AbortController();
      const rows = shop.rows(endless, { ...bounded, signal: stop.signal });
      await until('parts are kept', () => keptFiles(shop).length > 0);
      stop.abort();
      await expect(rows).rejects.toMatchObject({ code: 'cancelled' });
      await until('the parts are gone', () => shop.leftovers().length === 0);
    });

    it('leaves no part when its service is killed', async () => {
      const options = shop.lab.options(
        shop.nodes.map(({ address }) => address),
        { shards: shop.map },
      );
      const program = `import { connect } from 'muster'; import { query, sql } from 'muster/sql';
        await query(await connect(${JSON.stringify(options)}), sql.raw('${endless}'), { tables: 'pair', maxBytes: 3e6 }).toArray();`;
      const service = spawn(process.execPath, ['--input-type=module'], { cwd: dirname(jobs), env: shop.lab.env });
      service.stdin.end(program);
      await until('parts are kept', () => keptFiles(shop).length > 0).finally(() => service.kill('SIGKILL'));
      await until('the parts are gone', () => shop.leftovers().length === 0);
    });

    it(
      'answers if a node with parts is killed, and so do random statements',
      { tags: 'long', timeout: 3_600_000 },
      async () => {
        const others = (async () => {
          for await (const statement of shop.statements(rounds(20, 5), 7)) await expectSame(shop, statement, always);
        })();
        let isKilled = false;
        const onProgress = ({ done, total }: { done: number; total: number }): void => {
          if (done === total && !isKilled) shop.nodes[0]?.signal('SIGKILL');
          isKilled ||= done === total;
        };
        await Promise.all([others, expectSame(shop, { text: join }, { ...onPair, maxBytes: 4e6, onProgress })]);
      },
    );
  });
});

describe('A statement on nodes that cannot reach each other', () => {
  const shop = new Shop(['n1', 'n2']);
  let closed: HeldPort;
  beforeAll(async () => {
    closed = await holdPort();
    await shop.open('duckdb', ['--advertise', `127.0.0.1:${closed.port}`]);
  }, 120_000);
  afterAll(async () => {
    closed[Symbol.dispose]();
    await shop.close();
  });

  it('gets its rows through the service', { tags: 'long' }, async () => {
    await fill(shop, large);
    await expectSame(shop, { text: join }, onPair);
    await expect(shop.rows(join, { ...onPair, maxBytes: 3.5e6 })).rejects.toThrow(/would gather more/);
  });
});
