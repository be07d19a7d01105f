// The same random tables on shards and in one DuckDB, for tests that compare their answers.
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type DuckDBConnection, DuckDBInstance } from '@duckdb/node-api';
import { type Cluster } from 'muster';
import { ring, shardOf } from '@muster/coordinator';
import { LongRun } from '@muster/rexi/testing';
import { startPostgres } from '@muster/rigs/postgres';
import type { TestServer } from '@muster/rigs/servers';
import { query, sql } from 'muster/sql';
import { expect } from 'vitest';
import { Lab } from './lab.ts';
import { columns, Dice, randomRows, RandomStatement, tableNames } from './random-statements.ts';
import type { Worker } from './worker.ts';

export type Options = NonNullable<Parameters<typeof query>[2]>;
type Hidden = { without?: string[]; alwaysExchanges?: boolean; small?: string[] };
export type Asked = { text: string; values?: unknown[]; isOrdered?: boolean };

export const jobs = fileURLToPath(new URL('../fixtures/statement-jobs.mjs', import.meta.url));
const seed = LongRun.seed();

/** Numbers keep ten digits, since a sum of doubles depends on its order. */
const spelled = (rows: readonly unknown[], isOrdered = false): string[] => {
  const plain = (_: string, value: unknown): unknown =>
    typeof value === 'number'
      ? String(Number(value.toPrecision(10)))
      : typeof value === 'bigint'
        ? String(value)
        : value;
  const texts = rows.map((row) => JSON.stringify(row, plain));
  return isOrdered ? texts : texts.sort();
};

/** Nodes with random tables on four shards, and one DuckDB with the same rows. */
export class Shop {
  readonly lab = new Lab({ spares: 0, timeouts: 'real' });
  readonly folder = join(this.lab.dir, 'files');
  readonly map;
  readonly #names: string[];
  readonly #module: string;
  cluster!: Cluster;
  nodes!: Worker[];
  one!: DuckDBConnection;
  #server: TestServer | undefined;

  constructor(names: string[], module = jobs) {
    this.#module = module;
    this.#names = names;
    this.map = ring({ shards: 4, replicas: Math.min(2, names.length), nodes: names });
  }

  async open(kind: string, args: string[] = [], more: Record<string, string> = {}): Promise<void> {
    this.#server = kind === 'postgres' ? await startPostgres() : undefined;
    const env = { DATABASE: kind, DATABASE_URL: this.#server?.url ?? '', FILES: this.folder, ...more };
    this.nodes = await this.lab.nodes(this.#names, { jobs: this.#module, env, args });
    this.cluster = await this.lab.cluster(
      this.nodes.map(({ address }) => address),
      { shards: this.map },
    );
    this.one = await (await DuckDBInstance.create(':memory:', { threads: '1' })).connect();
    await this.one.run("SET TimeZone = 'UTC'");
    const dice = new Dice(seed);
    const scripts = this.map.shards.map(() => tableNames.map((table) => `CREATE TABLE ${table} (${columns})`));
    for (const table of tableNames) {
      await this.one.run(`CREATE TABLE ${table} (${columns})`);
      for (const [k, n, s, d] of randomRows(dice, table)) {
        const insert = `INSERT INTO ${table} VALUES (${k}, ${n}, ${s === null ? s : `'${s}'`}, ${d})`;
        const at = table === 'c' || k === null ? dice.below(4) : this.indexOf(k);
        for (const script of /[wv]/.test(table) ? scripts : scripts.slice(at, at + 1)) script.push(insert);
        await this.one.run(insert);
      }
    }
    await this.write((at) => scripts[at]?.join(';') ?? '');
    this.#scripts = scripts;
  }

  #scripts: string[][] = [];

  async writeFiles(): Promise<void> {
    for (const [at, { id }] of this.map.shards.entries()) {
      await this.one.run(`ATTACH ':memory:' AS shard; USE shard; ${this.#scripts[at]?.join(';')}`);
      for (const table of tableNames) {
        mkdirSync(join(this.folder, table), { recursive: true });
        await this.one.run(
          `COPY ${table} TO '${this.folder}/${/[wv]/.test(table) ? table : `${table}/${id}`}.parquet'`,
        );
      }
      await this.one.run('USE memory; DETACH shard');
    }
  }

  indexOf(key: number): number {
    return this.map.shards.indexOf(shardOf(this.map, String(key)));
  }

  async write(scriptOf: (at: number) => string): Promise<void> {
    for (const [at, { id: shard, nodes }] of this.map.shards.entries())
      await this.cluster.quorum('write', scriptOf(at), { shard, read: nodes.length });
  }

  /** `without` names rewrites, which only the request itself can turn off. With any list, the statement does not run in one executor. */
  ask({ text, values = [] }: Asked, { without, alwaysExchanges, small, ...options }: Options & Hidden = {}) {
    const stream = (job: string, request: unknown, more: object) =>
      this.cluster.stream(job, { ...(request as object), without, alwaysExchanges, small }, more);
    const { cluster } = this;
    const parts = Object.assign(text.split(/\$\d+/), { raw: [] });
    return query(
      without ? { stream, nodes: () => cluster.nodes(), shards: cluster.shards } : cluster,
      sql(parts, ...values),
      options,
    );
  }

  rows(text: string, options?: Options & Hidden): Promise<Record<string, unknown>[]> {
    return this.ask({ text }, options).toArray();
  }

  /** Statements that DuckDB itself refuses are left out. */
  async *statements(count: number, from: number): AsyncGenerator<RandomStatement> {
    const dice = new Dice(seed + from);
    while (count > 0) {
      const statement = new RandomStatement(dice);
      const run = this.one.run(statement.text, statement.values.length > 0 ? (statement.values as never) : undefined);
      if (!(await run.catch(() => undefined))) continue;
      count -= 1;
      yield statement;
    }
  }

  /** The temporary files of all jobs, and those that nodes keep for them. */
  leftovers(): string[] {
    try {
      return readdirSync(this.lab.dir, { recursive: true, encoding: 'utf8' }).filter((path) =>
        /(\.muster-tmp-.*|\bkept)[\\/]./.test(path),
      );
    } catch {
      return ['a directory that is being removed'];
    }
  }

  async close(): Promise<void> {
    await this.lab.close();
    await this.#server?.stop();
    this.one.closeSync();
  }
}

/** Returns how many rows each shard has sent. */
export async function expectSame(shop: Shop, asked: Asked, options?: Options & Hidden): Promise<number[]> {
  const { text, values, isOrdered } = asked;
  const expected = await shop.one.runAndReadAll(text, values?.length ? (values as never) : undefined);
  const rows = shop.ask(asked, { explain: true, ...options });
  const found = await rows.toArray().then(
    (all) =>
      spelled(
        all.map((row) => rows.columns.map(({ name }) => row[name])),
        isOrdered,
      ),
    String,
  );
  const context = `MUSTER_SEED=${seed} ${text} ${JSON.stringify([values, options])}\n${String(rows.plan)}`;
  expect(found, context).toEqual(spelled(expected.getRowsJson(), isOrdered));
  expect(
    rows.columns.map(({ name }) => name),
    context,
  ).toEqual(expected.deduplicatedColumnNames());
  return rows.plan?.queries.flatMap(({ shards }) => shards.map((sent) => sent.rows)) ?? [];
}
