// The `sql` template tag, which keeps a statement's text apart from its bound values, and helpers for such statements.
import { badOptions, hasLoneSurrogate, isObject, shown } from '@muster/base';

/** A statement or a part of one. It is a class, so that no argument of a caller can pass for SQL. */
export class Sql {
  /** The text before, between and after the values. */
  readonly texts: readonly string[];
  readonly values: readonly unknown[];

  constructor(around: readonly string[], parts: readonly unknown[]) {
    // An insert may have a million of these, and an array that grows takes several times its size.
    const count = parts.reduce((sum: number, part) => sum + (part instanceof Sql ? part.values.length : 1), 0);
    // oxlint-disable-next-line unicorn/no-new-array -- see above
    const [texts, values] = [new Array<string>(count + 1), new Array<unknown>(count)];
    let [end, text] = [0, around[0] ?? ''];
    for (let at = 0; at < parts.length; at += 1) {
      const part = parts[at];
      if (part instanceof Sql) {
        text += part.texts[0];
        for (let next = 0; next < part.values.length; next += 1) {
          texts[end] = text;
          values[end++] = part.values[next];
          text = part.texts[next + 1] as string;
        }
      } else {
        texts[end] = text;
        values[end++] = bindable(part);
        text = '';
      }
      text += around[at + 1] ?? '';
    }
    texts[end] = text;
    this.texts = texts;
    this.values = values;
  }
}

function bindable(value: unknown): unknown {
  if (value === null || value instanceof Uint8Array) return value;
  if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean') return value;
  if (typeof value === 'string' && !hasLoneSurrogate(value)) return value;
  if (value instanceof Date && !Number.isNaN(value.getTime())) return value;
  if (hasObject(value)) return jsonOf(value);
  if (Array.isArray(value)) return Array.from(value, bindable);
  throw badOptions(
    `A statement cannot bind ${shown(value)}; pass null, a boolean, number, bigint, well-formed string, Date, bytes, array or plain object.`,
  );
}

const hasObject = (value: unknown): boolean => (Array.isArray(value) ? value.some(hasObject) : isPlain(value));

function isPlain(value: unknown): value is object {
  return isObject(value) && [null, Object.prototype].includes(Object.getPrototypeOf(value) as object | null);
}

/** Unlike `JSON.stringify`, it keeps the digits of a bigint, and refuses what that would turn into null or `{}`. */
export function jsonOf(value: unknown): string {
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return `[${Array.from(value, jsonOf).join()}]`;
  if (isPlain(value)) {
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${jsonOf(field)}`).join()}}`;
  }
  const isTime = value instanceof Date && !Number.isNaN(value.getTime());
  if (value === null || isTime || Number.isFinite(value) || typeof value === 'string' || typeof value === 'boolean')
    return JSON.stringify(value);
  throw badOptions(`JSON cannot hold ${shown(value)}; turn it into a string, number, array or plain object.`);
}

interface SqlTag {
  (texts: TemplateStringsArray, ...values: readonly unknown[]): Sql;
  /** Takes a string as SQL. Never pass it anything that a user has sent. */
  raw(text: string): Sql;
  /** Binds any value as JSON text. Plain objects and arrays need no such call. */
  json(value: unknown): Sql;
  /** Lists values or parts of statements. The separator is SQL, and a comma by default. */
  join(parts: readonly unknown[], separator?: string): Sql;
}

/**
 * Writes a statement. Each value becomes a bound parameter, and another `sql` is inserted as SQL. A plain object is bound as JSON text,
 * and so is an array that has one. Another array is an array of PostgreSQL, a list of DuckDB, or JSON text for SQLite's `json_each`.
 * @example
 * sql`SELECT * FROM orders WHERE country = ${country} AND id IN (${sql.join(ids)})`
 */
export const sql: SqlTag = Object.assign(
  (texts: TemplateStringsArray, ...values: readonly unknown[]) => {
    // JavaScript gives a tag undefined for a text with an invalid escape, such as \1.
    if (!Array.isArray(texts) || texts.includes(undefined))
      throw badOptions('sql takes a template, in which each backslash is doubled. For a string, use sql.raw.');
    return new Sql(texts, values);
  },
  {
    raw: (text: string) => new Sql([text], []),
    json: (value: unknown) => new Sql(['', ''], [jsonOf(value)]),
    join: (parts: readonly unknown[], separator = ', ') =>
      new Sql(
        parts.map((_, at) => (at === 0 ? '' : separator)),
        parts,
      ),
  },
);

export function checked(statement: unknown): Sql {
  if (statement instanceof Sql) return statement;
  throw badOptions(`A query must be written as sql\`…\`, which binds its values; got ${shown(statement)}.`);
}

export const identifier = (name: string): Sql => sql.raw(`"${name.replaceAll('"', '""')}"`);

/** The text with $1, $2, … for its values. */
export const numbered = ({ texts }: Pick<Sql, 'texts'>): string =>
  texts.reduce((all, text, at) => `${all}$${at}${text}`);

/** The text without comments, and without strings other than SQLite's name for the present. */
export function codeOf({ texts }: Sql): string {
  return texts
    .join('?')
    .replace(/"[^"]*"|'[^']*'|--.*|\/\*[^]*?\*\//g, (text) => (/^(?:"|'now'$)/i.test(text) ? text : ' '));
}

/** The query as a table. It may end with a semicolon or a comment. */
export function subquery({ texts, values }: Sql): Sql {
  const last = (texts.at(-1) ?? '').trimEnd().replace(/;$/, '');
  return sql`(${new Sql([...texts.slice(0, -1), last], values)}\n) AS shard`;
}
