import type { Cluster } from '@muster/coordinator';
import { Life } from '@muster/rexi/testing';
import { Child } from '@muster/testkit/chaos';
import { rebalance, ring } from 'muster';
import { execFile, spawn } from 'node:child_process';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { installMuster } from '../harness/installed.ts';
import { Lab, withoutSpares } from '../harness/lab.ts';
import type { Connection, Database, Rows } from '../harness/random-sql.ts';
import { compareOne, makeTables } from '../harness/random-sql.ts';
import { forRegistry } from '../harness/registry.ts';
import { root } from '../harness/root.ts';
import { until, within } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

interface Example {
  readonly databaseOf: (cluster: Cluster) => Database;
  readonly openDuckDb: () => Promise<{ connect(): Promise<Connection> }>;
  readonly load: (cluster: Cluster, folder: string, nodes: readonly string[]) => Promise<void>;
  readonly generate: (scale: number, map: object) => Promise<string>;
  readonly officialAnswers: (scale: number) => Promise<Record<string, Rows>>;
  readonly differenceOf: (rows: Rows, official: Rows | undefined) => string | undefined;
}

const lab = new Lab({ spares: 0, timeouts: 'real' });
const project = join(lab.dir, 'analytics');
const programs: Child[] = [];
const ten = [1, 3, 5, 6, 10, 12, 13, 14, 18, 19].map((number) => `q${number}`);

// DuckDB has 55 MB, so the workspace does not install it.
beforeAll(async () => {
  const filter = (path: string): boolean => !['data', 'node_modules'].includes(basename(path));
  cpSync(join(root, 'examples/analytics'), project, { recursive: true, filter });
  installMuster(lab.dir);
  const words = ['install', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts'];
  await promisify(execFile)('npm', words, { cwd: project, env: { ...process.env, ...forRegistry } });
}, 1_800_000);
afterAll(() => {
  for (const program of programs) program.signal('SIGKILL');
  return lab.close();
});

it('The example analytics prints that all its queries give the official answers, at the least scale', async () => {
  const program = new Child(
    spawn(process.execPath, ['main.js'], {
      cwd: project,
      env: { ...lab.env, NODE_OPTIONS: withoutSpares, SCALE: '0.01' },
    }),
  );
  programs.push(program);
  const { code } = await within('the program has ended', 1_800_000, program.ended);
  expect([program.errors, code], program.output).toEqual(['', 0]);
  for (const name of ten) expect(program.output).toContain(`${name}: the official answer`);
  expect(program.output).toContain('2 replicas have moved.');
});

describe('The example analytics, on nodes of their own,', () => {
  const names = ['n1', 'n2', 'n3', 'n4'];
  const map = ring({ shards: 4, replicas: 2, nodes: names.slice(0, 3).map((name) => ({ name })) });
  let nodes: Worker[];
  let cluster: Cluster;
  let db: Database;
  let databaseOf: Example['databaseOf'];
  let openDuckDb: Example['openDuckDb'];
  /** What is wrong in the answers to the ten queries, which are all asked at once. */
  let wrongAnswers: () => Promise<string[]>;

  beforeAll(async () => {
    const from = (file: string): Promise<object> => import(pathToFileURL(join(project, file)).href) as Promise<object>;
    const example = Object.assign(
      {},
      ...(await Promise.all(['database.js', 'duckdb.js', 'load.js', 'tpch.js'].map(from))),
    ) as Example;
    const queries = (await from('queries.js')) as Record<string, (db: Database) => Promise<Rows>>;
    const official = await example.officialAnswers(0.1);
    nodes = await lab.nodes(names, { jobs: join(project, 'jobs.js') });
    cluster = await lab.cluster(
      nodes.map(({ address }) => address),
      { shards: map },
    );
    await example.load(cluster, await example.generate(0.1, map), names);
    ({ databaseOf, openDuckDb } = example);
    db = databaseOf(cluster);
    const check = async (name: string): Promise<string[]> => {
      const difference = example.differenceOf((await queries[name]?.(db)) ?? [], official[name]);
      return difference === undefined ? [] : [`${name}: ${difference}`];
    };
    wrongAnswers = async () => (await Promise.all(ten.map(check))).flat();
  }, 600_000);

  it('answers random requests as one database does, or refuses them', async () => {
    const seed = Life.seed();
    console.log(`MUSTER_SEED=${seed} repeats the random requests.`);
    const life = new Life(seed);
    const shards = names.slice(0, 3).map((name) => ({ id: `random-${name}`, nodes: [name] }));
    const service = await lab.cluster(
      nodes.map(({ address }) => address),
      { shards },
    );
    const one = await (await openDuckDb()).connect();
    const fileOf = (id: string): string => join(lab.dir, `${id}.duckdb`);
    await makeTables(
      life,
      one,
      shards.map(({ id }) => fileOf(id)),
    );
    for (const { id } of shards)
      await service.call('receive', { name: id, pieces: [readFileSync(fileOf(id))], last: true }, { shard: id });
    const other = databaseOf(service);
    // A busy machine makes fewer requests, unless it repeats a seed.
    const end = process.env['MUSTER_SEED'] === undefined ? performance.now() + 12_000 : Infinity;
    const outcomes: string[] = [];
    try {
      while (outcomes.length < 30 || (outcomes.length < 300 && performance.now() < end))
        outcomes.push(await compareOne(life, other, one));
    } finally {
      for (const { id } of shards) await service.call('dropShard', undefined, { shard: id });
    }
    expect(outcomes.filter((outcome) => outcome === 'equal').length).toBeGreaterThan(outcomes.length / 5);
  });

  it('has an order on the shard of its key', async () => {
    const args = { sql: 'SELECT o_orderkey FROM orders WHERE o_orderkey = 7' };
    expect(await cluster.stream('rows', args, { key: '7' }).toArray()).toMatchObject([{ o_orderkey: 7n }]);
  });

  it('passes values in and out without loss', async () => {
    const sql = `SELECT -0.05 AS cents, 12345678901234567890.12 AS wide, DATE '1960-01-02' AS day, [1.5, NULL] AS list,
      $1 AS large, $2::DATE AS missing, $3::DATE AS given, $4::JSON::BIGINT[] AS ids`;
    const day = new Date('1960-01-02');
    const ids = [2n ** 60n + 1n, null];
    expect(await db.small(sql, { values: [2 ** 40, null, day, ids] })).toEqual([
      {
        cents: '-0.05',
        wide: '12345678901234567890.12',
        day,
        list: ['1.5', null],
        large: 2n ** 40n,
        missing: null,
        given: day,
        ids,
      },
    ]);
  });

  it('sorts decimal keys and nulls, and sums no values, as SQL does', async () => {
    const sql = `SELECT nullif(l_quantity, 8) AS size, sum(l_tax) FILTER (l_quantity = 0) AS tax, min(l_shipdate) AS first
      FROM lineitem WHERE l_quantity BETWEEN 8 AND 10 GROUP BY ALL`;
    expect(await db.grouped(sql, { by: ['size'], of: { tax: 'sum', first: 'min' } })).toEqual(
      ['9.00', '10.00', null].map((size) => ({ size, tax: null, first: expect.any(Date) as Date })),
    );
  });

  it('finds bytes that are passed as a value', async () => {
    expect(await db.small(`SELECT $1 = 'ab'::BLOB AS same`, { values: [Buffer.from('ab')] })).toEqual([{ same: true }]);
  });

  it('counts time in UTC, whatever the zone of a node', async () => {
    const script = `import { execute, openDuckDb } from './duckdb.js';
      const result = await execute(await (await openDuckDb()).connect(), 'SELECT $1::TIMESTAMPTZ', [new Date(0)]);
      console.log((await result.getRows()).join());`;
    const options = { cwd: project, env: { ...lab.env, TZ: 'Asia/Tokyo' } };
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], options);
    expect(stdout).toBe('1970-01-01 00:00:00+00\n');
  });

  it('reads the texts in lists after a garbage collection', async () => {
    const script = `import { setImmediate } from 'node:timers/promises';
      import { connected, openDuckDb, tableOf } from './duckdb.js';
      const duckDb = await openDuckDb();
      const read = (text) => connected(duckDb, async (connection) =>
        tableOf(await connection.run("SELECT i, repeat('" + text + "', 30) || i AS s, [s, s] AS texts FROM range(20000) AS t(i)")));
      const { rows } = await read('a');
      for (let round = 0; round < 3; round++) await setImmediate(gc()).then(() => read('b'));
      console.log([...rows].filter(({ i, texts }) => texts[1] === 'a'.repeat(30) + i).length);`;
    const words = ['--expose-gc', '--input-type=module', '-e', script];
    const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: project, env: lab.env });
    expect(stdout).toBe('20000\n');
  });

  it.each([
    '; -- all\n-- of them',
    ";\n-- the customer's orders",
    '; /* all */',
    ' /* old; -- new */ WHERE true',
    " WHERE o_comment NOT IN ('a;--b', $$a;--b$$, E'a\\';--b');",
  ])('merges SQL that ends in %j', async (end) => {
    const sql = `SELECT o_orderkey AS id FROM orders${end}`;
    expect(await db.merged(sql, { orderBy: ['id'], limit: 1 })).toEqual([{ id: 1n }]);
  });

  it('takes the option retry', async () => {
    const retry = { overloaded: 1 };
    const sql = 'SELECT count(*) AS n FROM orders';
    expect(await db.grouped(sql, { of: { n: 'sum' }, retry })).toEqual([{ n: 150_000n }]);
    expect(await db.small('SELECT 1 AS n', { retry })).toEqual([{ n: 1 }]);
  });

  it('does not retry a query of small tables for ever if it always fails midway', async () => {
    const sql = `SELECT CASE WHEN i = 3 THEN 'infinity'::DATE END AS day FROM range(4) AS t(i)`;
    const options = { retry: { job_failed: 1 }, signal: AbortSignal.timeout(60_000) };
    await expect(db.small(sql, options)).rejects.toThrow('an infinite date');
  });

  it('returns intervals, but refuses to compare them, since they travel as texts', async () => {
    const sql = 'SELECT DISTINCT to_days((99 + o_orderkey % 2)::INTEGER) AS wait FROM orders ORDER BY wait';
    expect(await db.small('SELECT to_days(99) AS wait')).toEqual([{ wait: '99 days' }]);
    for (const options of [{ of: { wait: 'max' } }, { by: ['wait'] }])
      await expect(db.grouped(sql, options)).rejects.toThrow(/wait has the type INTERVAL/);
    await expect(db.merged(sql, { orderBy: ['wait'] })).rejects.toThrow(/wait has the type INTERVAL/);
  });

  it('streams the least decimal keys if it has a limit and no order', async () => {
    const groups = db.streamed('SELECT DISTINCT l_quantity AS size FROM lineitem', { by: ['size'], limit: 2 });
    const rows = [];
    for await (const batch of groups) rows.push(...batch);
    expect(rows).toEqual([{ size: '1.00' }, { size: '2.00' }]);
  });

  it.each(['1998-08-01', '1998-08-01T00:00:00.000Z'])('compares a timestamp with %s as a time', async (time) => {
    const sql = `SELECT max(date_trunc('month', o_orderdate))::TIMESTAMP AS month FROM orders`;
    expect(await db.grouped(sql, { of: { month: 'max' }, where: [['month', '=', time]] })).toEqual([
      { month: '1998-08-01 00:00:00' },
    ]);
  });

  it('sorts by value if another parameter gives a column another type', async () => {
    const sql = 'SELECT DISTINCT l_quantity * $1 AS size FROM lineitem';
    const least = (rate: number): Promise<Rows> => db.grouped(sql, { values: [rate], by: ['size'], limit: 2 });
    expect(await least(1.5)).toEqual([{ size: 1.5 }, { size: 3 }]);
    expect(await least(1)).toEqual([{ size: '1.00' }, { size: '2.00' }]);
  });

  it('sorts by the new type of a column after its files were replaced, and refuses shards that differ in it', async () => {
    const shards = ['left', 'right'].map((id) => ({ id, nodes: ['n4'] }));
    const service = await lab.cluster([nodes[3]?.address ?? ''], { shards });
    const other = databaseOf(service);
    const replace = async (name: string, type: string): Promise<void> => {
      const file = join(lab.dir, `${name}-${type}.duckdb`);
      const script = `import { openDuckDb } from './duckdb.js';
        await (await (await openDuckDb()).connect()).run(process.argv[1]);`;
      const sql = `ATTACH '${file}' AS f; CREATE TABLE f.t AS SELECT unnest([9, 10])::${type} AS size; DETACH f`;
      await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script, sql], { cwd: project });
      await cluster.call('receive', { name, pieces: [readFileSync(file)], last: true }, { node: 'n4' });
    };
    const least = (): Promise<Rows> => other.grouped('FROM t', { by: ['size'], limit: 1 });
    for (const { id } of shards) await replace(id, 'INTEGER');
    expect(await least()).toEqual([{ size: 9 }]);
    await replace('left', 'DECIMAL');
    await expect(least()).rejects.toThrow(/has other columns \(size INTEGER\)/);
    await replace('right', 'DECIMAL');
    expect(await least()).toEqual([{ size: '9.000' }]);
    for (const shard of shards) await service.call('dropShard', undefined, { shard: shard.id });
  });

  it('uses a new file while an earlier query still reads the old one', async () => {
    const service = await lab.cluster([nodes[3]?.address ?? ''], { shards: [{ id: 'busy', nodes: ['n4'] }] });
    const send = async (size: number): Promise<void> => {
      const file = join(lab.dir, `busy-${size}.duckdb`);
      const script = `import { openDuckDb } from './duckdb.js';
        await (await (await openDuckDb()).connect()).run(process.argv[1]);`;
      const sql = `ATTACH '${file}' AS f; CREATE TABLE f.t AS SELECT ${size} AS size; DETACH f`;
      await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script, sql], { cwd: project });
      await cluster.call('receive', { name: 'busy', pieces: [readFileSync(file)], last: true }, { node: 'n4' });
    };
    await send(1);
    // Its rows are not read, so its job goes on.
    const earlier = service.scatter('rows', { sql: 'FROM t, range(1000000)' })[Symbol.asyncIterator]();
    expect((await earlier.next()).value).toMatchObject({ size: 1 });
    await send(2);
    // Several, so that one shares its process.
    const later = Array.from({ length: 8 }, () => databaseOf(service).merged('FROM t', { orderBy: ['size'] }));
    expect(await Promise.all(later)).toEqual(later.map(() => [{ size: 2 }]));
    await earlier.return?.();
    await service.call('dropShard', undefined, { shard: 'busy' });
  });

  it('refuses to order lists, in which SQL has null last', async () => {
    const sql = 'SELECT DISTINCT [nullif(o_orderkey % 2, 0)] AS list FROM orders';
    await expect(db.grouped(sql, { by: ['list'], limit: 1 })).rejects.toThrow(/list has the type BIGINT\[\]/);
  });

  it('passes a small number as the integer that functions of SQL take', async () => {
    const sql = `SELECT DATE '1970-01-01' + $1 AS day, substr('abc', 1, $1) AS text`;
    expect(await db.small(sql, { values: [2] })).toEqual([{ day: new Date('1970-01-03'), text: 'ab' }]);
  });

  it('asks for the types of a new query only where, and for as long as, its options say', async () => {
    const shards = [{ id: 'without a file', nodes: ['n4'] }, ...map.shards];
    const other = databaseOf(
      await lab.cluster(
        nodes.map(({ address }) => address),
        { shards },
      ),
    );
    const [sql, of] = ['SELECT count(*) AS n FROM orders', { n: 'sum' }];
    await expect(other.grouped(sql, { of, signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'cancelled' });
    expect(await other.grouped(sql, { of, over: map.shards.map(({ id }) => id) })).toEqual([{ n: 150_000n }]);
  });

  it.each([
    [{ groupLevel: 0 }, /no option groupLevel/],
    [{ partial: true }, /no option partial/],
    [{ over: 'nodes' }, /over must be a list/],
    [{ orderBy: [{ field: 'flag', compare: 'locale' }] }, /no option compare/],
    [{ where: [['flag', '=', 'A']] }, /put a condition on flag into the SQL/],
    [{ of: { flag: 'max' } }, /the column flag twice/],
    [{ by: [], of: { flag: 'sum' } }, /with min or max, not with sum/],
  ])('refuses to group with %j', async (options, message) => {
    const sql = 'SELECT DISTINCT l_returnflag AS flag FROM lineitem';
    await expect(db.grouped(sql, { by: ['flag'], ...options })).rejects.toThrow(message);
  });

  it('refuses a column that it would drop', async () => {
    const of = { n: 'sum' };
    await expect(db.grouped('SELECT count(*) AS n, sum(l_tax) AS tax FROM lineitem', { of })).rejects.toThrow(
      /tax is in neither/,
    );
    await expect(db.grouped('SELECT count(*) AS n, sum(l_tax) AS n FROM lineitem', { of })).rejects.toThrow(
      /two columns n/,
    );
    await expect(db.small('SELECT 5 AS "#"')).rejects.toThrow(/cannot have the name #/);
  });

  it.each([
    { options: {}, count: 25 },
    { options: { limit: 15 }, count: 15 },
    { options: { skip: 20, limit: 15 }, count: 5 },
  ])('gives $count rows of small tables, although the node that takes over has another order', async (given) => {
    const sql = 'SELECT n_nationkey FROM nation ORDER BY random()';
    // The rows of both nodes count towards the limit of a request.
    const toArray = async (args: object, options: { limit?: number }): Promise<unknown[]> => {
      const first = cluster.scatter('rows', args, { ...options, limit: 10 });
      const before = await first.toArray();
      const rest = await cluster.scatter('rows', args, { ...options, startAfter: first.bookmark }).toArray();
      return [...before, ...rest].slice(0, options.limit);
    };
    const rows = { scatter: (args: object, options: object) => ({ toArray: () => toArray(args, options) }) };
    const nations = await databaseOf({ jobs: { rows } } as object as Cluster).small(sql, given.options);
    expect([nations.length, new Set(nations.map((row) => row['n_nationkey'])).size]).toEqual([
      given.count,
      given.count,
    ]);
  });

  it('gives the official answers while shards move to a new node', async () => {
    const plan = rebalance(await cluster.followShards(), names);
    const jobs = { export: 'exportShard', import: 'importShard', drop: 'dropShard' };
    const state = { isMoving: true };
    const moving = cluster.moveShards(plan, jobs).finally(() => (state.isMoving = false));
    const asking = async (): Promise<void> => {
      while (state.isMoving) expect(await wrongAnswers()).toEqual([]);
    };
    await Promise.all([moving, asking()]);
    const files = names.map((name) =>
      readdirSync(join(lab.dir, `data-${name}`), { recursive: true, encoding: 'utf8' }),
    );
    expect(files.map((all) => all.filter((file) => file.endsWith('.duckdb')).length)).toEqual([3, 3, 3, 3]);
  });

  it('gives the official answers, and each row of a merge once, although a node is killed meanwhile', async () => {
    const sql = 'SELECT o_orderkey, o_comment FROM orders ORDER BY o_orderkey';
    const merge = cluster.scatter('rows', { sql }, { merge: { by: 'o_orderkey' } });
    await merge.next();
    const loads = new Map(cluster.nodes().map(({ name, load }) => [name, load]));
    const killed = async (): Promise<void> => {
      const busy = () =>
        cluster.nodes().find(({ name, load }) => loads.get(name) !== 0 && load > (loads.get(name) ?? 0));
      let name: string | undefined;
      await until('a node works on the merge and on a query', () => (name = busy()?.name) !== undefined, 60_000);
      nodes[names.indexOf(name ?? '')]?.signal('SIGKILL');
    };
    const [wrong] = await Promise.all([wrongAnswers(), killed()]);
    expect(wrong).toEqual([]);
    expect(await merge.toArray()).toHaveLength(150_000 - 1);
  });
});
