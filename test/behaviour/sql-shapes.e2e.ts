/* oxlint-disable vitest/no-conditional-tests -- CI refuses skipped tests, and some concern only one database */
// SQL as people first write it, on shards as they really are: with other types, zones, owners and names.
import { chmodSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rounds } from '@muster/rexi/testing';
import { lacksPostgres, sql, startPostgres } from '@muster/rigs/postgres';
import type { TestServer } from '@muster/rigs/servers';
import { Cluster, type ClusterError } from 'muster';
import { duckdb } from 'muster/sql';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { lacksSqlite } from '../harness/sqlite.ts';

type Row = Record<string, unknown>;
type Kind = 'sqlite' | 'duckdb' | 'postgres';

const jobs = new URL('../fixtures/sql-shapes.mjs', import.meta.url);
const over = [0, 1];
const oddIds = ['eu/../acme', '../acme', 'eu/acme?'];
const shards = [...over, 'moving', ...oddIds].map((id) => ({ id, nodes: ['n1'] }));
const noon = new Date('2025-07-01T12:00:00Z');

describe.skipIf(lacksPostgres() || lacksSqlite())('Jobs of muster/sql', () => {
  let cluster: Cluster, server: TestServer, dataDir: string;
  let tables = 0;
  const rowsOf = (job: string, args: object, options: object = { over }) =>
    cluster.scatter(job, args, options).toArray() as Promise<Row[]>;

  function on(kind: Kind) {
    const write = (text: string, values: unknown[] = [], shard: number | string = 0) =>
      cluster.call(`${kind}_write`, { text, values }, { shard });
    return {
      write,
      read: (text: string, ...values: unknown[]) => rowsOf(`${kind}_read`, { text, values }, { over: [0] }),
      /** A table with a column `k`, whose type and values are given for each shard. */
      async table(...columns: [type: string, ...values: string[]][]): Promise<string> {
        const name = `t${(tables += 1)}`;
        for (const [shard, [type, ...values]] of columns.entries()) {
          const rows = values.map((value, at) => `(${10 * shard + at}, ${value})`).join();
          await write(`CREATE TABLE ${name} (id int, k ${type}); INSERT INTO ${name} VALUES ${rows}`, [], shard);
        }
        return name;
      },
    };
  }

  beforeAll(async () => {
    server = await startPostgres(['fsync=off', 'timezone=Asia/Tokyo']);
    dataDir = mkdtempSync(join(tmpdir(), 'sql-shapes-'));
    process.env['SQL_SHAPES_URL'] = server.url;
    cluster = await Cluster.local({ jobs, nodes: 2, executors: 2, shards, dataDir });
    for (const kind of ['sqlite', 'duckdb', 'postgres'] as const)
      for (const shard of over) await on(kind).write('CREATE TABLE one (n int); INSERT INTO one VALUES (1)', [], shard);
  }, 120_000);
  afterAll(async () => {
    delete process.env['SQL_SHAPES_URL'];
    await cluster.close().finally(() => server.stop());
    rmSync(dataDir, { recursive: true });
  });

  it('refuse SQL whose answers do not add up, and only over several shards', async () => {
    const args = { text: 'SELECT avg(n) AS n FROM one HAVING count(*) > 0' };
    expect(await rowsOf('unstated', args, { over: [0] })).toEqual([{ n: 1 }]);
    expect(await rowsOf('unstated', { text: 'SELECT n FROM one' })).toHaveLength(2);
    expect(await rowsOf('sqlite_read', args)).toEqual([{ n: 1 }, { n: 1 }]);
    expect(await rowsOf('own', { ...args, perShard: true })).toEqual([{ n: 1 }, { n: 1 }]);
    const refusal = /HAVING, avg\(\).*query of muster\/sql.*perShard: true/;
    await expect(rowsOf('unstated', args)).rejects.toThrow(refusal);
    await expect(rowsOf('own', args)).rejects.toThrow(refusal);
    await expect(rowsOf('unstated', { text: 'SELECT sum(n) AS n FROM one' })).rejects.toThrow(/sum\(\).*db\.groups/);
    await expect(cluster.groups('unstatedGroups', args, { over }).toArray()).rejects.toThrow(refusal);
    await expect(cluster.reduce('unstatedGroups', args, { over })).rejects.toThrow(refusal);
  });

  it('refuse such a write before any shard has run it', async () => {
    const text = 'DELETE FROM one WHERE n <= (SELECT max(n) FROM one)';
    await expect(cluster.all('unstatedWrite', { text }, { over })).rejects.toThrow(/a subquery/);
    expect(await rowsOf('unstated', { text: 'SELECT n FROM one' })).toHaveLength(2);
  });

  it("count days in the server's zone, unless another is named", async () => {
    const text = "SELECT t, t::date AS day, t::timestamp AS clock FROM (SELECT timestamptz '2025-07-01 20:00Z') x(t)";
    const t = '2025-07-01T20:00:00.000000Z';
    expect(await on('postgres').read(text)).toEqual([{ t, day: '2025-07-01', clock: '2025-07-01T22:00:00.000000' }]);
    for (const job of ['inServerZone', 'inDefaultZone'])
      expect((await rowsOf(job, { text }, { over: [0] }))[0]).toMatchObject({ t, day: '2025-07-02' });
  });

  it('keep the id of a shard a name', async () => {
    const { write } = on('postgres');
    await expect(write('SELECT 1', [], 'eu/../acme')).rejects.toThrow(/cannot be a part of a database's name/);
    for (const shard of ['eu/../acme', '../acme'])
      await expect(cluster.call('byFile', { text: 'SELECT 1' }, { shard })).rejects.toThrow(/another database/);
    await write('SELECT 1', [], 'eu/acme?');
    expect(await rowsOf('postgres_exportShard', {}, { over: ['eu/acme?'] })).not.toEqual([]);
    await on('sqlite').write('SELECT 1', [], '../acme');
    expect(statSync(join(dataDir, 'n1', '_002e_002e_002facme.sqlite')).isFile()).toBe(true);
  });

  for (const kind of ['sqlite', 'duckdb', 'postgres'] as const)
    describe(`in ${kind}`, () => {
      const { write, read, table } = on(kind);
      const counted = (name: string) => ({ text: `SELECT k, count(*) AS n FROM ${name} GROUP BY k` });
      const groupsOf = (name: string) => cluster.reduce(`${kind}_grouped`, counted(name), { over } as never);

      /** Each page has one row, so each row is a position for the other shard. */
      async function pagedIds(name: string, field: object): Promise<number[]> {
        const order = duckdb().order({ field: 'k', ...field }, 'id');
        const ids: number[] = [];
        for (let startAfter: unknown; ids.length < 20;) {
          const options = { ...order, over, limit: 1, startAfter };
          const page = cluster.merge(`${kind}_sorted`, { text: `SELECT * FROM ${name}`, order }, options as never);
          const [row] = (await page.toArray()) as Row[];
          if (row === undefined) break;
          ids.push(Number(row['id']));
          startAfter = page.pageToken();
        }
        return ids;
      }

      it('page through all rows of shards whose types differ', async () => {
        const byNumber = { compare: 'number' };
        const floats = await table(['bigint', '5', '6', '6'], ['float8', '5.5', '6']);
        expect(await pagedIds(floats, {})).toEqual([0, 10, 1, 2, 11]);
        expect(await pagedIds(floats, { direction: 'desc' })).toEqual([1, 2, 11, 10, 0]);
        expect(await pagedIds(await table(['int', '1'], ['bigint', '-3000000000', '3000000000']), {})).toEqual([
          10, 0, 11,
        ]);
        const scales = await table(['decimal(9, 1)', '5.5', '5.6'], ['decimal(9, 2)', '5.54', '5.56']);
        expect(await pagedIds(scales, byNumber)).toEqual([0, 10, 11, 1]);
        const days = await table(['timestamptz', "'2024-01-01 23:30Z'"], ['date', "'2024-01-01'", "'2024-01-02'"]);
        expect(await pagedIds(days, {})).toEqual([10, 0, 11]);
      });

      if (kind !== 'sqlite')
        it('refuse a page whose position has no place in the type of a shard', async () => {
          const name = await table(['text', "'-'"], ['date', "'2024-01-01'"]);
          await expect(pagedIds(name, {})).rejects.toThrow(/type of the column "k" differs/);
        });

      it('stream the groups of an integer beside a bigint', async () => {
        const name = await table(['int', '-5', '1', '7'], ['bigint', '-5', '7', '7', '3000000000']);
        const groups = await cluster.groups(`${kind}_grouped`, counted(name), { over, orderBy: [] }).toArray();
        expect(groups.map(({ key, value }) => [key[0], value['n']].join(': '))).toEqual([
          '-5: 2',
          '1: 1',
          '7: 3',
          '3000000000: 1',
        ]);
      });

      it('refuse groups that the types of shards would split, and combine the others', async () => {
        const split = await table(['bigint', '5'], ['float8', '5']);
        await expect(groupsOf(split)).rejects.toThrow(/type of the column "k" differs/);
        const texts = await table(['bigint', '5'], ['text', "'5'"]);
        await expect(cluster.groups(`${kind}_grouped`, counted(texts), { over }).toArray()).rejects.toThrow(
          /"k" differs/,
        );
        expect(await groupsOf(await table(['smallint', '5'], ['int', '5']))).toMatchObject([{ value: { n: 2n } }]);
        expect(await groupsOf(await table(['bigint', '5'], ['text', 'NULL']))).toHaveLength(2);
        expect(await groupsOf(await table(['int', '5'], ['bigint', '3000000000']))).toHaveLength(2);
        if (kind === 'sqlite') return;
        const decimals = await table(['decimal(9, 2)', '1.25'], ['numeric', kind === 'postgres' ? '1.25' : '1.5']);
        expect(await groupsOf(decimals)).toHaveLength(kind === 'postgres' ? 1 : 2);
        for (const [one, other, value] of [
          ['decimal(9, 2)', 'numeric', '1.5'],
          ['date', 'timestamptz', "'2024-01-10'"],
          ['date', 'timestamp', "'2024-01-10'"],
        ] as const)
          await expect(groupsOf(await table([one, value], [other, value]))).rejects.toThrow(/"k" differs/);
      });

      if (kind !== 'sqlite')
        it('group by an enum, but do not sort by it', async () => {
          for (const shard of over) await write("CREATE TYPE status AS ENUM ('paid', 'new')", [], shard);
          const name = await table(['status', "'new'", "'paid'"], ['status', "'paid'"]);
          expect(await groupsOf(name)).toEqual([
            { key: ['new'], value: { n: 1n } },
            { key: ['paid'], value: { n: 2n } },
          ]);
          await expect(pagedIds(name, {})).rejects.toThrow(/cannot be compared/);
          await expect(
            cluster.reduce(`${kind}_grouped`, counted(name), { over, orderBy: [0] } as never),
          ).rejects.toThrow('column "k"');
        });

      if (kind !== 'sqlite')
        it('bind a Date as an instant against a timestamptz, and in UTC against a plain timestamp', async () => {
          await write('CREATE TABLE times (zoned timestamptz, plain timestamp)');
          await write('INSERT INTO times VALUES (?, ?)', [noon, noon]);
          const rows = Array.from({ length: 600 }, (_, at) => (at === 0 ? [null, null] : [noon, noon]));
          await cluster.call(`${kind}_load`, { table: 'times', rows }, { shard: 0 });
          expect(await read('SELECT DISTINCT * FROM times WHERE plain IS NOT NULL')).toEqual([
            { zoned: '2025-07-01T12:00:00.000000Z', plain: '2025-07-01T12:00:00.000000' },
          ]);
          const count = (where: string, ...values: unknown[]) =>
            read(`SELECT count(*) AS n FROM times WHERE ${where}`, ...values);
          expect(await count("zoned = ? AND plain = ? AND ? <> ''", noon, noon, "'")).toEqual([{ n: 600n }]);
          expect(await count('zoned = ANY(?) AND plain = ANY(?)', [noon], [noon])).toEqual([{ n: 600n }]);
          const seconds = "extract(epoch FROM ? - timestamptz '2025-07-01 12:00Z')";
          expect(await count(`${seconds} = 0 AND zoned = ?`, noon, noon)).toEqual([{ n: 600n }]);
          const series = "SELECT * FROM generate_series(?::timestamptz, CAST(? AS timestamptz), INTERVAL '1 day') s(t)";
          expect(await count(`zoned IN (${series}) AND zoned = ?`, noon, noon, noon)).toEqual([{ n: 600n }]);
          const later = new Date(noon.getTime() + 3_600_000);
          const shifted = kind === 'duckdb' ? '? - INTERVAL 1 HOUR' : "?::timestamptz - INTERVAL '1 hour'";
          expect(await count(`zoned = ${shifted} AND plain IN (?, ?)`, later, later, noon)).toEqual([{ n: 600n }]);
        });

      it('bind arrays, also empty ones, and JSON', async () => {
        const name = await table(['text', "'a,b'", "'c'", `'"'`]);
        const among = kind === 'sqlite' ? 'IN (SELECT value FROM json_each(?))' : '= ANY(?)';
        const find = async (column: string, list: unknown[]) =>
          (await read(`SELECT id FROM ${name} WHERE ${column} ${among} ORDER BY id`, list)).map(({ id }) => Number(id));
        expect(await find('id', [0, 2n, null])).toEqual([0, 2]);
        expect(await find('k', ['a,b', '"'])).toEqual([0, 2]);
        expect(await find('k', [])).toEqual([]);
        await write(`CREATE TABLE documents (body ${kind === 'postgres' ? 'jsonb' : 'json'})`);
        await write('INSERT INTO documents VALUES (?)', [{ id: 2n ** 60n, tags: ['a'] }]);
        expect(await read("SELECT CAST(body ->> 'id' AS bigint) AS id FROM documents")).toEqual([{ id: 2n ** 60n }]);
      });

      it('store an array in a column of JSON as an array', async () => {
        await write(`CREATE TABLE lists (body ${kind === 'postgres' ? 'jsonb' : 'json'})`);
        await write('INSERT INTO lists VALUES (?), (?), (?)', [[], ['a'], [{ b: 1 }]]);
        const bodies = (await read('SELECT body FROM lists')).map(({ body }) => JSON.parse(body as string) as unknown);
        expect(bodies).toEqual([[], ['a'], [{ b: 1 }]]);
      });

      it('load more values than a statement can bind with one call, all or none', async () => {
        const count = rounds(1, 0) > 0 ? 1_000_000 : 40_000;
        const rows = Array.from({ length: count }, (_, id) => [id, id % 7 === 0 ? null : `row ${id}`, id / 4]);
        const load = (all: unknown[][]) => cluster.call(`${kind}_load`, { table: 'loaded', rows: all }, { shard: 0 });
        await write('CREATE TABLE loaded (id bigint NOT NULL, name text, share float8)');
        await expect(load([...rows.slice(0, 30_000), [null, '', 0]])).rejects.toThrow(/null/i);
        expect(await load(rows)).toEqual({ changes: count, rows: [] });
        const checking = `SELECT count(DISTINCT id) AS n, count(*) AS "all" FROM loaded WHERE share * 4 = id AND coalesce(name = 'row ' || id, id % 7 = 0)`;
        expect(await read(checking)).toEqual([{ n: BigInt(count), all: BigInt(count) }]);
      }, 180_000);

      if (kind === 'duckdb')
        it('store the same values from a long insert as from a short one', async () => {
          const columns = [
            ['bigint', 2n ** 63n - 1n, -1, '7'],
            ['hugeint', 2n ** 100n, 1],
            ['ubigint', 2n ** 64n - 1n, 0],
            ['double', 0.1 + 0.2, 1e21, 5e-324, 3],
            ['double', Number.NaN, -Infinity],
            ['text', '"\\\0\n😀', 'null', '[1]', ''],
            ['text', 1, 1.5],
            ['text', 1, 1e21, 1e-7, 1e16],
            ['int', 1, 2.5, -3.5],
            ['bigint', 2n ** 63n - 1n, -(2n ** 63n), 1.5],
            ['decimal(30, 2)', 2n ** 63n - 1n, 97.5],
            ['decimal(9, 2)', 1.005, 3],
            ['float', 0.1, 16_777_217],
            ['boolean', 0, 1, 2],
            ['json', 1, 1.5],
            ['decimal(9, 2)', '97.50', '-0.01'],
            ['boolean', true, false],
            ['blob', Buffer.of(0, 255)],
            ['date', noon, new Date('+012000-01-01')],
            ['int[]', [1, null], []],
            ['json', { a: [1] }],
            ['int', null],
          ];
          const statements = columns.flatMap(([type, ...some], at) =>
            Object.entries({ short: 1, long: 600 }).flatMap(([name, times]) => {
              const values = Array.from({ length: times }, () => [null, ...some]).flat();
              const text = `INSERT INTO ${name}${at} VALUES ${values.map(() => '(?)').join()}`;
              return [{ text: `CREATE TABLE ${name}${at} (v ${type as string})` }, { text, values }];
            }),
          );
          await cluster.call('duckdb_writeAll', statements, { shard: 0 });
          const all = (name: string) =>
            read(
              columns.map((_, at) => `SELECT DISTINCT ${at} AS c, v::text FROM ${name}${at}`).join(' UNION ALL ') +
                ' ORDER BY ALL',
            );
          expect(await all('long')).toEqual(await all('short'));
        });

      it('leave no setting to the next job', async () => {
        const [change, probe] = {
          sqlite: ['PRAGMA case_sensitive_like = ON', "SELECT 'a' LIKE 'A' AS x"],
          duckdb: ["SET GLOBAL default_order = 'desc'", 'SELECT * FROM range(2) ORDER BY 1'],
          postgres: ["SELECT set_config('search_path', 'other', false)", "SELECT current_setting('search_path') AS x"],
        }[kind] as [string, string];
        const [before, written] = [await read(probe), await write(probe)];
        // Jobs may take turns between two executors.
        for (let round = 0; round < 3; round++) {
          await read(change);
          await write(change);
          await write('CREATE TEMP TABLE scratch (n int)');
          expect([await read(probe), await write(probe)]).toEqual([before, written]);
        }
      });
    });

  it('move a database whose settings the user may not copy only if the caller accepts that', async () => {
    await sql(server, "CREATE ROLE app LOGIN CREATEDB PASSWORD 'secret'; CREATE ROLE analyst");
    vi.stubEnv('SQL_SHAPES_URL', server.url.replace('postgres@', 'app:secret@'));
    const mapAt = (version: number) => ({ version, shards: [{ id: 'shop', nodes: [`n${version}`] }] });
    await using limited = await Cluster.local({ jobs, spares: 0, shards: mapAt(1), temporary: true }).finally(() =>
      vi.unstubAllEnvs(),
    );
    await limited.all('postgres_write', { text: 'CREATE TABLE orders (id int)' });
    await sql(
      server,
      `ALTER ROLE analyst IN DATABASE postgres_n1_shop SET search_path = "it's\\?", public;
      ALTER DATABASE postgres_n1_shop SET log_statement = ddl; ALTER DATABASE postgres_n1_shop SET work_mem = '5MB'`,
    );
    const settings = () =>
      sql(
        server,
        `SELECT setrole, unnest(setconfig) AS setting FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase
        WHERE datname LIKE '%shop' ORDER BY 1, 2`,
      );
    const before = await settings();
    const movers = Object.fromEntries(
      ['export', 'import', 'check', 'drop'].map((job) => [job, `postgres_${job}Shard`]),
    );
    const plan = { from: mapAt(1), map: mapAt(2), moves: [] };
    const refusal = await limited.moveShards(plan, movers as never).then(String, ({ text }: ClusterError) => text);
    expect(refusal).toContain('allowLostSettings');
    expect(await limited.all('postgres_write', { text: 'SELECT 1' })).toMatchObject([{ node: 'n1' }]);
    await limited.moveShards(plan, { ...movers, allowLostSettings: true } as never);
    expect(await settings()).toEqual([{ setrole: 0, setting: 'work_mem=5MB' }]);
    await sql(server, refusal.slice(refusal.indexOf('\n')));
    expect(await settings()).toEqual(before);
  });

  it('move a database with its owner and rights', async () => {
    const rights = `SELECT datdba::regrole::text AS owner, datconnlimit, datallowconn,
      ARRAY(SELECT unnest(datacl)::text ORDER BY 1) AS acl,
      ARRAY(SELECT setrole::regrole || setconfig::text FROM pg_db_role_setting WHERE setdatabase = d.oid) AS settings
      FROM pg_database d WHERE datname LIKE '%moving'`;
    const kinds = ['sqlite', 'duckdb', 'postgres'] as const;
    for (const kind of kinds) await on(kind).write('CREATE TABLE orders (id int)', [], 'moving');
    await sql(
      server,
      `CREATE ROLE "the tenant"; CREATE ROLE guest; ALTER DATABASE postgres_n1_moving OWNER TO "the tenant";
      REVOKE ALL ON DATABASE postgres_n1_moving FROM PUBLIC; GRANT CONNECT ON DATABASE postgres_n1_moving TO guest WITH GRANT OPTION;
      ALTER DATABASE postgres_n1_moving CONNECTION LIMIT 7; ALTER ROLE guest IN DATABASE postgres_n1_moving SET default_transaction_read_only = on`,
    );
    for (const kind of ['sqlite', 'duckdb']) chmodSync(join(dataDir, 'n1', `moving.${kind}`), 0o640);
    const before = await sql(server, rights);
    for (const kind of kinds) {
      // Each move takes only the database of one kind along, so the shard comes back before the next.
      const movers = Object.fromEntries(
        ['export', 'import', 'check', 'drop'].map((job) => [job, `${kind}_${job}Shard`]),
      );
      for (const node of ['n2', 'n1']) {
        const from = await cluster.followShards();
        const map = { version: from.version + 1, shards: shards.with(2, { id: 'moving', nodes: [node] }) };
        await cluster.moveShards({ from, map, moves: [] }, movers as never);
      }
    }
    expect(await sql(server, rights)).toEqual(before);
    for (const kind of ['sqlite', 'duckdb'])
      expect(statSync(join(dataDir, 'n1', `moving.${kind}`)).mode & 0o777).toBe(0o640);
  });
});
