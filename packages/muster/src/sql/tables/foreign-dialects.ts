// The types of SQLite and PostgreSQL as DuckDB's, and which comparisons mean the same in both.
import { badOptions, shown } from '@muster/base';
import type { Connection } from '../driver.ts';
import { identifier, sql, type Sql } from '../statement.ts';
import type { Dialect, ForeignColumn } from './foreign-tables.ts';
import { literal } from './tree.ts';

/** Equal texts are equal in every collation. The database may find more of them, which DuckDB drops. */
const textOperand: ForeignColumn['operandOf'] = ({ kind, text }, operator) =>
  kind === 'text' && operator === 'IN' && !text.includes('\0') ? sql`${text}` : undefined;

const numberOperand =
  (kinds: RegExp): ForeignColumn['operandOf'] =>
  ({ kind, text }) =>
    kinds.test(kind) && /^-?\d+(\.\d+)?$/.test(text) ? sql.raw(text) : undefined;

const booleanOperand: ForeignColumn['operandOf'] = ({ kind, text }) =>
  kind === 'boolean' ? (text === 'true' ? sql`TRUE` : sql`FALSE`) : undefined;

const timeForm = /^[1-8]\d{3}-\d\d-\d\d(?:[ T]\d\d:\d\d(?::\d\d(?:\.\d{1,6})?)?(Z|[+-]\d\d(?::\d\d)?)?)?$/;

/** Where zones or casts could make the database read a time otherwise, a bound is moved outwards by more than they can. */
const marginOf = (operator: string): string | undefined => ({ '<': '+3 days', '>': '-3 days' })[operator[0] as '<'];

const sqliteTimeOperand: ForeignColumn['operandOf'] = ({ text }, operator) =>
  timeForm.test(text) && marginOf(operator) ? sql`date(${text.slice(0, 10)}, ${marginOf(operator)})` : undefined;

const postgresTimeOperand =
  (base: string): ForeignColumn['operandOf'] =>
  ({ kind, text }, operator) => {
    const [time, zone] = timeForm.exec(text) ?? [];
    if (time === undefined) return undefined;
    const isExact =
      base === 'timestamptz'
        ? zone !== undefined && kind !== 'date' && kind !== 'timestamp'
        : kind !== 'timestamptz' &&
          (time.length === 10 || (base === 'timestamp' && kind !== 'date' && (zone ?? 'Z') === 'Z'));
    if (isExact) return sql`${time}`;
    return marginOf(operator) ? sql`${time}::timestamp + ${marginOf(operator)}::interval` : undefined;
  };

/** DuckDB would drop an offset. SQLite's own functions turn such a time into UTC. */
const inUtc = (cell: string): string =>
  `if(regexp_matches(${cell}, ':[0-9.]+ ?[+-][0-9:]+$'), timezone('UTC', ${cell}::TIMESTAMPTZ), ${cell}::TIMESTAMP)`;

const misfit = (table: string, name: string, type: string, value: unknown): Error =>
  badOptions(
    `The column "${name}" of "${table}" counts as ${type}, but has the value ${shown(value)}; correct it, or cast it in a view.`,
  );

const noOperand = (): undefined => undefined;

/** In the order in which SQLite finds an affinity. */
const sqliteTypes: readonly (readonly [declared: RegExp, type: string])[] = [
  [/INT/, 'BIGINT'],
  [/CHAR|CLOB|TEXT/, 'VARCHAR'],
  [/BLOB|BYTEA/, 'BLOB'],
  [/REAL|FLOA|DOUB/, 'DOUBLE'],
  [/^BOOL/, 'BOOLEAN'],
  [/^DATE$/, 'DATE'],
  [/^TIMESTAMP(TZ| WITH TIME ZONE)$/, 'TIMESTAMP WITH TIME ZONE'],
  [/^(DATETIME|TIMESTAMP)/, 'TIMESTAMP'],
];

export const sqliteDialect: Dialect = async (connection, table) => {
  const { rows } = await connection.run(sql`SELECT name, upper(type) AS declared,
    NOT ("notnull" OR (upper(type) = 'INTEGER' AND pk = 1 AND sum(pk) OVER () = 1)) AS nullable,
    (SELECT encoding FROM pragma_encoding) AS encoding
    FROM pragma_table_xinfo(${table}) WHERE hidden <> 1 ORDER BY cid`);
  const columns: ForeignColumn[] = [];
  for (const { name, declared, nullable, encoding } of rows as Record<
    'name' | 'declared' | 'nullable' | 'encoding',
    string
  >[]) {
    const [, digits, scale = '0'] = /^(?:DECIMAL|NUMERIC) ?\( ?(\d+)(?: ?, ?(\d+))? ?\)$/.exec(declared) ?? [];
    const known =
      Number(digits) <= 38
        ? `DECIMAL(${digits},${scale})`
        : sqliteTypes.find(([pattern]) => pattern.test(declared))?.[1];
    const type = known ?? (await storedType(connection, table, name));
    const isTime = /^(DATE|TIMESTAMP)/.test(type);
    const operands = { BIGINT: numberOperand(/integer/), VARCHAR: textOperand, BOOLEAN: booleanOperand } as Record<
      string,
      ForeignColumn['operandOf']
    >;
    // Decimals are stored as floats, and times as texts of many forms.
    const isNumber = known === 'BIGINT' || known === 'DOUBLE';
    const isText = known === 'VARCHAR' && encoding === 'UTF-8';
    const compared = isNumber || isText ? sql`${identifier(name)} COLLATE BINARY` : undefined;
    columns.push({
      name,
      type,
      isNullable: Number(nullable) !== 0,
      selected: sql`+${identifier(name)}`,
      compared,
      aggregates: compared && { min: sql`min(${compared})`, max: sql`max(${compared})`, sum: sql`sum(${compared})` },
      // Texts and blobs sort after numbers.
      misfit: sql`max(+${identifier(name)})`,
      ...(type === 'BLOB' && { decoded: (cell: string) => `unhex(${cell})` }),
      ...(type === 'TIMESTAMP' && { decoded: inUtc }),
      ...(type === 'BOOLEAN' && { unusual: sql`${identifier(name)} NOT IN (0, 1)` }),
      ...(isTime && { unusual: sql`${identifier(name)} NOT GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]*'` }),
      operandOf: isTime ? sqliteTimeOperand : (known && operands[known]) || noOperand,
      textOf(value) {
        if (type === 'BLOB' && typeof value === 'string') return Buffer.from(value).toString('hex');
        if (type === 'BLOB' && value instanceof Uint8Array) return Buffer.from(value).toString('hex');
        const fits = type === 'BIGINT' ? typeof value === 'bigint' : type !== 'BLOB' && !(value instanceof Uint8Array);
        // DuckDB would take an offset after a space for the name of a zone.
        if (isTime && typeof value === 'string') return value.replace(/ (?=[+-][\d:]+$)/, '');
        if (fits && (typeof value === 'string' ? !/^(DOUBLE|DECIMAL)/.test(type) : !isTime)) return String(value);
        throw misfit(table, name, type, value);
      },
    });
  }
  return columns;
};

/** A column without a known type, as in many views, has that of its values. */
async function storedType(connection: Connection, table: string, name: string): Promise<string> {
  const { rows } = await connection.run(
    sql`SELECT DISTINCT typeof(${identifier(name)}) AS stored FROM ${identifier(table)}`,
  );
  const types = Object.entries({ blob: 'BLOB', text: 'VARCHAR', real: 'DOUBLE', integer: 'BIGINT' });
  return types.find(([stored]) => rows.some((row) => row['stored'] === stored))?.[1] ?? '"NULL"';
}

/** For numbers without a precision that DuckDB has. With a greater scale, everyday products would overflow. */
const wideDecimal = 'DECIMAL(38,9)';
/** Further decimals are rounded, unless fewer than seven digits would remain. */
const beyondWideDecimal = /(?<!\d)0\.000\d{6}0*[1-9]|(?<![.\d])\d{30}|NaN|Infinity/;

/** Any other type is the text that PostgreSQL prints. */
const postgresTypes = new Map(
  Object.entries({
    bool: 'BOOLEAN',
    int2: 'SMALLINT',
    int4: 'INTEGER',
    int8: 'BIGINT',
    float4: 'FLOAT',
    float8: 'DOUBLE',
    numeric: wideDecimal,
    money: wideDecimal,
    oid: 'UINTEGER',
    date: 'DATE',
    time: 'TIME',
    timestamp: 'TIMESTAMP',
    timestamptz: 'TIMESTAMP WITH TIME ZONE',
    interval: 'INTERVAL',
    uuid: 'UUID',
    bytea: 'BLOB',
    json: 'JSON',
    jsonb: 'JSON',
  }),
);

interface PostgresColumn {
  readonly name: string;
  /** Of the items, if it is an array. */
  readonly base: string;
  readonly modifier: number;
  readonly list: boolean;
  readonly nullable: boolean;
  /** Of an enum, as JSON. */
  readonly labels: string | null;
  /** Whether the bytes of texts sort as their code points do. */
  readonly utf8: boolean;
}

export const postgresDialect: Dialect = async (connection, table) => {
  const { rows } =
    await connection.run(sql`SELECT a.attname::text AS name, item.typname::text AS base, item.oid <> own.oid AS list,
      greatest(a.atttypmod, named.typtypmod) AS modifier, NOT a.attnotnull AS nullable,
      getdatabaseencoding() IN ('UTF8', 'SQL_ASCII') AS utf8,
      (SELECT json_agg(enumlabel ORDER BY enumsortorder)::text FROM pg_enum WHERE enumtypid = item.oid) AS labels
    FROM pg_attribute a JOIN pg_type named ON named.oid = a.atttypid
      JOIN pg_type own ON own.oid = coalesce(nullif(named.typbasetype, 0), named.oid)
      JOIN pg_type item ON item.oid = CASE own.typcategory WHEN 'A' THEN own.typelem ELSE own.oid END
    WHERE a.attrelid = to_regclass(quote_ident(${table})) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`);
  return (rows as unknown as PostgresColumn[]).map((column) => {
    const found = postgresColumn(table, column);
    return { ...found, ...postgresOperations(found.type, column) };
  });
};

/** What PostgreSQL does with a column as DuckDB would. */
function postgresOperations(type: string, { name, base, list, labels, utf8 }: PostgresColumn): Partial<ForeignColumn> {
  // It would refuse a text that is no label.
  if (labels && !list)
    return {
      compared: identifier(name),
      operandOf: (operand, operator) =>
        (JSON.parse(labels) as string[]).includes(operand.text) ? textOperand(operand, operator) : undefined,
    };
  const isText = /^(text|varchar)$/.test(base) && utf8;
  if (list || !(isText || /^(int[248]|float8|numeric|date|timestamp(tz)?|uuid|bool)$/.test(base))) return {};
  const value = isText ? sql`${identifier(name)} COLLATE "C"` : identifier(name);
  if (/^(uuid|bool)$/.test(base)) return { compared: value };
  const compared = type === wideDecimal ? sql`round(${value}, 9)` : value;
  return {
    compared,
    aggregates: {
      min: sql`min(${compared})::text`,
      max: sql`max(${compared})::text`,
      sum: sql`sum(${compared})::text`,
    },
    misfit:
      type === wideDecimal
        ? sql`(max(${value}) FILTER (WHERE abs(${value}) < 0.001 AND ${value} <> ${compared}))::text`
        : undefined,
  };
}

function postgresColumn(
  table: string,
  { name, base, modifier, list, nullable, labels }: PostgresColumn,
): ForeignColumn {
  const [digits, scale] = [(modifier - 4) >> 16, (modifier - 4) & 0xffff];
  const isDecimal = base === 'numeric' && modifier >= 0 && digits <= 38 && scale <= digits;
  const labelled = labels && `ENUM(${(JSON.parse(labels) as string[]).map(literal).join(', ')})`;
  const type = isDecimal ? `DECIMAL(${digits},${scale})` : (labelled ?? postgresTypes.get(base) ?? 'VARCHAR');
  const value = base === 'money' ? sql`${identifier(name)}::numeric${sql.raw(list ? '[]' : '')}` : identifier(name);
  const textOf = (text: unknown): string => {
    if (type === wideDecimal && beyondWideDecimal.test(text as string)) throw misfit(table, name, type, text);
    return text as string;
  };
  const column = { name, type, isNullable: nullable, selected: sql`${value}::text`, textOf, operandOf: noOperand };
  if (list && /^(BLOB|INTERVAL)$/.test(type)) return { ...column, type: 'VARCHAR' };
  if (list)
    return {
      ...column,
      type: `${type}[]`,
      selected: sql`to_json(${value}${sql.raw(type.startsWith('DECIMAL') ? '::text[]' : '')})::text`,
      decoded: (cell) => `${cell}::JSON`,
    };
  if (type === 'BLOB')
    return { ...column, selected: sql`encode(${value}, 'hex')`, decoded: (cell) => `unhex(${cell})` };
  if (type === 'INTERVAL') return { ...column, selected: intervalText(value) };
  if (/^(int[248]|numeric)$/.test(base)) return { ...column, operandOf: numberOperand(/integer|decimal/) };
  if (base === 'float8') return { ...column, operandOf: numberOperand(/integer|decimal|double/) };
  if (base === 'bool') return { ...column, operandOf: booleanOperand };
  if (/^(date|timestamp(tz)?)$/.test(base)) return { ...column, operandOf: postgresTimeOperand(base) };
  if (/^(text|varchar|bpchar|citext)$/.test(base)) return { ...column, operandOf: textOperand };
  if (base !== 'uuid') return column;
  const form = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;
  return { ...column, operandOf: ({ text }) => (form.test(text) ? sql`${text}` : undefined) };
}

function intervalText(value: Sql): Sql {
  const part = (unit: string): Sql => sql`extract(${sql.raw(unit)} FROM ${value})::bigint`;
  return sql`(${part('year')} * 12 + ${part('month')}) || ' months ' || ${part('day')} || ' days ' ||
    ((${part('hour')} * 60 + ${part('minute')}) * 60000000 + ${part('microseconds')}) || ' microseconds'`;
}
