// Turns the position of a page into values that a shard can compare exactly. It may come from a shard whose column has another type, and a
// cast of 5.5 to 6 would lose the rows with 6.
import { badOptions, messageOf, shown } from '@muster/base';
import { listComparatorOf, type SortField } from '@muster/rexi';
import type { Column, Connection, Row } from './driver.ts';
import { sql, type Sql } from './statement.ts';

type Key = Column & Omit<SortField, 'field'>;

/** One column of a position, as a value that the shard can compare exactly. */
export interface Bound {
  readonly value: unknown;
  /** The column cannot hold the position. Then this is its neighbour, which comes before or after it in the order. */
  readonly lies?: 'before' | 'after';
  /** Default: that of the column. */
  readonly cast?: string;
}

export const castTo = (type: string, value: unknown): Sql => sql`CAST(${value} AS ${sql.raw(type)})`;

export async function boundsOf(connection: Connection, keys: readonly Key[], row: Row): Promise<Bound[]> {
  const bounds: Bound[] = [];
  for (const key of keys) {
    const value = row[key.name];
    if (value === undefined)
      throw badOptions(`startAfter lacks the column "${key.name}"; merge by the order of the job.`);
    bounds.push(value === null || key.cast === undefined ? { value } : await boundOf(connection, key, value));
  }
  return bounds;
}

/**
 * Whether this is a time in the drivers' format. A job of the user's own may have turned its rows into any other form.
 */
const isTime = (value: unknown): value is string =>
  typeof value === 'string' && /^\d{4}-\d\d-\d\d(?:T[\d:]{8}\.\d{6,9}Z?)?$/.test(value);

async function boundOf(connection: Connection, key: Key, value: unknown): Promise<Bound> {
  const { kind, cast = '' } = key;
  if (kind === 'text') return { value };
  const boundAt = (near: unknown): Bound => {
    const order = listComparatorOf([key])([near], [value]);
    return { value: near, ...(order !== 0 && { lies: order > 0 ? 'after' : 'before' }) };
  };
  const isNumber = typeof value === 'number' || typeof value === 'bigint' || key.compare === 'number';
  // The integers of another shard may be wider.
  if (isNumber && /^(?:u?(?:tiny|small|big|huge)int|u?integer|int\d)$/i.test(cast) && Math.abs(Number(value)) < 2 ** 63)
    return { ...boundAt(wholeOf(value)), cast: 'BIGINT' };
  const near = await converted(connection, key, value);
  if (isTime(near) ? isTime(value) : isNumber && (kind === 'decimal' || typeof near === 'number')) return boundAt(near);
  // A cast that rewrites the text of another shard does not keep its order.
  if (typeof near === 'string' && typeof value === 'string' && near !== value && !/^\d{4}-\d\d-\d\d/.test(value))
    throw refusal(key, value);
  return { value };
}

const wholeOf = (value: unknown): bigint =>
  BigInt(typeof value === 'number' ? Math.trunc(value) : String(value).replace(/\.\d*$/, ''));

async function converted(connection: Connection, key: Key, value: unknown): Promise<unknown> {
  // Without an offset, a timestamptz would be read in the zone of the session.
  const given = isTime(value) ? value.replace(/^.{10}$/, '$&T00:00:00').replace(/\d$/, '$&Z') : value;
  try {
    return (await connection.run(sql`SELECT ${castTo(key.cast ?? '', given)} AS near`)).rows[0]?.['near'];
  } catch (error) {
    // The first is PostgreSQL's class of bad data, the second DuckDB's.
    const isOfValue =
      /^22/.test(String((error as { code?: unknown }).code)) || /Conversion Error/.test(messageOf(error));
    throw isOfValue ? refusal(key, value, error) : error;
  }
}

function refusal({ name, cast }: Key, value: unknown, cause?: unknown): Error {
  return badOptions(
    `The type of the column "${name}" differs between shards: here it is ${cast}, but a page has ended at ${shown(value)}. Cast it to one type in the query.`,
    { cause },
  );
}
