import { badOptions, hasLoneSurrogate, shown } from '@muster/base';

/** A statement or a part of one. It is a class, so that no argument of a caller can pass for SQL. */
export class Sql {
  /** The text before, between and after the values. */
  readonly texts: readonly string[];
  readonly values: readonly unknown[];

  constructor(around: readonly string[], parts: readonly unknown[]) {
    const texts = [around[0] ?? ''];
    const values: unknown[] = [];
    for (const [at, part] of parts.entries()) {
      const inner = part instanceof Sql ? part : { texts: ['', ''], values: [bindable(part)] };
      texts.push(`${texts.pop()}${inner.texts[0]}`);
      for (const text of inner.texts.slice(1)) texts.push(text);
      for (const value of inner.values) values.push(value);
      texts.push(`${texts.pop()}${around[at + 1] ?? ''}`);
    }
    this.texts = texts;
    this.values = values;
  }
}

function bindable(value: unknown): unknown {
  if (value === null || value instanceof Uint8Array) return value;
  if (['number', 'bigint', 'boolean'].includes(typeof value)) return value;
  if (typeof value === 'string' && !hasLoneSurrogate(value)) return value;
  if (value instanceof Date && !Number.isNaN(value.getTime())) return value;
  throw badOptions(
    `A statement cannot bind ${shown(value)}; pass null, a boolean, number, bigint, well-formed string, Date or bytes. For a list, use sql.join.`,
  );
}

interface SqlTag {
  (texts: TemplateStringsArray, ...values: readonly unknown[]): Sql;
  /** Takes a string as SQL. Never pass it anything that a user has sent. */
  raw(text: string): Sql;
  /** Lists values or parts of statements. The separator is SQL, and a comma by default. */
  join(parts: readonly unknown[], separator?: string): Sql;
}

/**
 * Writes a statement. Each value becomes a bound parameter, and another `sql` is inserted as SQL.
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
    join: (parts: readonly unknown[], separator = ', ') => new Sql(['', ...parts.slice(1).map(() => separator)], parts),
  },
);

export function checked(statement: unknown): Sql {
  if (statement instanceof Sql) return statement;
  throw badOptions(`A query must be written as sql\`…\`, which binds its values; got ${shown(statement)}.`);
}

export const identifier = (name: string): Sql => sql.raw(`"${name.replaceAll('"', '""')}"`);

/** The text with $1, $2, … for its values. */
export const numbered = ({ texts }: Sql): string => texts.reduce((all, text, at) => `${all}$${at}${text}`);

/** The query as a table. It may end with a semicolon or a comment. */
export function subquery({ texts, values }: Sql): Sql {
  const last = (texts.at(-1) ?? '').trimEnd().replace(/;$/, '');
  return sql`(${new Sql([...texts.slice(0, -1), last], values)}\n) AS shard`;
}
