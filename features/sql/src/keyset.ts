// Keyset pagination: sorts a query, and resumes it after a row.
import { aText, badOptions, checkOptions, oneOf, shown } from '@muster/base';
import { listComparatorOf } from '@muster/rexi';
import { checkCollation, columnOf } from './columns.ts';
import type { Transaction } from './connections.ts';
import type { Column, Driver, Row } from './driver.ts';
import { type Bound, boundsOf, castTo } from './position.ts';
import { identifier, sql, type Sql, subquery } from './statement.ts';
import { checkStableOrder } from './volatile.ts';

/** A column to sort by. */
export interface OrderField<Field extends string = string> {
  readonly field: Field;
  /** Default: `asc`. */
  readonly direction?: 'asc' | 'desc';
  /** Default: as in the database. */
  readonly nulls?: 'first' | 'last';
  /** A decimal needs `number`. Default: `codepoint`, which suits all other types. */
  readonly compare?: 'number' | 'codepoint';
}

/** An order in which no two rows of any shards are equal. Give it to the job, and spread it into the options of `merge`. */
export interface SqlOrder<Field extends string = string> {
  readonly by: readonly Required<OrderField<Field>>[];
  readonly unique: true;
}

type Key = Required<OrderField> & Column;

const rules = {
  field: aText,
  direction: oneOf('asc', 'desc'),
  nulls: oneOf('first', 'last'),
  compare: oneOf('number', 'codepoint'),
};

export function orderOf<Field extends string>(
  driver: Driver,
  fields: readonly (Field | OrderField<Field>)[],
): SqlOrder<Field> {
  if (!(fields?.length > 0)) throw badOptions("An order needs at least one column, as in db.order('id').");
  const by = fields.map((each) => {
    const given: OrderField<Field> = typeof each === 'string' ? { field: each } : each;
    checkOptions(given, rules, { of: 'order' });
    const { field, direction = 'asc', nulls = driver.nulls[direction], compare = 'codepoint' } = given;
    return { field, direction, nulls, compare };
  });
  return { by, unique: true };
}

/** Most readers want one page, and a database finds the first rows much faster than it sorts all. */
const firstRows = 256;

export async function* sorted(
  transaction: Transaction,
  query: Sql,
  order: SqlOrder,
  after?: Row,
): AsyncGenerator<Row[]> {
  const keys = await keysOf(transaction, query, order);
  checkStableOrder(
    query,
    keys.map(({ name }) => name),
  );
  const bounds = after && (await boundsOf(transaction.connection, keys, after));
  const cut = yield* rowsAfter(transaction, query, keys, bounds, firstRows);
  if (cut === undefined) return;
  // The query runs a second time, and must go on with the row that the first has held back.
  const valuesOf = (row: Row): unknown[] => keys.map(({ name }) => row[name]);
  let fits = false;
  const own = valuesOf(cut.last).map((value) => ({ value }));
  for await (const rows of rowsAfter(transaction, query, keys, own, Infinity)) {
    if (rows[0] === undefined) continue;
    fits ||= listComparatorOf(keys)(valuesOf(rows[0]), valuesOf(cut.next)) === 0;
    if (!fits) break;
    yield rows;
  }
  if (!fits)
    throw badOptions(
      'The columns of the order change each time the query runs, so rows would be lost. Pass the time or a seed as an argument.',
      { detail: 'unstable-order' },
    );
}

/** If the limit has cut the rows, it returns the last that it has yielded, and the next. */
async function* rowsAfter(
  transaction: Transaction,
  query: Sql,
  keys: readonly Key[],
  after: readonly Bound[] | undefined,
  limit: number,
): AsyncGenerator<Row[], { last: Row; next: Row } | undefined> {
  let [left, last]: [number, Row] = [limit, {}];
  const terms = keys.map(
    ({ name, direction, nulls }) => sql`${identifier(name)} ${sql.raw(`${direction} NULLS ${nulls}`)}`,
  );
  const check = orderCheck(keys);
  // A row waits for the next one. If they were equal, a page that ended between them would lose the second.
  let held: Row[] = [];
  for (const range of after === undefined ? [sql`1 = 1`] : rangesAfter(keys, after)) {
    const cut = sql.raw(left === Infinity ? '' : `LIMIT ${left}`);
    const statement = sql`SELECT * FROM ${subquery(query)} WHERE ${range} ORDER BY ${sql.join(terms)} ${cut}`;
    for await (const batch of transaction.connection.read(statement)) {
      for (const row of batch) check(row);
      const rows = [...held, ...batch];
      held = rows.splice(-1);
      left -= batch.length;
      // The reader may change its rows.
      last = { ...(rows.at(-1) ?? last) };
      yield rows;
    }
    if (left === 0) return { last, next: held[0] as Row };
  }
  yield held;
  return undefined;
}

async function keysOf(transaction: Transaction, query: Sql, { by }: SqlOrder): Promise<Key[]> {
  const columns = await transaction.connection.describe(query);
  // The order may come from a caller, and parts of it become SQL. So it is checked again.
  const keys = orderOf(transaction.driver, by).by.map((each) => ({ ...each, ...columnOf(columns, each.field) }));
  for (const key of keys) {
    if (key.kind === 'decimal' && key.compare !== 'number')
      throw badOptions(`The column "${key.name}" is a decimal; order by { field: '${key.name}', compare: 'number' }.`);
    await checkCollation(transaction, query, key, 'order');
  }
  return keys;
}

function orderCheck(keys: readonly Key[]): (row: Row) => void {
  const compare = listComparatorOf(keys);
  const numbers = keys.filter((key) => key.compare === 'number' && key.kind !== 'decimal');
  let before: unknown[] | undefined;
  return (row) => {
    const text = numbers.find(({ name }) => typeof row[name] === 'string');
    if (text)
      throw badOptions(`The database sorts the column "${text.name}" as text; cast it, or remove compare: 'number'.`);
    const values = keys.map(({ name }) => row[name]);
    if (before !== undefined && compare(before, values) === 0)
      throw badOptions(
        `The order is not unique: two rows have ${values.map((value) => shown(value)).join(', ')}. End it with a unique column.`,
      );
    before = values;
  };
}

/** Conditions for the rows after a position, in their order. Null is a range of its own, since no index can seek `a >= 1 OR a IS NULL`. */
function rangesAfter([key, ...rest]: readonly Key[], [first, ...others]: readonly Bound[]): Sql[] {
  if (key === undefined || first === undefined) return [sql`1 = 0`];
  const [column, { value, lies, cast = key.cast }] = [identifier(key.name), first];
  const later = lies ? sql.raw(lies === 'after' ? '1 = 1' : '1 = 0') : sql.join(rangesAfter(rest, others), ' OR ');
  if (value === null)
    return [sql`${column} IS NULL AND (${later})`, ...(key.nulls === 'first' ? [sql`${column} IS NOT NULL`] : [])];
  const bound = cast === undefined ? value : castTo(cast, value);
  const beyond = sql.raw(key.direction === 'asc' ? '>' : '<');
  return [
    sql`${column} ${beyond}= ${bound} AND (${column} ${beyond} ${bound} OR ${later})`,
    ...(key.nulls === 'last' ? [sql`${column} IS NULL`] : []),
  ];
}
