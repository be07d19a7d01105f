// Checks the columns of a shard's query: formats times exactly, and rejects types and collations that the service would
// compare differently from the database.
import { badOptions, shown } from '@muster/base';
import type { Column, Connection, Driver } from './driver.ts';
import { identifier, sql, type Sql, subquery } from './statement.ts';

export function checkNames(names: readonly string[]): void {
  const wrong = names.find((name, at) => name === '__proto__' || names.indexOf(name) !== at);
  if (wrong !== undefined) throw badOptions(`A row cannot have another column "${wrong}"; rename it with AS.`);
}

/** Turns a date or timestamp of SQL into ISO 8601 of a fixed width, in UTC if it has an offset. Such strings sort as their times do. */
export function isoTime(text: string, digits = 6): string {
  if (text.endsWith('infinity')) return text;
  const [, date, time, fraction = '', zone] =
    /^(\d{4}-\d\d-\d\d)(?: ([\d:]{8})(?:\.(\d+))?([+-][\d:]+)?)?$/.exec(text) ?? [];
  if (date === undefined) throw badOptions(`The time ${shown(text)} is outside the years 1 to 9999; cast it to text.`);
  if (zone !== undefined && zone !== '+00') {
    const [hours = 0, minutes = 0, seconds = 0] = zone.slice(1).split(':').map(Number);
    const offset = (zone[0] === '-' ? -1_000 : 1_000) * (3_600 * hours + 60 * minutes + seconds);
    const utc = new Date(Date.parse(`${date}T${time}Z`) - offset).toISOString();
    return isoTime(`${utc.slice(0, -5).replace('T', ' ')}.${fraction || 0}+00`, digits);
  }
  return time === undefined ? date : `${date}T${time}.${fraction.padEnd(digits, '0')}${zone ? 'Z' : ''}`;
}

export function columnOf(columns: readonly Column[], name: string, need: 'equality' | 'order' = 'order'): Column {
  const column = columns.find((each) => each.name === name);
  if (column === undefined)
    throw badOptions(`The query has no column "${name}"; it has ${columns.map((each) => each.name).join(', ')}.`);
  if (column.kind === 'opaque' || (column.kind === 'label' && need === 'order'))
    throw badOptions(`The type of the column "${name}" cannot be compared across shards; cast it to text or a number.`);
  return column;
}

/** In the order of code points. Collations differ from that in case, spaces, digits, punctuation, accents, normalization or surrogates. */
const samples = ['01', '1', '10', '2', 'A', 'B', 'a', 'a ', 'a-', 'e', 'e\u0301', 'z', '\u00e9', '\uff5a', '\u{1f600}'];
const sampleRows = sql.raw(samples.map((text) => `UNION ALL SELECT '${text}'`).join(' '));

/**
 * Probes a column's collation by sorting samples, which reads no row. Returns whether it agrees with code points in
 * order, only in equality, or in nothing.
 */
export async function likenessOf(
  connection: Connection,
  query: Sql,
  name: string,
): Promise<'order' | 'equality' | 'nothing'> {
  const none = sql`SELECT CAST(${identifier(name)} AS TEXT) AS sample FROM ${subquery(query)} WHERE 1 = 0`;
  const sorting = sql`SELECT sample FROM (${none} ${sampleRows}) AS samples GROUP BY 1 ORDER BY 1`;
  const { rows } = await (connection.inspect?.(sorting) ?? connection.run(sorting));
  if (rows.length < samples.length) return 'nothing';
  return rows.every(({ sample }, at) => sample === samples[at]) ? 'order' : 'equality';
}

/** Returns whether the column sorts by code point, which `equality` does not need. */
export async function checkCollation(
  { driver, connection }: { readonly driver: Driver; readonly connection: Connection },
  query: Sql,
  { name, kind, hidesCollation }: Column,
  need: 'equality' | 'order' | 'extreme',
): Promise<boolean> {
  if (kind !== 'text') return true;
  const likeness = await likenessOf(connection, query, name);
  const isSorted = likeness === 'order';
  if (need === 'equality' ? likeness !== 'nothing' : isSorted && !(need === 'extreme' && hidesCollation))
    return isSorted;
  throw badOptions(
    `The column "${name}" has a collation that cannot be followed across shards; use COLLATE ${driver.binary} in the table or the query. To ignore case, apply lower() first.`,
  );
}
