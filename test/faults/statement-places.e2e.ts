// Where a statement runs, in how many jobs, and what it waits for.
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DuckDBInstance } from '@duckdb/node-api';
import type { Cluster } from 'muster';
import { isAlive } from '@muster/testkit/chaos';
import { query, sql } from 'muster/sql';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

type Options = NonNullable<Parameters<typeof query>[2]>;
type Shards = { id: number; nodes: string[] }[];

const jobs = fileURLToPath(new URL('../fixtures/statement-places-jobs.mjs', import.meta.url));
const endless = 'SELECT sum(hash(n, i)) FROM sales, range(1e12::BIGINT) AS r(i)';
/** About 10 MB that cannot be compressed. */
const manyRows = 'SELECT hash(i) AS n FROM range(1_250_000) AS r(i)';

async function inDuckDb(file: string, text: string): Promise<void> {
  const instance = await DuckDBInstance.create(file);
  const connection = await instance.connect();
  await connection.run(text);
  connection.closeSync();
  instance.closeSync();
}

class Site {
  readonly lab = new Lab({ spares: 0, timeouts: 'real' });
  readonly #log = join(this.lab.dir, 'jobs');
  readonly env = { ...this.lab.env, JOBS: this.#log, FILES: join(this.lab.dir, 'files') };
  nodes: Worker[] = [];

  async open(names: string[], args: string[] = []): Promise<void> {
    const folder = this.env.FILES;
    for (const name of ['small [1]', 'large']) mkdirSync(join(folder, name), { recursive: true });
    await inDuckDb(
      ':memory:',
      `COPY (SELECT 7 AS n) TO '${folder}/linked.parquet'; COPY (${manyRows}) TO '${folder}/large/a.parquet'`,
    );
    symlinkSync(join(folder, 'linked.parquet'), join(folder, 'small [1]', 'a.parquet'));
    this.nodes = await this.lab.nodes(names, { jobs, args, env: this.env });
  }

  connect(shards: Shards = []): Promise<Cluster> {
    return this.lab.cluster(
      this.nodes.map(({ address }) => address),
      { shards: { version: 1, shards } },
    );
  }

  fileOf(node: string, name: number | string): string {
    return join(this.lab.dir, `data-${node}`, `${name}.duckdb`);
  }

  /** Each shard has one sale, whose `n` is its id. */
  async load(shards: Shards, more = ''): Promise<Cluster> {
    for (const { id, nodes } of shards)
      for (const node of nodes)
        await inDuckDb(
          this.fileOf(node, id),
          `CREATE TABLE sales AS SELECT ${id} AS n; CREATE VIEW viewed AS FROM sales; ${more}`,
        );
    return this.connect(shards);
  }

  /** Runs a statement, and tells the jobs that began meanwhile, each as its stage, node and process. */
  async ask(cluster: Cluster, text: string, options?: Options) {
    writeFileSync(this.#log, '');
    const result = query(cluster, sql.raw(text), { explain: true, ...options });
    const rows = await result.toArray();
    return { rows, plan: result.plan, jobs: readFileSync(this.#log, 'utf8').split('\n').slice(0, -1) };
  }
}

const shardsOn = (ids: number[], ...nodes: string[]): Shards => ids.map((id) => ({ id, nodes }));

const jobCount = async (cluster: Cluster): Promise<number> =>
  ((await cluster.request('n1', 'jobs')) as unknown[]).length;

describe('A statement on the only node', () => {
  const site = new Site();
  let cluster: Cluster;
  beforeAll(async () => {
    await site.open(['n1'], ['--executors', '5']);
    cluster = await site.load(shardsOn([10, 2, 3], 'n1'));
  }, 120_000);
  afterAll(() => site.lab.close());

  it('runs its own text in one job with all processors, and returns to that process', async () => {
    const first = await site.ask(cluster, 'select n from sales -- as it is');
    expect(first.rows).toEqual([{ n: 2 }, { n: 3 }, { n: 10 }]);
    expect(first.jobs).toHaveLength(1);
    expect(String(first.plan)).toMatch(/^one executor on n1, threads = \d+: select n from sales -- as it is$/);
    expect(first.plan?.last.threads).toBeGreaterThanOrEqual(Math.min(2, availableParallelism()));
    expect((await site.ask(cluster, 'SELECT sum(n) FROM sales')).jobs).toEqual(first.jobs);
  });

  it('keeps that process when the pool ends the others', async () => {
    const {
      jobs: [warm = ''],
    } = await site.ask(cluster, 'FROM sales');
    const pid = Number(warm.split(' ')[2]);
    const others = await Promise.all([1, 2].map(() => cluster.call('meet') as Promise<number>));
    await until('the other process has ended', () => !others.some((other) => other !== pid && isAlive(other)));
    expect((await site.ask(cluster, 'FROM sales')).jobs).toEqual([warm]);
  });

  it('reads files of any size there, also through a link', async () => {
    const { rows, plan } = await site.ask(cluster, 'SELECT count(*) AS n, (FROM small) AS m FROM large', {
      tables: 'files',
    });
    expect([rows, plan?.reason ?? plan?.way]).toEqual([[{ n: 1_250_000n, m: 7 }], 'one executor']);
  });

  it.each([
    ['first(n)', 2],
    ['string_agg(n::VARCHAR)', '2,3,10'],
    ['(SELECT LIST(n) FROM sales)', [2, 3, 10]],
    ['last_value(n) OVER ()', 10],
  ])('uses one thread for %s, whose value depends on the order of the rows', async (value, x) => {
    const { rows, plan } = await site.ask(cluster, `SELECT ${value} AS x FROM sales LIMIT 1`);
    expect([rows, plan?.last.threads]).toEqual([[{ x }], 1]);
  });

  it('takes the last row of the last shard for last()', async () => {
    const { rows, plan } = await site.ask(cluster, 'SELECT last(n) AS n FROM sales');
    expect([rows, plan?.reason]).toEqual([[{ n: 10 }], 'last() has no ORDER BY']);
  });

  it.each(['last(n ORDER BY n)', 'row_number() OVER (ORDER BY n)'])('uses all processors for %s', async (value) => {
    const { plan } = await site.ask(cluster, `SELECT ${value} FROM sales`);
    expect(plan?.last.threads).toBeGreaterThanOrEqual(Math.min(2, availableParallelism()));
  });

  it("keeps to the user's threads and memory_limit", async () => {
    const { plan } = await site.ask(cluster, 'FROM sales', { tables: 'bounded' });
    expect(plan?.last.threads).toBe(3);
    // The last stage of the other way has no such limit.
    const hungry = await site.ask(cluster, 'SELECT len(list(i)) FROM range(10_000_000) AS r(i)', { tables: 'bounded' });
    expect(hungry.plan?.reason).toMatch(/Out of Memory/);
  });

  it('finds the tables and settings of a setup, and leaves a view to the shards', async () => {
    await inDuckDb(site.fileOf('n1', 'side'), 'CREATE TABLE rates AS SELECT 2 AS rate');
    const text = "SELECT sum(n * rate) AS n, hour(TIMESTAMPTZ '2024-01-01 00:00Z') AS hour FROM sales, rates";
    const { rows, plan } = await site.ask(cluster, text, { tables: 'attached' });
    expect([rows, plan?.way]).toEqual([[{ n: 30n, hour: 9n }], 'one executor']);
    const viewed = await site.ask(cluster, 'SELECT sum(n) AS n FROM viewed');
    expect([viewed.rows, viewed.plan?.way]).toEqual([[{ n: 15n }], 'shards']);
    expect(String(viewed.plan)).toMatch(/"viewed" is a view/);
  });

  it('blocks no write while its rows wait, and sees each committed one', async () => {
    const waiting = query(cluster, sql`SELECT n, i FROM sales, range(1e9::BIGINT) AS r(i)`);
    await waiting.next();
    for (const n of [100n, 200n]) {
      await cluster.call('write', `UPDATE sales SET n = ${n}`, { shard: 3 });
      const { rows, plan } = await site.ask(cluster, 'SELECT sum(n) AS n FROM sales');
      expect([rows, plan?.way]).toEqual([[{ n: 12n + n }], 'one executor']);
    }
    await waiting.return();
  });

  it('is answered beside four slow ones, which a cancel then ends without a trace', async () => {
    const stop = new AbortController();
    let running = 0;
    const onProgress = ({ done }: { done: number }): void => void (running += Number(done === 0));
    const slow = [1, 2, 3, 4].map(() =>
      site.ask(cluster, endless, { signal: stop.signal, onProgress }).catch((error: unknown) => error),
    );
    await until('all four run', () => running === 4);
    expect((await site.ask(cluster, 'SELECT min(n) AS n FROM sales')).rows).toEqual([{ n: 2 }]);
    stop.abort();
    expect(await Promise.all(slow)).toMatchObject(slow.map(() => ({ code: 'cancelled' })));
    await until('no job is left', async () => (await jobCount(cluster)) === 0);
    const files = (): string[] => readdirSync(site.lab.dir, { recursive: true, encoding: 'utf8' });
    await until('no file is left', () => !files().some((path) => /\.muster-tmp-.*[\\/]./.test(path)));
  });

  it('is sent again if the node has too many waiting parents', async () => {
    const refusals = [{ is: 'failed', code: 'overloaded', text: 'full', detail: 'parents' }];
    const crowded = {
      nodes: () => cluster.nodes(),
      shards: cluster.shards,
      async *stream(job: string, request: unknown) {
        yield* refusals.length > 0 ? refusals.splice(0) : cluster.stream(job, request);
      },
    };
    expect(await query(crowded, sql`SELECT min(n) AS n FROM sales`).toArray()).toEqual([{ n: 2 }]);
  });
});

describe('A statement on one of three nodes', () => {
  const site = new Site();
  beforeAll(() => site.open(['n1', 'n2', 'n3']), 120_000);
  afterAll(() => site.lab.close());

  it('goes to the only node that has the shards, however large they are', async () => {
    const cluster = await site.load(shardsOn([1], 'n2'), `CREATE TABLE large AS ${manyRows}`);
    for (let round = 0; round < 3; round += 1)
      expect((await site.ask(cluster, 'SELECT count(*) FROM large')).plan).toMatchObject({
        way: 'one executor',
        last: { node: 'n2' },
      });
  });

  it('uses one thread for small data that others have too, and shares out large data', async () => {
    const cluster = await site.connect();
    const planOf = async (table: string) =>
      (await site.ask(cluster, `SELECT count(*) FROM ${table}`, { tables: 'files' })).plan;
    expect(await planOf('small')).toMatchObject({ way: 'one executor', last: { threads: 1 } });
    expect(await planOf('large')).toMatchObject({ way: 'shards', reason: 'other nodes can share the work' });
  });

  it(
    'makes a job for each processor, and asks another replica for a shard that one lacks',
    { tags: 'long' },
    async () => {
      const ids = Array.from({ length: 2 * availableParallelism() + 6 }, (_, at) => 100 + at);
      const cluster = await site.load([...shardsOn(ids, 'n1', 'n2'), ...shardsOn([0], 'n3')]);
      const all = [0, ...ids].map((n) => ({ n }));
      const { rows, jobs: begun } = await site.ask(cluster, 'FROM sales');
      expect(rows).toEqual(all);
      expect(begun.filter((line) => line.startsWith('fragments'))).toHaveLength(2 * availableParallelism() + 1);
      // No node has all shards of a job any more.
      for (const [at, id] of ids.entries()) rmSync(site.fileOf(at < ids.length / 2 ? 'n1' : 'n2', id));
      expect((await site.ask(cluster, 'FROM sales')).rows).toEqual(all);
    },
  );

  it('continues on another node if the one with all shards is killed', { tags: 'long' }, async () => {
    const cluster = await site.load(shardsOn([5, 6], 'n1', 'n2'));
    const rows = query(
      cluster,
      sql`SELECT i, (SELECT sum(n) FROM sales) AS n, repeat('x', 200) FROM range(100_000) AS r(i)`,
      { explain: true },
    );
    let count = 0n;
    let wrong = 0;
    for await (const { i, n } of rows) {
      if (count === 0n) site.nodes[rows.plan?.last.node === 'n1' ? 0 : 1]?.signal('SIGKILL');
      if (i !== count++ || n !== 11n) wrong += 1;
    }
    expect([rows.plan?.way, count, wrong]).toEqual(['one executor', 100_000n, 0]);
  });
});

describe('A statement on a cluster that changes', () => {
  const site = new Site();
  beforeAll(() => site.open(['n1', 'n2']), 120_000);
  afterAll(() => site.lab.close());

  it(
    'holds up no move, and reads no replica that has moved away, even with an outdated map',
    { tags: 'long' },
    async () => {
      const ids = Array.from({ length: availableParallelism() + 1 }, (_, id) => id);
      const [moved = 0] = ids.slice(-1);
      const shards = shardsOn(ids, 'n1');
      const mover = await site.load(shards);
      const outdated = await site.connect(shards);
      const waiting = query(outdated, sql`SELECT n, i FROM sales, range(1e9::BIGINT) AS r(i)`);
      await waiting.next();
      const map = { version: 2, shards: shards.with(moved, { id: moved, nodes: ['n2'] }) };
      await mover.moveShards(
        { from: { version: 1, shards }, map, moves: [] },
        { export: 'exportShard', import: 'importShard', drop: 'dropShard' },
      );
      await waiting.return();
      // As it is until the move has dropped it.
      await inDuckDb(site.fileOf('n1', 'old'), `CREATE TABLE sales AS SELECT ${moved} AS n`);
      renameSync(site.fileOf('n1', 'old'), site.fileOf('n1', moved));
      await mover.call('write', 'UPDATE sales SET n = 1000', { shard: moved });
      const { rows, plan } = await site.ask(outdated, 'SELECT max(n) AS n FROM sales');
      expect([rows, plan?.reason]).toEqual([[{ n: 1_000 }], `shard ${moved} has moved`]);
    },
  );
});
