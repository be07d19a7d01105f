// Combines the GROUP BY results of several shards, for `db.groups`.
import { badOptions, isObject, shown } from '@muster/base';
import type { Grouping, GroupKey, Measure } from '@muster/rexi/reduction';
import { max, min, sum } from '@muster/rexi/reduction';
import type { JobContext } from '@muster/worker/jobs';
import { checkCollation, columnOf } from './columns.ts';
import type { Transaction } from './connections.ts';
import type { Column, Row } from './driver.ts';
import type { Sql } from './statement.ts';

// oxlint-disable-next-line typescript/no-explicit-any -- only the database knows the types of a query's columns
export type AnyRow = Record<string, any>;

export type Measures = Readonly<Record<string, 'sum' | 'min' | 'max' | Measure<AnyRow, unknown>>>;

export type Results<Of> = {
  [Name in keyof Of]: Of[Name] extends Measure<never, infer Result> ? Result : AnyRow[string];
};

/** How the rows of all shards are combined. */
export interface SqlGrouping<Of extends Measures> {
  /** The columns of the key. Default: all rows form one group. */
  readonly by?: readonly string[] | undefined;
  /** How to combine the column of each name; counts need `sum`. A measure of `muster/reduce` gets the query's rows instead. */
  readonly of: Of;
  /**
   * States that the SQL is meant for each shard alone. Default: HAVING, DISTINCT, avg, LIMIT, windows and subqueries
   * are refused over several shards.
   */
  readonly perShard?: boolean;
}

const collationOf = ({ kind }: Column): 'number' | 'codepoint' => (kind === 'decimal' ? 'number' : 'codepoint');

/** Chooses measures that compare each column as the database does. */
export async function groupingOf<Of extends Measures>(
  transaction: Transaction,
  query: Sql,
  { by = [], of }: SqlGrouping<Of>,
  ctx: JobContext,
): Promise<Grouping<Row, GroupKey, Results<Of>>> {
  const level = ctx.groupLevel ?? Infinity;
  const columns = await transaction.connection.describe(query);
  const keys = by.map((name) => columnOf(columns, name, 'equality'));
  const unordered: (string | null)[] = [];
  for (const key of keys.slice(0, level)) {
    const isOrdered = key.kind !== 'label' && (await checkCollation(transaction, query, key, 'equality'));
    unordered.push(isOrdered ? null : key.name);
  }

  async function measureOf(name: string, how: unknown): Promise<unknown> {
    if (isObject(how)) return how;
    if (how !== 'sum' && how !== 'min' && how !== 'max')
      throw badOptions(
        `of.${name} must be 'sum', 'min', 'max' or a measure; got ${shown(how)}. Combine counts with 'sum', and divide two sums for an average.`,
      );
    const column = columnOf(columns, name);
    const value = (row: Row): string => row[name] as string;
    if (how === 'sum') return sum(value, { empty: null });
    await checkCollation(transaction, query, column, 'extreme');
    return { ...{ min, max }[how](value, { compare: collationOf(column) }), empty: null };
  }

  const measures: [string, unknown][] = [];
  for (const [name, how] of Object.entries(of)) measures.push([name, await measureOf(name, how)]);
  // A column counts only once it has a value. An empty column of a CSV file has any type.
  const forms: Record<string, string> = {};
  return {
    by: (row) =>
      keys.map(({ name, canonical, form }, at) => {
        if (row[name] === null) return null;
        if (form !== undefined && at < level) forms[name] = form;
        return canonical ? canonical(row[name] as never) : row[name];
      }) as GroupKey,
    of: Object.fromEntries(measures) as never,
    dialect: {
      keys: keys.map(collationOf),
      nulls: transaction.driver.nulls,
      forms,
      ...(unordered.some(Boolean) && { unordered }),
    },
  };
}
