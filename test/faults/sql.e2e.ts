/* oxlint-disable vitest/no-conditional-tests -- CI refuses skipped tests, and some concern only one database */
// One suite for all adapters. Three shards must answer as the shard `whole` does, which has all rows and runs plain SQL.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Cluster } from 'muster';
import { rebalance } from '@muster/coordinator';
import { rounds } from '@muster/rexi/testing';
import { lacksIcu, lacksPostgres, sql, startPostgres } from '@muster/rigs/postgres';
import type { TestServer } from '@muster/rigs/servers';
import fc from 'fast-check';
import { duckdb, postgres, sqlite } from 'muster/sql';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { lacksSqlite } from '../harness/sqlite.ts';
import { until } from '../harness/wait.ts';

type Row = Record<string, unknown>;
type Field = { field: string; direction?: 'asc' | 'desc'; nulls?: 'first' | 'last'; compare?: 'number' };

const jobs = fileURLToPath(new URL('../fixtures/sql-jobs.mjs', import.meta.url));
const over = [0, 1, 2];
const shards = [...over, 'whole'].map((id) => ({ id, nodes: ['a'] }));
const movers = { export: 'exportShard', import: 'importShard', check: 'checkShard', drop: 'dropShard' };
const firstId = 2n ** 62n;

/** The type of each column, and its values as they must arrive. */
const columns: Record<string, [string, ...unknown[]]> = {
  big: ['bigint', 2n ** 53n + 1n, 2n ** 53n, -5n, 99n, 100n],
  price: ['decimal(12, 2)', '97.50', '225.00', '-0.25', '1000.00'],
  ratio: ['float8', 0.1 + 0.2, 0.3, -1e300, 2],
  name: ['text', '😀', 'ｚ', '', 'a', 'B', 'a ', 'é', '10', '9', "'"],
  made: [
    'timestamptz',
    '2024-01-31T12:00:00.000001Z',
    '2024-01-31T12:00:00.000000Z',
    '1969-12-31T23:59:59.500000Z',
    'infinity',
    '-infinity',
  ],
  due: ['date', '2024-02-29', '0987-01-01', 'infinity', '-infinity'],
  tag: ['uuid', 'ffffffff-0000-4000-8000-000000000000', '0fffffff-0000-4000-8000-000000000000'],
  paid: ['boolean', true, false],
  data: ['bytea', Buffer.of(255, 0), Buffer.of(0), Buffer.of(0, 1)],
};
const names = Object.keys(columns);
const anyRow = fc.tuple(...Object.values(columns).map(([, ...values]) => fc.constantFrom(null, ...values)));
const numbers = (to: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${to})`;

const dialects = {
  sqlite: {
    db: sqlite(),
    caseless: 'NOCASE',
    counted: 'CREATE TABLE notes (id INTEGER PRIMARY KEY AUTOINCREMENT, word text)',
    failsLate: `${numbers(999)} SELECT abs(-9223372036854775807 - i / 999) AS x FROM n`,
  },
  postgres: {
    db: postgres({ url: undefined }),
    caseless: 'caseless',
    counted: `CREATE COLLATION caseless ${lacksIcu() ? 'FROM "C"' : "(provider = icu, locale = 'und-u-ks-level2', deterministic = false)"};
      CREATE TABLE notes (id bigserial PRIMARY KEY, word text)`,
    failsLate: `${numbers(999)} SELECT 1 / (999 - i) AS x FROM n`,
  },
  duckdb: {
    db: duckdb(),
    caseless: 'NOCASE',
    counted: "CREATE SEQUENCE ids; CREATE TABLE notes (id bigint PRIMARY KEY DEFAULT nextval('ids'), word text)",
    failsLate:
      "SELECT CASE WHEN i < 20000 THEN repeat('x', 999) || i ELSE error('overflow') END AS x FROM range(20001) n(i)",
  },
};

// DuckDB costs as much as the others together, so it waits for the long tier. The example of the guide runs on it.
const chosen = Object.entries(dialects).filter(([kind]) => kind !== 'duckdb' || rounds(1, 0) > 0);

for (const [kind, { db, caseless, counted, failsLate }] of chosen)
  describe.skipIf((kind === 'postgres' && lacksPostgres()) || (kind === 'sqlite' && lacksSqlite()))(
    `Shards in ${kind}`,
    () => {
      let lab: Lab, cluster: Cluster, server: TestServer | undefined;
      let nextId = firstId;

      const write = (shard: number | string, text: string, values: unknown[] = []) =>
        cluster.call('write', { text, values }, { shard });
      const plain = (text: string, shard: number | string = 'whole') =>
        cluster.scatter('plain', { text }, { over: [shard] }).toArray() as Promise<Row[]>;
      const grouped = (text: string) =>
        cluster.reduce('grouped', { text }, { over } as never) as unknown as Promise<{ key: unknown[]; value: Row }[]>;
      function merged(text: string, fields: (Field | string)[], options: object = {}) {
        const order = db.order(...fields);
        return cluster.merge('sorted', { text, order }, { ...order, over, ...options } as never);
      }

      async function insert(shard: number, rows: unknown[][]): Promise<void> {
        const values = rows.flatMap((row) => [nextId++, ...row]);
        const text = `INSERT INTO items VALUES ${rows.map(() => `(?${', ?'.repeat(names.length)})`).join()}`;
        for (const each of [shard, 'whole'])
          expect(await write(each, text, values)).toEqual({ changes: rows.length, rows: [] });
      }

      /** Each round has another seed, and sorts first by another column. */
      async function expectSamePages(round: number, between?: (page: number) => unknown): Promise<void> {
        const sorting = fc.record({
          direction: fc.constantFrom('asc', 'desc'),
          nulls: fc.constantFrom(undefined, 'first', 'last'),
        });
        const sortings = fc.sample(sorting, { seed: round, numRuns: 3 });
        const fields = [names[round % names.length], names[(2 * round + 1) % 7], 'id'].map(
          (field, at) => ({ field, ...sortings[at], ...(field === 'price' && { compare: 'number' }) }) as Field,
        );
        const terms = fields
          .map(({ field, direction, nulls }) => `${field} ${direction} ${nulls ? `NULLS ${nulls}` : ''}`)
          .join();
        let startAfter: unknown, last: Row | undefined;
        for (let page = 0; page === 0 || last !== undefined; page++) {
          const all = await plain(`SELECT * FROM items ORDER BY ${terms}`);
          const expected = all.slice(all.findIndex(({ id }) => id === last?.['id']) + 1).slice(0, 13);
          const rows = merged('SELECT * FROM items;', fields, { limit: 13, startAfter });
          expect({ terms, rows: await rows.toArray() }).toEqual({ terms, rows: expected });
          [startAfter, last] = [rows.pageToken(), expected[12]];
          await between?.(page);
        }
      }

      async function expectSameGroups(round: number): Promise<void> {
        const [key, total, extreme] = [names[round % names.length], names[round % 2], names[(round + 1) % 6]];
        const text = `SELECT ${key} AS k, sum(${total}) AS total, min(${extreme}) AS least, max(${extreme}) AS most FROM items GROUP BY 1`;
        const found = (await grouped(text)).map(({ key: [k], value }) => ({
          k,
          total: value['total'],
          least: value['least'],
          most: value['most'],
        }));
        // SQLite keeps whole prices as integers and others as floats. A whole sum of both may have either type.
        const isMixed = kind === 'sqlite' && total === 'price';
        const byValue = (row: Row): Row =>
          isMixed && row['total'] !== null ? { ...row, total: Number(row['total']) } : row;
        expect(new Set(found.map(byValue))).toEqual(new Set((await plain(text)).map(byValue)));
        const first = 'SELECT * FROM items ORDER BY id DESC LIMIT 5';
        expect(await cluster.reduce('greatest', { text: first }, { over } as never)).toEqual([
          { key: [], value: { rows: await plain(first) } },
        ]);
      }

      beforeAll(async () => {
        lab = new Lab({ spares: 0, timeouts: 'real' });
        if (kind === 'postgres')
          server = await startPostgres([
            'fsync=off',
            'max_connections=40',
            'timezone=Asia/Kolkata',
            'datestyle=German',
          ]);
        const env = { PATH: process.env['PATH'], DATABASE: kind, DATABASE_URL: server?.url, TZ: 'America/Lima' };
        const nodes = await lab.nodes(['a', 'b', 'c'], { jobs, env, args: ['--executors', '4'] });
        cluster = await lab.cluster(
          nodes.map(({ address }) => address),
          { shards },
        );
        const types = Object.entries(columns).map(([name, [type]]) => `${name} ${type}`);
        const schema = `CREATE TABLE items (id bigint PRIMARY KEY, ${types.join()}); ${counted}; CREATE UNIQUE INDEX words ON notes (word);
        CREATE TABLE people (name text COLLATE ${caseless})`;
        for (const { id } of shards) await write(id, schema);
        await insert(0, [Object.values(columns).map(([, value]) => value)]);
        for (const shard of over) await insert(shard, fc.sample(anyRow, { seed: shard, numRuns: 14 }));
      }, 120_000);
      afterAll(() => lab.close().finally(() => server?.stop()));

      it('return exact values, whatever the time zone', async () => {
        for (const [name, [, ...values]] of Object.entries(columns)) {
          // SQLite has neither decimals nor booleans.
          if (kind === 'sqlite' && ['price', 'paid'].includes(name)) continue;
          for (const { value } of await plain(`SELECT DISTINCT ${name} AS value FROM items WHERE ${name} IS NOT NULL`))
            expect(values).toContainEqual(value instanceof Uint8Array ? Buffer.from(value) : value);
        }
      });

      it('give the pages of one database', async () => {
        for (let round = 0; round < rounds(2); round++) await expectSamePages(8 + round);
      });

      it('continue behind the last page after inserts', async () => {
        await expectSamePages(4, (page) => page < 2 && insert(page, fc.sample(anyRow, { seed: 9 + page, numRuns: 5 })));
      });

      it('give the groups and the top rows of one database', async () => {
        for (let round = 0; round < rounds(2); round++) await expectSameGroups(3 + round);
      });

      it('sort and filter groups by decimal keys and nulls as the database does', async () => {
        const text = 'SELECT price AS k, 1 AS total, min(price) AS least, 1 AS most FROM items GROUP BY 1';
        const keys = (await plain(`${text} ORDER BY 1`)).map(({ k }) => ({
          key: [k],
          ...(k === null && { value: { least: null } }),
        }));
        expect(await grouped(text)).toMatchObject(keys);
        const options = { over, where: [[0, '>', '98.00']], orderBy: [0] };
        const found = await cluster.groups('grouped', { text }, options as never).toArray();
        expect(found.map(({ key }) => Number(key[0]))).toEqual([225, 1_000]);
      });

      it('sort the first rows apart, and miss no tie behind them', async () => {
        const text = `${numbers(300)} SELECT i FROM n`;
        expect(await merged(text, ['i'], { over: [0] }).toArray()).toEqual(await plain(text));
        await expect(merged(`${text} UNION ALL SELECT 256`, ['i'], { over: [0] }).toArray()).rejects.toThrow(
          /not unique/,
        );
      });

      it('refuse an order whose values change while its rows are read', async () => {
        const text = `${numbers(300)}, drawn(i, luck) AS MATERIALIZED (SELECT i, random() FROM n) SELECT * FROM drawn`;
        await expect(merged(text, ['luck', 'i'], { over: [0] }).toArray()).rejects.toThrow(/change each time/);
      });

      it('refuse the clock and chance in an order or a replicated write, but not elsewhere', async () => {
        const page = (text: string, ...fields: string[]) => merged(text, fields, { limit: 1 }).toArray();
        for (const value of ['random() AS', 'current_date'])
          await expect(page(`SELECT id, ${value} x FROM items`, 'x', 'id')).rejects.toThrow(/between pages/);
        expect(await page('SELECT id, random() AS x FROM items', 'id')).toHaveLength(1);
        expect(await page("SELECT id AS x, 'now()' AS y FROM items WHERE (random() <> 2)", 'x')).toHaveLength(1);
        await expect(write(0, "UPDATE items SET made = datetime('now')")).rejects.toThrow(/between replicas/);
      });

      if (kind === 'postgres')
        it('take turns if a merge needs more connections than the server has', { tags: 'long' }, async () => {
          const text = `${numbers(40)} SELECT i, id, repeat('x', 8000) AS filler FROM items, n`;
          const expected = await plain(`SELECT i, id FROM (${text}) AS wide ORDER BY i, id`);
          const found: Row[] = [];
          // Of the 30 connections that jobs may have, two are left for three shards.
          await sql(
            server as TestServer,
            "SELECT pg_terminate_backend(pid, 20000) FROM pg_stat_activity WHERE application_name = 'muster/sql'",
          );
          const others = Array.from(
            { length: 28 },
            () => new pg.Client({ connectionString: server?.url, application_name: 'muster/sql' }),
          );
          try {
            for (const other of others) await other.connect();
            for await (const { i, id } of merged(text, ['i', 'id']) as AsyncIterable<Row>) found.push({ i, id });
            expect(found).toEqual(expected);
          } finally {
            await Promise.all(others.map((other) => other.end()));
          }
        });

      if (kind === 'postgres')
        it('bind any text and bytes, also in arrays', async () => {
          const values = [['a"b\\', 'NULL', null, 'é,{}'], [Buffer.of(0, 92)], Buffer.of(0, 255), 'é', null];
          const text = 'SELECT to_json(?::text[]) AS a, (?::bytea[])[1] AS b, ?::bytea AS c, ?::text AS d, ?::int AS e';
          const [row] = await cluster.scatter('plain', { text, values }, { over: ['whole'] }).toArray();
          const found = { a: JSON.stringify(values[0]), b: Buffer.of(0, 92), c: values[2], d: 'é', e: null };
          expect(row).toEqual(found);
        });

      if (kind === 'postgres')
        it('leave no lock, setting or transaction, also in a burst in which some fail', async () => {
          const leaving = (at: number): string =>
            `SELECT current_setting('work_mem') AS before, set_config('work_mem', '77kB', false), pg_advisory_lock(${at}), 1 / ${at % 5} AS n`;
          const outcomes = await Promise.allSettled(Array.from({ length: 40 }, (_, at) => plain(leaving(at))));
          for (const [at, outcome] of outcomes.entries())
            expect(outcome).toMatchObject(at % 5 ? { value: [{ before: '4MB' }] } : { status: 'rejected' });
          const left = `SELECT pid FROM pg_locks WHERE locktype = 'advisory' UNION ALL SELECT pid FROM pg_stat_activity WHERE state ^@ 'idle in'`;
          await until('all transactions have ended', async () => (await sql(server as TestServer, left)).length === 0);
        });

      if (kind === 'postgres')
        it('keep their connections', async () => {
          const backends = new Set();
          for (let round = 0; round < 12; round++)
            backends.add((await plain('SELECT pg_backend_pid() AS id'))[0]?.['id']);
          expect(backends.size).toBeLessThan(12);
        });

      if (kind === 'sqlite')
        it('give decimals one type, and refuse what would silently go wrong', async () => {
          expect.soft(await plain('SELECT DISTINCT price FROM items WHERE price = 225')).toEqual([{ price: 225 }]);
          await expect.soft(write(0, 'SELECT ?', [new Date(0)])).rejects.toThrow(/no type for the Date/);
          await expect.soft(write(0, 'PRAGMA foreign_keys=OFF')).rejects.toThrow(/setup/);
          await expect
            .soft(cluster.call('dropListed', undefined, { shard: 'whole' }))
            .rejects.toThrow(/others may share/);
        });

      it('make one group of 1 and 1.0', async () => {
        const measures = '1 AS total, 1 AS least, 1 AS most';
        expect(await grouped(`SELECT 1 AS k, ${measures} UNION ALL SELECT 1.0, ${measures}`)).toHaveLength(1);
      });

      it.skipIf(kind === 'postgres' && lacksIcu())('refuse a collation that the service cannot follow', async () => {
        await expect(merged('SELECT * FROM people', ['name']).toArray()).rejects.toThrow(/"name" has a collation/);
        await expect(grouped('SELECT name AS k, 1 AS total, 1 AS least, 1 AS most FROM people')).rejects.toThrow(
          /"k" has a collation/,
        );
        await expect(grouped('SELECT 1 AS k, 1 AS total, min(name) AS least, 1 AS most FROM people')).rejects.toThrow(
          /"least" has a collation/,
        );
        const binary = kind === 'postgres' ? '"C"' : '"binary"';
        expect(await merged(`SELECT name COLLATE ${binary} AS name FROM people`, ['name']).toArray()).toEqual([]);
      });

      it('refuse an order that would lose or misplace rows', async () => {
        await expect(merged('SELECT * FROM items', ['paid'], { limit: 1 }).toArray()).rejects.toThrow(/not unique/);
        await expect(merged("SELECT '1' AS n", [{ field: 'n', compare: 'number' }]).toArray()).rejects.toThrow(
          /as text/,
        );
        const mixed =
          kind === 'sqlite' ? "SELECT coalesce(price, 'none') AS price, id FROM items" : 'SELECT * FROM items';
        await expect(merged(mixed, ['price', 'id']).toArray()).rejects.toThrow(/is a decimal|keys of the type/);
      });

      it('report an error that comes after the first rows', async () => {
        await expect(plain(failsLate).then(({ length }) => length)).rejects.toThrow(/overflow|by zero/);
      });

      it('keep all simultaneous writes, nothing of a failed one, and let no reader write', async () => {
        await Promise.all(['a', 'b', 'c'].map((word) => write(0, 'INSERT INTO notes (word) VALUES (?)', [word])));
        await expect(write(0, 'DELETE FROM notes; DELETE FROM absent')).rejects.toThrow(/absent/);
        expect(existsSync(join(lab.dir, 'data-a', `0.${kind}.new`))).toBe(false);
        await expect(plain('DELETE FROM notes', 0)).rejects.toThrow(/read-?only|syntax/);
        expect(await plain('SELECT count(*) AS n FROM notes', 0)).toEqual([{ n: 3n }]);
      });

      it('read an endless result bit by bit, while another query times out', async () => {
        const endless = kind === 'duckdb' ? 'WITH n(i) AS (FROM range(1000000000000))' : numbers(2e9);
        const text = `${endless} SELECT i, '${'x'.repeat(2_000)}' AS filler FROM n`;
        let count = 0;
        for await (const _ of cluster.scatter('plain', { text }, { over: [0], limit: 5_000 })) {
          if (count++ > 0) continue;
          const slow = cluster.scatter(
            'plain',
            { text: `${endless} SELECT sum(i) AS s FROM n` },
            { over: [0], timeout: 400 },
          );
          await expect(slow.toArray()).rejects.toThrow(/time/);
        }
        expect(count).toBe(5_000);
      });

      it('do not move if the target would drop the database of the source', async () => {
        const plan = rebalance(await cluster.followShards(), ['b']);
        await expect(cluster.moveShards(plan, { ...movers, drop: 'dropShared' })).rejects.toThrow(
          /may share|may use it too/,
        );
        await expectSameGroups(0);
      });

      it('keep the writes that come during a move', async () => {
        const from = await cluster.followShards();
        const map = { version: from.version + 1, shards: shards.with(2, { id: 2, nodes: ['b'] }) };
        const add = () => write(2, "INSERT INTO people VALUES ('a')").catch(String);
        const writes = [add()];
        const onProgress = ({ rows }: { rows?: number | undefined }) => void (rows === 0 && writes.push(add()));
        await cluster.moveShards({ from, map, moves: [] }, { ...movers, onProgress });
        expect(await Promise.all(writes)).toMatchObject([{ changes: 1 }, { changes: 1 }]);
        expect(await plain('SELECT count(*) AS n FROM people', 2)).toEqual([{ n: 2n }]);
      });

      it('move between two pages, with their indexes and sequences', async () => {
        if (server) await sql(server, 'ALTER DATABASE postgres_a_0 SET search_path = other, public');
        await write(0, "DELETE FROM notes WHERE id = 3; INSERT INTO notes VALUES (0, 'taken')");
        const from = await cluster.followShards();
        const nodes = [['b', 'c'], ['b', 'c'], ['a'], ['a']];
        const map = { version: from.version + 1, shards: shards.map(({ id }, at) => ({ id, nodes: nodes[at] ?? [] })) };
        await expectSamePages(3, (page) => page === 0 && cluster.moveShards({ from, map, moves: [] }, movers));
        await expectSameGroups(1);
        const text = "INSERT INTO notes (word) VALUES ('d') RETURNING id";
        expect(await cluster.quorum('write', { text }, { shard: 0, read: 2 })).toMatchObject({
          agreed: 2,
          value: { changes: 1, rows: [{ id: 4n }] },
        });
        await expect(
          cluster.quorum('write', { text: "INSERT INTO notes (word) VALUES ('taken')" }, { shard: 0 }),
        ).rejects.toThrow(/unique|duplicate/i);
        expect(existsSync(join(lab.dir, 'data-a', `0.${kind}`))).toBe(false);
        if (server === undefined) return;
        expect(await sql(server, "SELECT FROM pg_database WHERE datname = 'postgres_a_0'")).toEqual([]);
        expect(await plain("SELECT current_setting('search_path') AS path", 0)).toEqual([{ path: 'other, public' }]);
      });

      it('continue on another replica when a node is killed', async () => {
        const text = `${numbers(100)} SELECT made, id, i, '${'x'.repeat(8_000)}' AS filler FROM items, n`;
        const expected = await plain(`SELECT id, i FROM (${text}) AS wide ORDER BY made, id, i`, 1);
        const found: Row[] = [];
        const asked: string[] = [];
        const options = { over: [1], onProgress: (node: string) => asked.push(node) };
        for await (const { id, i } of merged(text, ['made', 'id', 'i'], options) as AsyncIterable<Row>)
          if (found.push({ id, i }) === 1) lab.workers['abc'.indexOf(asked[0] ?? '')]?.signal('SIGKILL');
        expect(found).toEqual(expected);
        expect(new Set(asked).size).toBe(2);
        await expectSamePages(1);
        await expectSameGroups(2);
      });
    },
  );
