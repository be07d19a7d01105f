// Compares the functions and types that are listed as agreeing, row by row: in the database, and in DuckDB on the copy
// that a shard would make. It needs no cluster, so it can try many more expressions than `push-down.e2e.ts`.
import * as api from '@duckdb/node-api';
import { LongRun, rounds } from '@muster/rexi/testing';
import { lacksPostgres, startPostgres } from '@muster/rigs/postgres';
import { createRequire } from 'node:module';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Transaction } from '../../features/sql/src/connections.ts';
import type { Connection } from '../../features/sql/src/driver.ts';
import * as postgres from '../../features/sql/src/postgres-connection.ts';
import { connectionOf } from '../../features/sql/src/sqlite.ts';
import { sql } from '../../features/sql/src/statement.ts';
import { reasonOf } from '../../features/sql/src/tables/declined.ts';
import { Session } from '../../features/sql/src/tables/engine.ts';
import { postgresDialect, sqliteDialect } from '../../features/sql/src/tables/foreign-dialects.ts';
import { ForeignTables } from '../../features/sql/src/tables/foreign-tables.ts';
import { NameResolver } from '../../features/sql/src/tables/name-resolver.ts';
import { TermBuilder } from '../../features/sql/src/tables/term-builder.ts';
import { allOf, anyOf, TermPrinter } from '../../features/sql/src/tables/term-printer.ts';
import type { Term } from '../../features/sql/src/tables/terms.ts';
import type { Expression, Select } from '../../features/sql/src/tables/tree.ts';
import { RandomFilters, samplesFor } from '../harness/random-filters.ts';
import { Dice } from '../harness/random-statements.ts';
import { lacksSqlite } from '../harness/sqlite.ts';

async function open(kind: string, zone: string): Promise<Connection> {
  if (kind === 'sqlite')
    return connectionOf(createRequire(import.meta.url)('better-sqlite3')(':memory:'), 'write', () => true);
  const server = await startPostgres();
  onTestFinished(() => server.stop());
  const connection = postgres.connectionOf(await postgres.openSession({ url: server.url }), 'write', zone);
  await connection.begin();
  await connection.run(sql`CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad')`);
  return connection;
}

const namesIn = (term: Term): string[] => (term.is === 'call' ? [term.name, ...term.operands.flatMap(namesIn)] : []);

const databases = [
  { kind: 'postgres', zone: 'UTC', dialect: postgresDialect, lacks: lacksPostgres },
  { kind: 'postgres', zone: 'Europe/Berlin', dialect: postgresDialect, lacks: lacksPostgres },
  { kind: 'sqlite', zone: 'UTC', dialect: sqliteDialect, lacks: lacksSqlite },
];

describe.each(databases.filter(({ lacks }) => !lacks()))('$kind in $zone', ({ kind, zone, dialect }) => {
  it('gives the truth values of DuckDB, and loses no row to a filter', { timeout: 3_600_000 }, async () => {
    const seed = LongRun.seed();
    const samples = samplesFor(kind);
    const random = new RandomFilters(new Dice(seed), samples);
    const connection = await open(kind, zone);
    onTestFinished(() => connection.close());
    const rows = Array.from({ length: 100 }, (_, id) => [
      id,
      ...samples.map(({ values }) => random.pick([...values, 'NULL'])),
    ]);
    await connection.run(
      sql.raw(`CREATE TABLE odd (id integer, ${samples.map(({ name, types }) => `${name} ${types[0]}`).join()})`),
    );
    await connection.run(sql.raw(`INSERT INTO odd VALUES ${rows.map((row) => `(${row.join()})`).join()}`));

    const session = new Session(api, await (await api.DuckDBInstance.create(':memory:', { threads: '1' })).connect());
    onTestFinished(() => session.handle.closeSync());
    await session.run(`SET TimeZone = '${zone}'`);
    const shard = new ForeignTables(dialect, { connection } as Transaction, session, new AbortController().signal);
    const { columns } = await shard.describe('odd', undefined);
    await session.run(`CREATE TABLE odd AS ${await shard.provide('odd', [{ table: 'odd', columns, conditions: [] }])}`);
    const names = new NameResolver(
      new Map([['odd', { name: 'odd', columns, isSharded: true, isUniform: true, key: undefined }]]),
      new Map(),
    );
    const context = {
      names,
      session,
      functions: await session.functions(),
      values: [],
      joins: true,
      spreads: new Map(),
      settings: { TimeZone: zone, Calendar: 'gregorian' },
      foreign: ['odd'],
    };
    const tables = new Map([['odd', await dialect.columnsOf(connection, 'odd')]]);

    const tried = new Set<string>();
    async function compare(condition: string): Promise<void> {
      const text = `SELECT (${condition})::INTEGER AS truth FROM odd ORDER BY id`;
      const expected = await session.rows<{ truth: number | null }>(text).catch(() => undefined);
      if (expected === undefined) return;
      const query = (await session.parse(`FROM odd WHERE ${condition}`)) as Select;
      const term = await new TermBuilder(context).filter(query.where_clause as Expression, names.inSelect(query));
      const printer = new TermPrinter(dialect.terms, tables, { mayFail: true });
      const passes = allOf(printer.loose(term));
      let exact;
      try {
        exact = printer.exact(term);
        for (const name of namesIn(term)) tried.add(name);
      } catch (error) {
        reasonOf(error);
      }
      const unusual = exact ? anyOf([sql`1 = 0`, ...printer.unusual]) : sql`1 = 1`;
      const list = [passes, unusual, exact ?? sql`1 = 1`].map(
        (each, at) => sql`CAST((${each}) AS integer) AS ${sql.raw(`c${at}`)}`,
      );
      const where = `MUSTER_SEED=${seed} ${condition}`;
      const { rows: found } = await connection
        .run(sql`SELECT ${sql.join(list)} FROM odd AS t0 ORDER BY id`)
        .catch((cause: unknown) => Promise.reject(new Error(where, { cause })));
      const wrong = found.flatMap(({ c0: isPassed, c1: isUnusual, c2: value }, id) => {
        const { truth } = expected[id] as { truth: number | null };
        const differs = !Number(isUnusual) && (value === null ? null : Number(value)) !== truth;
        return differs || (truth === 1 && !Number(isPassed)) ? `${truth} in DuckDB for ${rows[id]?.join()}` : [];
      });
      expect.soft(wrong.slice(0, 1), where).toEqual([]);
    }

    for (let round = 0; round < rounds(200, 60); round += 1) await compare(random.condition());
    // Chance alone might miss an entry.
    for (const { name, forms, values } of samples)
      for (const form of forms)
        for (const value of values.slice(0, 3)) await compare(`${form.replaceAll('#', name)} >= ${value}`);
    for (const unit of ['year', 'month', 'day', 'hour']) await compare(`${unit}(made) <> 3`);
    await compare("name LIKE 'a%' OR small IN (1, 2) OR NOT small < ratio AND small > 0 OR name IS NULL OR small <= 0");
    await compare("small = 1 OR small IS DISTINCT FROM 2 AND name IS NOT DISTINCT FROM 'ada'");
    const untried = Object.keys(dialect.terms.calls).filter((name) => !tried.has(name));
    expect(untried).toEqual(zone === 'UTC' ? [] : ['UTC']);
  });
});
