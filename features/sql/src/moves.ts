// The jobs that move a database shard to another node. A replica travels as the bytes of a dump, so that the database itself copies its
// indexes, constraints and sequences.
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { appendFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, join, sep } from 'node:path';
import { badOptions, ClusterError, orUndefined } from '@muster/base';
import { job, type Job, type JobContext } from '@muster/worker/jobs';
import { type Connections, replicaOf } from './connections.ts';
import type { Driver, Replica } from './driver.ts';
import { identifier, sql } from './statement.ts';

/** The last row of an export. */
interface Trailer {
  readonly sha256: string;
  readonly about: unknown;
}

interface Import {
  readonly rows: readonly (Uint8Array | Trailer)[];
  readonly last: boolean;
  readonly allowLostSettings?: boolean;
}

/** The jobs for `cluster.moveShards`. */
export interface Moves {
  readonly exportShard: Job<undefined, AsyncGenerator<unknown, void>>;
  readonly importShard: Job<Import, Promise<void>>;
  /** Counts the rows of each table. */
  readonly checkShard: Job<undefined, Promise<string[]>>;
  readonly dropShard: Job<undefined, Promise<void>>;
}

export function movesOf(driver: Driver, connections: Connections): Moves {
  const stagingOf = (replica: Replica): string =>
    join(replica.dataDir, `import-${createHash('sha256').update(driver.nameOf(replica)).digest('hex')}`);

  async function* exportShard(_: undefined, ctx: JobContext): AsyncGenerator<Uint8Array | Trailer, void> {
    const file = join(ctx.tmpDir, 'dump');
    const about = await pinging(ctx, driver.dump(replicaOf(ctx), file, ctx));
    yield* createReadStream(file, { highWaterMark: 2 ** 19 });
    yield { sha256: await pinging(ctx, digestOf(file)), about };
  }

  async function importShard({ rows, last, allowLostSettings = false }: Import, ctx: JobContext): Promise<void> {
    const staging = stagingOf(replicaOf(ctx));
    const [file, trailer] = [join(staging, 'dump'), join(staging, 'trailer')];
    await mkdir(staging, { recursive: true, mode: 0o700 });
    for (const row of rows)
      await (row instanceof Uint8Array ? appendFile(file, row) : writeFile(trailer, JSON.stringify(row)));
    if (!last) return;
    const { sha256, about } = JSON.parse(await readFile(trailer, 'utf8')) as Trailer;
    if (sha256 !== (await pinging(ctx, digestOf(file))))
      throw new ClusterError('incomplete', 'The copy of the shard differs from its export; move again.');
    await pinging(ctx, driver.restore(replicaOf(ctx), file, about, { signal: ctx.signal, allowLostSettings }));
    await rm(staging, { recursive: true });
  }

  async function dropShard(_: undefined, ctx: JobContext): Promise<void> {
    const replica = replicaOf(ctx);
    const { shard, node, dataDir } = replica;
    const name = driver.nameOf(replica);
    // A job does not know the other shards, so this tries likely ids.
    const ids = typeof shard === 'number' ? [...Array(256).keys(), shard + 1] : [`_${shard}_`];
    if (ids.some((id) => id !== shard && nameOrNone(driver, { ...replica, shard: id }) === name))
      throw badOptions(`Shards cannot move, since they share the database ${name}; put the shard into its name.`);
    // A lookup table has the same answer for all ids that it does not know.
    const [one, other] = ['_a', '_b'].map((end) => nameOrNone(driver, { ...replica, shard: shard + end }));
    if (
      typeof shard === 'string' &&
      one === other &&
      !basename(name).includes(shard) &&
      !name.split(sep).includes(shard)
    )
      throw badOptions(
        `Shard ${shard} cannot move, since others may share the database ${name}; put the shard into its name.`,
      );
    const elsewhere = nameOrNone(driver, { shard, node: `${node}_`, dataDir: `${dataDir}_` }) ?? name;
    await driver.drop(replica, elsewhere === name);
    await rm(stagingOf(replica), { recursive: true, force: true });
  }

  return {
    exportShard: job({ isolation: 'exclusive', run: exportShard }),
    importShard: job({ run: importShard }),
    checkShard: job({ run: (_: undefined, ctx: JobContext) => pinging(ctx, countRows(connections, ctx)) }),
    dropShard: job({ run: dropShard }),
  };
}

async function countRows(connections: Connections, ctx: JobContext): Promise<string[]> {
  await using transaction = await connections.begin(ctx, 'read');
  const { connection, driver } = transaction;
  const counts = [];
  for (const { schema, name } of (await connection.run(driver.tables)).rows as { schema: string; name: string }[]) {
    const { rows } = await connection.run(sql`SELECT count(*) AS n FROM ${identifier(schema)}.${identifier(name)}`);
    counts.push(`${schema}.${name}: ${String(rows[0]?.['n'])}`);
  }
  return counts.sort();
}

/** The user's function may know only the replicas that exist. */
function nameOrNone(driver: Driver, replica: Replica): string | undefined {
  return orUndefined(() => driver.nameOf(replica));
}

async function digestOf(file: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const bytes of createReadStream(file)) hash.update(bytes as Buffer);
  return hash.digest('hex');
}

/** Pings until `work` ends, since a large database takes longer than a job may be silent. */
function pinging<T>(ctx: JobContext, work: Promise<T>): Promise<T> {
  const timer = setInterval(() => ctx.ping(), 1_000);
  return work.finally(() => clearInterval(timer));
}
