// The functions and types for which SQLite and PostgreSQL give what DuckDB gives, each with its SQL there.
// Whatever is not listed stays with DuckDB. `test/behaviour/term-lists.e2e.ts` compares every entry on random values.
import { sql, type Sql } from '../statement.ts';
import { need } from './declined.ts';
import { type CallTerm, type ColumnTerm, type Kind, kindOf, type Unit, type ValueTerm } from './terms.ts';

export interface Printing {
  readonly term: CallTerm;
  /** Whether an error of the database only leads to another plan. */
  readonly mayFail: boolean;
  /** Names the rows for which the SQL may differ from DuckDB's. Those are left to DuckDB. */
  unless(condition: Sql): void;
}

type Entry = (operands: readonly [Sql, Sql, ...Sql[]], printing: Printing) => Sql;

export interface TermList {
  readonly calls: Readonly<Record<string, Entry>>;
  /** The collation that sorts by code point. */
  readonly binary: Sql;
  /** The kinds whose sums are exact, or are those of floats. */
  readonly sums: readonly Kind[];
  /** Binds a constant. @throws Declined */
  bound(text: string, kind: Kind): Sql;
  /** A computed value as it is selected. */
  selected(value: Sql): Sql;
  /** A group for the times of one unit, and how to get one of them. @throws Declined */
  truncated(
    time: Sql,
    unit: Unit,
    column: ColumnTerm,
  ): { group?: Sql; selected: Sql; decoded?: (cell: string) => string };
}

const entries = (names: readonly string[], make: (name: string) => Entry): Record<string, Entry> =>
  Object.fromEntries(names.map((name) => [name, make(name)]));

const infix =
  (name: string): Entry =>
  (operands) =>
    sql.join(operands, ` ${name} `);

/** Their operands are texts in the `binary` collation. */
export const orderings: readonly string[] = ['<', '<=', '>', '>='];

const common: TermList['calls'] = {
  ...entries(['=', '<>', 'IS DISTINCT FROM', 'IS NOT DISTINCT FROM', 'AND', 'OR', ...orderings], infix),
  NOT: ([test]) => sql`NOT ${test}`,
  IN: ([sought, ...options]) => sql`${sought} IN (${sql.join(options)})`,
  'IS NULL': ([tested]) => sql`${tested} IS NULL`,
  coalesce: (operands) => sql`coalesce(${sql.join(operands)}, NULL)`,
  CASE(operands) {
    const count = (operands.length - 1) / 2;
    const cases = operands.slice(0, count).map((test, at) => sql`WHEN ${test} THEN ${operands[count + at]}`);
    return sql`CASE ${sql.join(cases, ' ')} ELSE ${operands.at(-1)} END`;
  },
};

const units = ['year', 'month', 'day', 'hour'];
const ofUnits = (nameOf: (unit: string) => string, make: (unit: string) => Entry): Record<string, Entry> =>
  Object.fromEntries(units.map((unit) => [nameOf(unit), make(unit)]));

const patternOf = ({ operands }: CallTerm): string => (operands[1] as ValueTerm).text ?? '';

/** Infinite and ancient times, and numbers that are none, are spelled differently in each engine. */
function needPlain(text: string, kind: Kind): void {
  const form = /integer|decimal|double/.test(kind) ? /^-?[\d.]/ : /^[1-9]\d{3}-[\d :.-]+$/;
  need(/text|uuid|boolean/.test(kind) ? !text.includes('\0') : form.test(text), 'a constant has no exact form there');
}

const postgresTypes: Readonly<Partial<Record<Kind, string>>> = {
  integer: 'int8',
  decimal: 'numeric',
  double: 'float8',
  instant: 'timestamptz',
};

const beyondAscii = (text: Sql): Sql => sql`${text} COLLATE "C" ~ '[^[:ascii:]]'`;

export const postgresTerms: TermList = {
  binary: sql`"C"`,
  sums: ['integer', 'decimal', 'double'],
  selected: (value) => sql`${value}::text`,
  bound(text, kind) {
    needPlain(text, kind);
    return sql`${kind === 'instant' ? `${text}+00` : text}::${sql.raw(postgresTypes[kind] ?? kind)}`;
  },
  // DuckDB checks the ends of each group, since it may have other rules for the zone.
  truncated: (time, unit, { type }) => ({
    group: sql`date_trunc('${sql.raw(unit)}', ${time})`,
    selected: sql`min(${time})::text || '/' || max(${time})::text`,
    decoded(cell) {
      const [first, last] = [1, 2].map((at) => `split_part(${cell}, '/', ${at})::${type}`);
      const differ = `date_trunc('${unit}', ${first}) <> date_trunc('${unit}', ${last})`;
      return `if(${differ}, error('PostgreSQL begins a ${unit} at another time than DuckDB'), ${first})`;
    },
  }),
  calls: {
    ...common,
    ...entries(['+', '-', '*'], (name) => ([a, b], { term, mayFail }) => {
      if (kindOf(term) !== 'double') return sql`${a}::numeric ${sql.raw(name)} ${b}`;
      need(mayFail, 'PostgreSQL fails where a double overflows');
      return sql`${a} ${sql.raw(name)} ${b}`;
    }),
    ...entries(['lower', 'upper'], (name) => ([text], printing) => {
      printing.unless(beyondAscii(text));
      return sql`${sql.raw(name)}(${text} COLLATE "C")`;
    }),
    LIKE([text], printing) {
      const pattern = patternOf(printing.term);
      // In a database without an encoding, it is one byte.
      if (pattern.includes('_')) printing.unless(beyondAscii(text));
      return sql`${text} LIKE ${pattern.replaceAll('\\', '\\\\')}::text`;
    },
    text: ([text]) => sql`${text}::text`,
    double: ([number]) => sql`${number}::float8`,
    date: ([time]) => sql`${time}::date`,
    UTC: ([time]) => sql`${time} AT TIME ZONE 'UTC'`,
    ...ofUnits(
      (unit) => `start of ${unit}`,
      (unit) =>
        ([time]) =>
          sql`date_trunc('${sql.raw(unit)}', ${time}::timestamp)`,
    ),
    ...ofUnits(
      (unit) => `${unit} of`,
      (unit) =>
        ([time]) =>
          sql`CASE WHEN isfinite(${time}) THEN extract(${sql.raw(unit)} FROM ${time}::timestamp)::int8 END`,
    ),
  },
};

/** SQLite compares times as texts of this form. */
const earliest = '0000-01-01 00:00:00.000000';
const lengths: Readonly<Record<string, number>> = { year: 4, month: 7, day: 10, hour: 13, minute: 16 };

const startOf = (time: Sql, unit: string): Sql =>
  sql.join([sql`substr(${time}, 1, ${lengths[unit]})`, earliest.slice(lengths[unit])], ' || ');

/** A stored time in that form. It is `unusual` if it has an offset, or a form that only DuckDB reads. */
export function sqliteTime(stored: Sql, isDate: boolean): { value: Sql; unusual: Sql } {
  const isDay = sql`date(${stored}, '+0 days') IS ${stored}`;
  if (isDate) return { value: startOf(stored, 'day'), unusual: sql`NOT ${isDay}` };
  const seconds = sql`substr(${stored}, 1, 19)`;
  const fraction = sql`rtrim(substr(${stored}, 20), 'Z')`;
  const isPlain = sql`datetime(${seconds}, '+0 days') IS replace(${seconds}, 'T', ' ')
    AND length(${fraction}) <= 7 AND rtrim(${fraction}, '0123456789') = substr('.', 1, length(${fraction}))`;
  return {
    value: sql`datetime(${seconds}) || '.' || substr(substr(${fraction}, 2) || '000000', 1, 6)`,
    unusual: sql`NOT (${isDay} OR ${isPlain})`,
  };
}

export const sqliteTerms: TermList = {
  binary: sql`BINARY`,
  sums: ['integer', 'double'],
  selected: (value) => value,
  bound(text, kind) {
    needPlain(text, kind);
    if (kind === 'integer') return sql`${BigInt(text)}`;
    if (kind === 'boolean') return sql`${text === 'true'}`;
    if (kind === 'text') return sql`${text}`;
    if (/date|timestamp|instant/.test(kind)) return sql`${text + earliest.slice(text.length)}`;
    // Floats keep that many digits apart.
    const digits = text.replace(/(?<=\..*)0+$/, '').replaceAll(/\D/g, '');
    need(kind === 'double' || (kind === 'decimal' && digits.length <= 15), `SQLite has no exact form for ${text}`);
    return sql`CAST(${Number(text)} AS REAL)`;
  },
  truncated(time, unit, column) {
    need(kindOf(column) === 'timestamp', 'SQLite knows no time zones');
    const { value, unusual } = sqliteTime(time, false);
    return { selected: sql`CASE WHEN ${unusual} THEN ${time} ELSE ${startOf(value, unit)} END` };
  },
  calls: {
    ...common,
    // Releases before 3.39 lack the standard's words.
    'IS DISTINCT FROM': infix('IS NOT'),
    'IS NOT DISTINCT FROM': infix('IS'),
    ...entries(['+', '-', '*'], (name) => ([a, b], printing) => {
      const result = sql`${a} ${sql.raw(name)} ${b}`;
      const kind = kindOf(printing.term);
      need(kind !== 'decimal', 'SQLite computes decimals as floats');
      // An integer that overflows becomes a float, and NaN becomes null.
      printing.unless(
        kind === 'integer' ? sql`typeof(${result}) = 'real'` : sql`${result} IS NULL AND ${a} NOTNULL AND ${b} NOTNULL`,
      );
      return result;
    }),
    ...entries(['lower', 'upper'], (name) => ([text], printing) => {
      printing.unless(sql`length(${text}) <> length(CAST(${text} AS BLOB))`);
      return sql`${sql.raw(name)}(${text})`;
    }),
    // Its own LIKE ignores case. GLOB reads a text only up to a zero byte.
    LIKE([text], printing) {
      const pattern = patternOf(printing.term);
      need(pattern.length <= 1_000, 'a pattern is too long for SQLite');
      if (!/^[^%_]*%$/.test(pattern)) printing.unless(sql`instr(CAST(${text} AS BLOB), x'00')`);
      return sql`${text} GLOB ${pattern.replaceAll(/[*?[]/g, '[$&]').replaceAll('%', '*').replaceAll('_', '?')}`;
    },
    text: ([text]) => text,
    double: ([number]) => sql`CAST(${number} AS REAL)`,
    date: ([time]) => startOf(time, 'day'),
    ...ofUnits(
      (unit) => `start of ${unit}`,
      (unit) =>
        ([time]) =>
          startOf(time, unit),
    ),
    ...ofUnits(
      (unit) => `${unit} of`,
      (unit) =>
        ([time]) =>
          sql`CAST(substr(substr(${time}, 1, ${lengths[unit]}), ${unit === 'year' ? 1 : -2}) AS INTEGER)`,
    ),
  },
};
