// Random requests to examples/analytics, and the same in plain SQL for one database. That SQL uses none of the example's translations.
import type { Life } from '@muster/rexi/testing';
import { inspect, isDeepStrictEqual } from 'node:util';

export type Rows = readonly Record<string, unknown>[];
export type Database = Record<'grouped' | 'merged' | 'small', (sql: string, options?: object) => Promise<Rows>> & {
  streamed(sql: string, options: object): AsyncIterable<Rows>;
};
export interface Connection {
  run(sql: string): Promise<{ getRows(): Promise<unknown[][]> }>;
}

const texts = ['', 'a', 'B', 'a ', '10', '9', '[1]', 'é', '😀', 'ｱ', '\u{e000}', "it's"];
const times = [
  '1969-12-31 23:59:59.999999',
  '1970-01-01',
  '1970-01-01 00:00:00.5',
  '0001-01-01',
  'infinity',
  '-infinity',
];
const signed = (bits: bigint): string[] =>
  [0n, 9n, 10n, -10n, 2n ** bits - 1n, 2n ** bits - 2n, -(2n ** bits)].map(String);
const unsigned = (bits: bigint): string[] => signed(bits).filter((text) => !text.startsWith('-'));

/** The values of each type. Doubles add up without rounding, in any order. */
const usual: Readonly<Record<string, readonly string[]>> = {
  BOOLEAN: ['true', 'false'],
  TINYINT: signed(7n),
  SMALLINT: signed(15n),
  INTEGER: signed(31n),
  BIGINT: signed(63n),
  HUGEINT: signed(100n),
  UTINYINT: unsigned(8n),
  USMALLINT: unsigned(16n),
  UINTEGER: unsigned(32n),
  UBIGINT: unsigned(64n),
  UHUGEINT: unsigned(128n),
  'DECIMAL(4,2)': ['0', '-0.05', '0.05', '0.1', '9', '10', '-10'],
  'DECIMAL(18,0)': signed(59n),
  'DECIMAL(38,10)': ['0', '0.1', '-0.0000000001', '12345678901234567890.1', '12345678901234567890.1000000001'],
  FLOAT: ['0', '-0.0', '0.1', '-2.5', 'inf'],
  DOUBLE: ['0', '-0.0', '0.5', '-0.5', '9', '10', 'inf', '-inf'],
  VARCHAR: texts,
  BLOB: ['', 'a', String.raw`\x00`, String.raw`\xFF`, String.raw`a\x00`],
  DATE: ['1969-12-31', '1970-01-01', '1582-10-10', '0001-01-01', '9999-12-31'],
  TIMESTAMP: times,
  TIMESTAMPTZ: [...times, '1970-01-01 09:00:00+09'],
  TIME: ['00:00:00', '09:00:00', '09:00:00.5', '09:00:00.05', '24:00:00'],
  UUID: ['0', '7', '8', 'f'].map((digit) => digit.repeat(32)),
  "ENUM('z', 'a')": ['z', 'a'],
  INTERVAL: ['1 month', '30 days', '99 days', '100 days'],
  'INTEGER[]': ['[]', '[1]', '[NULL]', '[1, 2]'],
  TIMETZ: ['09:00:00+09', '01:00:00+00'],
};
/** Values that may get a request refused. They have columns of their own, so that most requests are answered. */
const rare = { DOUBLE: ['nan'], DATE: ['infinity', '-infinity'], TIMESTAMP: ['10000-01-01', '0044-03-15 (BC)'] };
const columns = [
  ...Object.entries(usual),
  ...Object.entries(rare).map(([type, values]) => [type, [...values, ...(usual[type] ?? [])]] as const),
].map(([type, values], at) => ({ name: `c${at}`, type, values }));
type Column = (typeof columns)[number];
/** Texts and decimals need the most translation, so requests pick them more often. */
const likely = columns.flatMap((column) => Array<Column>(/VARCHAR|DECIMAL/.test(column.type) ? 4 : 1).fill(column));

const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;
const isNumeric = (type: string): boolean => /INT$|INTEGER$|DECIMAL|DOUBLE/.test(type);

/** A value of JavaScript, and what it means in SQL. */
type Value = readonly [unknown, string];
const numbers: readonly Value[] = [
  ...[0, 1, 9, -10, 2 ** 31, 2n ** 63n - 2n].map((value): Value => [value, String(value)]),
  ...[0.5, 0.1, 1e300, Infinity, -Infinity, NaN].map((value): Value => [value, `'${value}'::DOUBLE`]),
];
const others: readonly Value[] = [
  [null, 'NULL'],
  [true, 'true'],
  [new Date(-1), "TIMESTAMP '1969-12-31 23:59:59.999'"],
  [new Date(0), "TIMESTAMP '1970-01-01'"],
  [Buffer.from('a'), "'a'::BLOB"],
  [Buffer.alloc(0), "''::BLOB"],
  ['a\0b', "'a' || chr(0) || 'b'"],
  [2n ** 128n - 1n, `'${2n ** 128n - 1n}'::UHUGEINT`],
  [[1, null, 2n ** 70n], `'[1,null,"${2n ** 70n}"]'`],
  [[NaN], "'[NaN]'"],
];

/** Makes the table `t` in the database of the connection, and a file with a part of it for each shard. */
export async function makeTables(life: Life, one: Connection, files: readonly string[]): Promise<void> {
  const cell = ({ values }: Column): string => (life.int(4) === 0 ? 'NULL' : quoted(life.pick(values)));
  const rows = Array.from({ length: 40 }, (_, id) => `(${id}, ${life.int(files.length)}, ${columns.map(cell).join()})`);
  const types = columns.map(({ name, type }) => `${name} ${type}`);
  await one.run(`CREATE OR REPLACE TABLE t (id INTEGER, shard INTEGER, ${types.join()})`);
  for (const row of rows) await one.run(`INSERT INTO t VALUES ${row}`);
  for (const [at, file] of files.entries())
    await one.run(`ATTACH ${quoted(file)} AS f; CREATE TABLE f.t AS FROM t WHERE shard = ${at}; DETACH f`);
}

interface Request {
  readonly way: keyof Database;
  readonly sql: string;
  readonly options: object;
  /** The same for one database. */
  readonly plain: string;
  readonly isSorted: boolean;
}

function boundFor(life: Life, { type, values }: Column): Value {
  const kind = life.int(8);
  if (kind === 0) return life.pick(others);
  if (kind === 1 || (kind < 5 && isNumeric(type))) return life.pick(numbers);
  const text = life.pick(values);
  // DuckDB reads digits that are too large for a HUGEINT as a DOUBLE.
  if (type === 'UHUGEINT') return [text, `${quoted(text)}::UHUGEINT`];
  return [text, isNumeric(type) && /\d/.test(text) ? text : quoted(text)];
}

function measureOf(life: Life, name: string): { name: string; column: Column; sql: string; how: string } {
  const numeric = columns.filter(({ type }) => isNumeric(type) && type !== 'UHUGEINT');
  const how = life.pick(['sum', 'min', 'max']);
  const column = life.pick(how === 'sum' ? numeric : likely);
  const filter = life.pick(['', '', ' FILTER (id % 5 = 0)']);
  const isCount = how === 'sum' && life.int(4) === 0;
  const sql = isCount ? `nullif(count(${column.name})${filter}, 0)::INTEGER` : `${how}(${column.name})${filter}`;
  return { name, column, sql: `${sql} AS ${name}`, how };
}

function requestOf(life: Life): Request {
  const way = life.pick(['grouped', 'grouped', 'grouped', 'streamed', 'merged', 'merged', 'small'] as const);
  const isGrouped = way === 'grouped' || way === 'streamed';
  const compared = life.pick(likely);
  const hasValue = way === 'small' || life.int(4) === 0;
  const isSelected = way === 'small' || life.int(2) === 0;
  const [value, literal] = isSelected ? life.pick([...numbers, ...others]) : boundFor(life, compared);
  const selected = life.list(life.int(3), () => life.pick(likely).name);
  if (way === 'small') selected.length = 0;
  if (hasValue && isSelected) selected.push('$1');
  if (way === 'merged') selected.push('id');
  const by = selected.map((_, at) => `k${at}`);
  const measures = isGrouped ? ['m0', 'm1'].slice(life.int(2)).map((name) => measureOf(life, name)) : [];
  const filter =
    hasValue && !isSelected ? `${compared.name} >= $1` : life.pick(['true', 'true', 'shard = 1', 'id < 0']);
  const list = [...selected.map((sql, at) => `${sql} AS k${at}`), ...measures.map(({ sql }) => sql)].join();
  const groups = isGrouped && by.length > 0 ? `GROUP BY ${by.join()}` : '';
  const sql = way === 'small' ? `SELECT ${list}` : `SELECT ${list} FROM t WHERE ${filter} ${groups}`;

  const where = measures
    .filter(() => life.int(3) === 0)
    .map(({ name, column }) => {
      const [bound, text] = boundFor(life, column);
      const relation = life.pick(bound === null ? ['=', '!='] : ['=', '!=', '<', '<=', '>', '>=']);
      const plain = bound === null ? `IS ${relation === '=' ? '' : 'NOT'} NULL` : `${relation} (${text})`;
      return { given: [name, relation, bound], plain: `${name} ${plain}` };
    });
  const orderBy = life.list(way === 'small' ? 0 : life.int(3), () => ({
    field: life.pick([...by, ...measures.map(({ name }) => name)]),
    ...life.pick([{}, { direction: 'asc' }, { direction: 'desc' }]),
    ...life.pick([{}, { nulls: 'first' }, { nulls: 'last' }]),
  })) as { field: string; direction?: string; nulls?: string }[];
  if (way === 'merged') orderBy.push({ field: by.at(-1) ?? '' });
  const limit = life.pick([undefined, undefined, undefined, 0, 1, 3, 10]);
  const skip = way === 'merged' ? life.pick([0, 0, 2]) : 0;
  const order = orderBy.map(
    ({ field, direction = '', nulls }) => `${field} ${direction} ${nulls ? `NULLS ${nulls}` : ''}`,
  );
  const options = {
    ...(hasValue && { values: [value] }),
    ...(isGrouped && { by, of: Object.fromEntries(measures.map(({ name, how }) => [name, how])) }),
    ...(where.length > 0 && { where: where.map(({ given }) => given) }),
    ...(orderBy.length > 0 && { orderBy }),
    ...(skip > 0 && { skip }),
    limit,
  };
  const plain = `FROM (${sql.replace('$1', () => `(${literal})`)}) WHERE ${['true', ...where.map((each) => each.plain)].join(' AND ')}
    ORDER BY ${[...order, ...by, '1'].join()} LIMIT ${limit ?? 1_000} OFFSET ${skip}`;
  return { way, sql, options, plain, isSorted: way !== 'streamed' || orderBy.length > 0 || limit !== undefined };
}

/** The rows as DuckDB prints them. A float stays a number. */
async function expectedOf(one: Connection, plain: string): Promise<unknown[][]> {
  const described = (await (await one.run(`DESCRIBE ${plain}`)).getRows()) as [string, string][];
  const printed = described.map(([name, type]) =>
    /^(FLOAT|DOUBLE)$/.test(type) ? name : type === 'BLOB' ? `lower(hex(${name}))` : `${name}::VARCHAR`,
  );
  const rows = await (await one.run(`SELECT ${printed.join()} FROM (${plain})`)).getRows();
  return rows.map((row) => row.map(textOf));
}

/** -0 becomes '0', which it equals in SQL. */
function textOf(value: unknown): string | null {
  if (value instanceof Date) return value.toJSON()?.replace('T00:00:00.000Z', '') ?? 'invalid';
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (Array.isArray(value)) return `[${value.map((item) => textOf(item) ?? 'NULL').join(', ')}]`;
  return value === null ? null : (value as { toString(): string }).toString();
}

async function answerOf(db: Database, { way, sql, options }: Request): Promise<Rows> {
  if (way !== 'streamed') return db[way](sql, options);
  const rows = [];
  for await (const batch of db.streamed(sql, options)) rows.push(...batch);
  return rows;
}

/** The refusals of the example and of Muster, and those of DuckDB itself. */
const refusal = /cannot (travel|be compared|compare|have)|NaN|where must be|(Binder|Conversion) Error/;

/** Makes one random request. @throws if its answer is another than that of one database */
export async function compareOne(life: Life, db: Database, one: Connection): Promise<'equal' | 'refused' | 'no SQL'> {
  const request = requestOf(life);
  const expected = await expectedOf(one, request.plain).catch(() => undefined);
  if (expected === undefined) return 'no SQL';
  const fail = (got: unknown): Error => new Error(inspect({ ...request, got, expected }, { depth: 5 }));
  let rows: Rows;
  try {
    rows = await answerOf(db, request);
  } catch (error) {
    if (refusal.test(String(error))) return 'refused';
    throw fail(String(error));
  }
  const got = rows.map((row) => Object.values(row).map(textOf));
  const lines = (all: unknown[][]): string[] => {
    const each = all.map((row) => JSON.stringify(row));
    return request.isSorted ? each : each.toSorted();
  };
  if (!isDeepStrictEqual(lines(got), lines(expected))) throw fail(got);
  return 'equal';
}
