import { UsageError } from '../usage-error.ts';
import type { Row } from './row.ts';
import { nameAmong } from './row.ts';

/** Reads JSON that is not one object a line: a list of rows, or an object with one list of them. @throws UsageError */
export function readJson(file: string, text: string, key: string | undefined): Row[] {
  const value = parse(text, file);
  const list = Array.isArray(value) ? value : listIn(value, file, key);
  return list.map((row: unknown, at) => checked(row, key, `${file}, row ${at + 1}`));
}

/** Reads one line. @throws UsageError that says where, and what is wrong there. */
export function rowOf(line: string, key: string | undefined, where: string): Row {
  return checked(parse(line, where), key, where);
}

/** Services answer with `{ "data": […], "next": … }` and the like. */
function listIn(value: unknown, file: string, key: string | undefined): readonly unknown[] {
  const object = value as Readonly<Record<string, unknown>>;
  const lists = Object.entries(object).filter(
    ([, field]) => Array.isArray(field) && field[0] instanceof Object && !Array.isArray(field[0]),
  );
  const [only, ...others] = lists;
  if (only !== undefined && others.length === 0) return only[1] as readonly unknown[];
  const isRow = key === undefined ? lists.length === 0 : nameAmong(Object.keys(object), key) !== undefined;
  if (isRow) return [object];
  const found =
    lists.length === 0 ? 'has no list of rows' : `has ${lists.length} lists: ${lists.map(([name]) => name).join(', ')}`;
  throw new UsageError(`${file} is a JSON object that ${found}. Save the rows as one list, or one object a line.`);
}

function checked(value: unknown, key: string | undefined, where: string): Row {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new UsageError(`${where}: this is no JSON object, but ${nameOf(value)}.`);
  }
  const row = value as Row;
  const fields = Object.keys(row).slice(0, 20).join(', ');
  if (key === undefined)
    throw new UsageError(`${where}: say with --key which field names a row; this one has ${fields}.`);
  const field = Object.hasOwn(row, key) ? key : nameAmong(Object.keys(row), key);
  const name = field === undefined ? undefined : row[field];
  if (typeof name === 'number' && Math.abs(name) > Number.MAX_SAFE_INTEGER)
    throw new UsageError(`${where}: the "${key}" of about ${name} has too many digits for a number. Put it in quotes.`);
  if (typeof name === 'string' || typeof name === 'number') return row;
  const has = name === undefined ? `no field "${key}"` : `${nameOf(name)} as its "${key}"`;
  throw new UsageError(`${where}: the row has ${has}. Name a field with a text or number in every row: ${fields}.`);
}

function parse(text: string, where: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new UsageError(`${where}: this is no JSON: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function nameOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'an array' : `a ${typeof value}`;
}
