// Maps the types of SQLite and PostgreSQL to those of DuckDB, and says which comparisons mean the same in both.
//
// `sqliteDialect` and `postgresDialect` each read a table's schema, and return a `ForeignColumn` for each column: its
// DuckDB type, how to select and decode its cells, how the database may compare it (`operand`, `near`),
// and which uses are refused (`restrictions`).
import { badOptions, shown } from '@muster/base';
import { likenessOf } from '../columns.ts';
import type { Connection } from '../driver.ts';
import { identifier, sql, type Sql } from '../statement.ts';
import { maxDigits, needsPlaces, type Places, wideDecimal } from './decimal-places.ts';
import type { ForeignColumn } from './foreign-column.ts';
import type { Dialect } from './foreign-tables.ts';
import { languageOf } from './language-order.ts';
import { postgresTerms, sqliteTerms, sqliteTime } from './term-lists.ts';
import { keptColumns, keptSample } from './postgres-facts.ts';
import { literal } from './tree.ts';

export const sqliteDialect: Dialect = { columnsOf: sqliteColumns, sampleOf: sqliteSample, terms: sqliteTerms };
export const postgresDialect: Dialect = {
  columnsOf: (connection, table) => keptColumns(connection, table, () => postgresColumns(connection, table)),
  sampleOf: keptSample,
  terms: postgresTerms,
};

/** Equal texts are equal in every collation. The database may find more of them, which DuckDB drops. */
const equalTexts: NonNullable<ForeignColumn['near']> = (name, operator, texts) =>
  /^(=|IN)$/.test(operator) && !texts.join().includes('\0') ? sql`${name} IN (${sql.join(texts)})` : undefined;

/** A stored time may have an offset, so the bound is moved outwards by more than that. */
const nearTimes: ForeignColumn['near'] = (name, operator, [text = '']) => {
  if (!/^[<>]=?$/.test(operator) || !/^[1-8]\d{3}-\d\d-\d\d(?! \(BC)/.test(text)) return undefined;
  const bound = sql`date(${text.slice(0, 10)}, ${operator.startsWith('<') ? '+3 days' : '-3 days'})`;
  return sql`(${name} ${sql.raw(operator)} ${bound} OR ${name} NOT GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]*')`;
};

/** `type`: the declared one. Decimals are stored as floats, which keep 15 digits apart, and times as texts of many forms. */
function sqliteOperand(type: string, encoding: string): ForeignColumn['operand'] {
  if (/^(BIGINT|DOUBLE)$/.test(type)) return (name) => ({ value: name });
  if (type === 'VARCHAR' && encoding === 'UTF-8') return (name) => ({ value: sql`${name} COLLATE BINARY` });
  if (type === 'BOOLEAN') return (name) => ({ value: name, unusual: sql`${name} NOT IN (0, 1)` });
  if (/^(DATE|TIMESTAMP)$/.test(type)) return (name) => sqliteTime(name, type === 'DATE');
  const [, digits, places] = /^DECIMAL\((\d+),(\d+)\)$/.exec(type) ?? [];
  if (!(Number(digits) <= 15)) return undefined;
  const factor = sql.raw(`1e${places}`);
  return (name) => ({
    value: sql`round(${name} * ${factor}) / ${factor}`,
    unusual: sql`typeof(${name}) IN ('text', 'blob') OR abs(${name} * ${factor} - round(${name} * ${factor})) > 1e-3`,
  });
}

/** DuckDB would drop an offset. SQLite's own functions turn such a time into UTC. */
const inUtc = (cell: string): string =>
  `if(regexp_matches(${cell}, ':[0-9.]+ ?[+-][0-9:]+$'), timezone('UTC', ${cell}::TIMESTAMPTZ), ${cell}::TIMESTAMP)`;

const misfit = (table: string, name: string, type: string, value: unknown): Error =>
  badOptions(
    `The column "${name}" of "${table}" counts as ${type}, but has the value ${shown(value)}; correct it, or cast it in a view.`,
  );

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

async function sqliteColumns(connection: Connection, table: string): Promise<ForeignColumn[]> {
  // A virtual table does not enforce NOT NULL. A primary key with an index of its own is no rowid, and may be null.
  const { rows } = await connection.run(sql`SELECT name, upper(type) AS declared,
    NOT (("notnull" OR (pk = 1 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(${table}) WHERE origin = 'pk')))
      AND EXISTS (SELECT 1 FROM pragma_table_list(${table}) WHERE type = 'table')) AS nullable,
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
    const stored = known === undefined ? await storedTypes(connection, table, name) : [known];
    const [type = '"NULL"'] = stored;
    const isTime = /^(DATE|TIMESTAMP)/.test(type);
    columns.push({
      name,
      type,
      isNullable: Number(nullable) !== 0,
      restrictions: await sqliteRestrictions(connection, table, name, stored),
      selected: (own) => sql`+${own}`,
      operand: sqliteOperand(known ?? '', encoding),
      near: isTime ? nearTimes : known === 'VARCHAR' ? equalTexts : undefined,
      // Texts and blobs sort after numbers.
      misfit: (own) => sql`max(+${own})`,
      ...(type === 'BLOB' && { decoded: (cell: string) => `unhex(${cell})` }),
      ...(type === 'TIMESTAMP' && { decoded: inUtc }),
      textOf(value) {
        if (type === 'BLOB' && typeof value === 'string') return Buffer.from(value).toString('hex');
        if (type === 'BLOB' && value instanceof Uint8Array) return Buffer.from(value).toString('hex');
        const fits = type === 'BIGINT' ? typeof value === 'bigint' : type !== 'BLOB' && !(value instanceof Uint8Array);
        // DuckDB would take an offset after a space for the name of a zone.
        if (isTime && typeof value === 'string') return value.replace(/ (?=[+-][\d:]+$)/, '');
        if (digits && typeof value === 'number' && !hasPlaces(value, Number(scale)))
          throw misfit(table, name, type, value);
        if (fits && (typeof value === 'string' ? !/^(DOUBLE|DECIMAL)/.test(type) : !isTime)) return String(value);
        throw misfit(table, name, type, value);
      },
    });
  }
  return columns;
}

async function sqliteSample(connection: Connection, _table: string, query: Sql): Promise<string[]> {
  const { rows } = await connection.run(query);
  return [...new Set(rows.flatMap(({ cell }) => (cell === null ? [] : String(cell as string))))];
}

/** SQLite stores a decimal as a float, whatever its scale. Sums of floats are off in their last digits. */
const hasPlaces = (value: number, places: number): boolean =>
  Math.abs(value - Number(value.toFixed(places))) <= 1e-9 * Math.max(Math.abs(value), 10 ** -places);

/** A column without a known type, as in many views, has those of its values. The first can hold the others. */
async function storedTypes(connection: Connection, table: string, name: string): Promise<string[]> {
  const { rows } = await connection.run(
    sql`SELECT DISTINCT typeof(${identifier(name)}) AS stored FROM ${identifier(table)}`,
  );
  const types = Object.entries({ blob: 'BLOB', text: 'VARCHAR', real: 'DOUBLE', integer: 'BIGINT' });
  return types.filter(([stored]) => rows.some((row) => row['stored'] === stored)).map(([, type]) => type);
}

async function sqliteRestrictions(
  connection: Connection,
  table: string,
  name: string,
  [type, ...others]: readonly string[],
): Promise<ForeignColumn['restrictions']> {
  if (type !== 'DOUBLE' && others.length > 0) return [{ kind: 'printed', has: 'values of several types' }];
  if (type !== 'VARCHAR') return [];
  // This fails for a collation that only another program defines.
  const likeness = await likenessOf(connection, sql`SELECT * FROM ${identifier(table)}`, name).catch(() => 'nothing');
  if (likeness === 'order') return [];
  return [{ kind: likeness === 'equality' ? 'order' : 'comparison', has: 'a collation of its own' }];
}

/** The built-in types that DuckDB has too. Any other is the text that PostgreSQL prints. */
const postgresTypes = new Map(
  Object.entries({
    bool: 'BOOLEAN',
    int2: 'SMALLINT',
    int4: 'INTEGER',
    int8: 'BIGINT',
    float4: 'FLOAT',
    float8: 'DOUBLE',
    numeric: wideDecimal(),
    money: wideDecimal(),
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
    text: 'VARCHAR',
    varchar: 'VARCHAR',
    bpchar: 'VARCHAR',
    name: 'VARCHAR',
  }),
);

interface PostgresColumn {
  readonly name: string;
  /** Of the items, if it is an array. Unless it is built in or citext, it begins with its schema. */
  readonly base: string;
  readonly modifier: number;
  readonly list: boolean;
  readonly nullable: boolean;
  /** Of an enum, as JSON. */
  readonly labels: string | null;
  /** Whether the bytes of texts sort as their code points do. */
  readonly utf8: boolean;
  /** The collation of its texts, or of those that are made from it. Null: it sorts by code point. */
  readonly collation: string | null;
  readonly deterministic: boolean;
  /** Whether the column or its type names a collation. */
  readonly stated: boolean;
  /** If the collation is ICU's, and has no rules of its own. */
  readonly locale: string | null;
}

/** NOT NULL holds only in plain tables, and only once it is validated. Children and partitions may lack it, or be foreign. */
const mayHaveNull = sql`NOT a.attnotnull OR EXISTS (
  WITH RECURSIVE family(id) AS (SELECT a.attrelid UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = id)
  SELECT FROM family JOIN pg_class r ON r.oid = id JOIN pg_attribute m ON m.attrelid = id AND m.attname = a.attname
  WHERE r.relkind NOT IN ('r', 'p') OR NOT m.attnotnull OR EXISTS (
    SELECT FROM pg_constraint WHERE conrelid = id AND contype = 'n' AND NOT convalidated AND m.attnum = ANY(conkey)))`;

/** The default collation is tried, since some C libraries sort by code point whatever its name. */
const sortsByCodePoint = sql`CASE c.collprovider WHEN 'd' THEN 'B' < 'a' AND 'a-c' < 'ab' AND '10' < '2' AND 'Z' < '_'
  ELSE c.collprovider = 'b' OR (c.collprovider = 'c' AND c.collcollate ~* '^(C|POSIX|C[.]UTF-?8)$') END`;

/** The ICU locale of a collation. The catalog's columns for it have other names in each version of PostgreSQL. */
const icuLocale = sql`CASE c.collprovider
  WHEN 'i' THEN (SELECT coalesce(j->>'colllocale', j->>'colliculocale', j->>'collcollate') FROM to_jsonb(c) j WHERE j->>'collicurules' IS NULL)
  WHEN 'd' THEN (SELECT coalesce(j->>'datlocale', j->>'daticulocale') FROM pg_database d, to_jsonb(d) j
    WHERE datname = current_database() AND j->>'datlocprovider' = 'i' AND j->>'daticurules' IS NULL) END`;

async function postgresColumns(connection: Connection, table: string): Promise<ForeignColumn[]> {
  const { rows } = await connection.run(sql`SELECT a.attname::text AS name, item.oid <> own.oid AS list,
      CASE WHEN item.typnamespace = 'pg_catalog'::regnamespace OR item.typname = 'citext' THEN item.typname::text
        ELSE concat(item.typnamespace::regnamespace, '.', item.typname) END AS base,
      greatest(a.atttypmod, named.typtypmod) AS modifier, ${mayHaveNull} AS nullable,
      getdatabaseencoding() IN ('UTF8', 'SQL_ASCII') AS utf8, c.collisdeterministic AS deterministic,
      c.collprovider <> 'd' AS stated, ${icuLocale} AS locale,
      CASE WHEN NOT (${sortsByCodePoint} AND getdatabaseencoding() IN ('UTF8', 'SQL_ASCII', 'LATIN1')) THEN c.collname::text END AS collation,
      (SELECT json_agg(enumlabel ORDER BY enumsortorder)::text FROM pg_enum WHERE enumtypid = item.oid) AS labels
    FROM pg_attribute a JOIN pg_type named ON named.oid = a.atttypid
      JOIN pg_type own ON own.oid = coalesce(nullif(named.typbasetype, 0), named.oid)
      JOIN pg_type item ON item.oid = CASE own.typcategory WHEN 'A' THEN coalesce(nullif(own.typelem, 0), own.oid) ELSE own.oid END
      JOIN pg_collation c ON c.oid = coalesce(nullif(a.attcollation, 0), 'pg_catalog.default'::regcollation)
    WHERE a.attrelid = to_regclass(quote_ident(${table})) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`);
  return (rows as unknown as PostgresColumn[]).map((column) => postgresColumn(table, column));
}

function postgresRestrictions({
  base,
  list,
  labels,
  collation,
  deterministic,
  stated,
  locale,
}: PostgresColumn): ForeignColumn['restrictions'] {
  const collated = collation === 'default' ? 'the collation of the database' : `the collation ${collation}`;
  if (!deterministic) return [{ kind: 'opaque', has: collated }];
  const has = `the type ${base}${list ? '[]' : ''}`;
  const language = locale === null ? undefined : languageOf(locale);
  const plain = stated ? [{ kind: 'stated', has } as const] : [];
  const ordered = collation === null ? plain : [{ kind: 'order', has: collated, language } as const];
  if (labels) return [{ kind: 'enum', has }];
  if (/^(text|varchar|name)$/.test(base)) return ordered;
  if (base === 'bpchar') return [{ kind: list ? 'opaque' : 'padding', has: 'the type char(n)' }, ...ordered];
  if (base === 'citext') return [{ kind: 'citext', has }, ...ordered];
  if (base === 'json' || base === 'jsonb') return [{ kind: 'json', has }, ...ordered];
  if (postgresTypes.has(base) && !(list && /^(bytea|interval)$/.test(base))) return [];
  // Equal addresses are printed alike, but a cast to text adds a mask, and a statement may spell them in other ways.
  return [{ kind: base === 'inet' ? 'address' : 'printed', has }, ...ordered];
}

/** How PostgreSQL compares a column as DuckDB would. */
function postgresComparisons({ base, list, labels, utf8, stated }: PostgresColumn): Partial<ForeignColumn> {
  const plain = { operand: (name: Sql) => ({ value: name }) };
  if (list) return {};
  if (/^(int[248]|float8|numeric|date|timestamp(tz)?|uuid|bool)$/.test(base)) return plain;
  if (labels) {
    // It would refuse a text that is no label.
    const isLabel = (text: string): boolean => (JSON.parse(labels) as string[]).includes(text);
    return {
      ...(utf8 && plain),
      near: (name, operator, texts) => (texts.every(isLabel) ? equalTexts(name, operator, texts) : undefined),
    };
  }
  if (!/^(text|varchar|bpchar|citext)$/.test(base)) return {};
  if (!utf8) return { near: equalTexts };
  // In the collation of a database, only the same bytes are equal.
  if (/^(text|varchar)$/.test(base) && !stated) return plain;
  return { near: equalTexts, operand: (name) => ({ value: sql`${name}::text COLLATE "C"` }) };
}

/** `planned`: the type that a statement has for it. */
function postgresColumn(table: string, column: PostgresColumn, planned = ''): ForeignColumn {
  const { name, base, modifier, labels } = column;
  const [digits, scale] = [(modifier - 4) >> 16, (modifier - 4) & 0xffff];
  const isFixed = base === 'numeric' && modifier >= 0 && digits <= maxDigits && scale <= digits;
  const isOpen = base === 'numeric' && !isFixed;
  const places = Math.max(9, Number(/^DECIMAL\(38,(\d+)\)/.exec(planned)?.[1] ?? 0));
  const labelled = labels && `ENUM(${(JSON.parse(labels) as string[]).map(literal).join(', ')})`;
  const decimal = isFixed ? `DECIMAL(${digits},${scale})` : wideDecimal(places);
  const type = base === 'numeric' ? decimal : (labelled ?? postgresTypes.get(base) ?? 'VARCHAR');
  const textOf = (value: unknown): string => {
    const text = value as string;
    // DuckDB would drop the era of a timestamp.
    if ((base === 'numeric' && /NaN|Infinity/.test(text)) || (/^(date|timestamp)/.test(base) && text.includes(' BC')))
      throw misfit(table, name, type, text);
    if (isOpen) checkDigits(text, { table, column: name, places });
    return text;
  };
  return {
    name,
    isNullable: column.nullable,
    restrictions: postgresRestrictions(column),
    textOf,
    ...(isOpen && { as: (other: string) => postgresColumn(table, column, other) }),
    ...postgresCell(type, column),
    ...postgresComparisons(column),
  };
}

/** `text` is one number, or an array of them. */
function checkDigits(text: string, planned: Places): void {
  for (const [number, whole = '', fraction = ''] of text.matchAll(/0*(\d+)(?:\.(\d*[1-9])?0*)?/g)) {
    const places = Math.max(planned.places, fraction.length);
    if ((whole === '0' ? 0 : whole.length) + places > maxDigits)
      throw misfit(planned.table, planned.column, wideDecimal(planned.places), number);
    if (places > planned.places) throw needsPlaces({ ...planned, places });
  }
}

function postgresCell(
  type: string,
  { base, list }: PostgresColumn,
): Pick<ForeignColumn, 'type' | 'selected' | 'decoded'> {
  const value = (name: Sql): Sql => (base === 'money' ? sql`${name}::numeric${sql.raw(list ? '[]' : '')}` : name);
  const column = { type, selected: (name: Sql) => sql`${value(name)}::text` };
  if (base === 'inet' && !list) return { type, selected: (name) => sql`abbrev(${name})` };
  if (list && /^(BLOB|INTERVAL)$/.test(type)) return { ...column, type: 'VARCHAR' };
  if (list)
    return {
      type: `${type}[]`,
      selected: (name) => sql`to_json(${value(name)}${sql.raw(type.startsWith('DECIMAL') ? '::text[]' : '')})::text`,
      decoded: (cell) => `${cell}::JSON`,
    };
  if (type === 'BLOB')
    return { type, selected: (name) => sql`encode(${name}, 'hex')`, decoded: (cell) => `unhex(${cell})` };
  return type === 'INTERVAL' ? { type, selected: intervalText } : column;
}

function intervalText(value: Sql): Sql {
  const part = (unit: string): Sql => sql`extract(${sql.raw(unit)} FROM ${value})::bigint`;
  return sql`(${part('year')} * 12 + ${part('month')}) || ' months ' || ${part('day')} || ' days ' ||
    ((${part('hour')} * 60 + ${part('minute')}) * 60000000 + ${part('microseconds')}) || ' microseconds'`;
}
