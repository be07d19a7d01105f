// Binds JavaScript values to a DuckDB statement with exact types. DuckDB gives a parameter the type of its value, not the type that the
// statement expects there.
import type * as Api from '@duckdb/node-api';
import { badOptions, isObject, shown } from '@muster/base';
import { Insert } from './inserts.ts';
import { numbered, sql, Sql } from './statement.ts';

type Binding = [text: string, values?: Api.DuckDBValue[], types?: Api.DuckDBType[]];

/** With more values than this, an insert binds each column as one list. DuckDB plans each cell of VALUES by itself. */
const maxCells = 1_000;

export async function bindingOf(api: typeof Api, handle: Api.DuckDBConnection, statement: Sql): Promise<Binding> {
  const insert = statement.values.length > maxCells ? Insert.of(statement) : undefined;
  const inLists = insert && (await withLists(api, handle, insert));
  if (inLists) return [numbered(inLists), ...parametersOf(api, inLists)];
  return [numbered(statement), ...parametersOf(api, statement, await instantsIn(handle, statement))];
}

async function withLists(api: typeof Api, handle: Api.DuckDBConnection, insert: Insert): Promise<Sql | undefined> {
  const columns = insert.columns();
  // A row of VALUES shows the casts that a list hides.
  const row = insert.withRow(columns.map(sampleOf));
  const [instants, prepared] = [await instantsIn(handle, row), await handle.prepare(numbered(row))];
  const targets = columns.map((_, at) =>
    instants.has(at) ? api.DuckDBTypeId.TIMESTAMP_TZ : prepared.parameterTypeId(at + 1),
  );
  prepared.destroySync();
  const lists = columns.map((column, at) => listOf(api, column, targets[at]));
  return lists.includes(undefined) ? undefined : insert.withSelect(lists.map((list) => sql`unnest(${list})`));
}

/** The driver makes a native object for each item of a list, so one text of JSON is much cheaper. Undefined: the items are too unlike. */
function listOf(api: typeof Api, items: readonly unknown[], target: Api.DuckDBTypeId | undefined): Sql | undefined {
  const fromJson = (all: readonly unknown[], type: string): Sql => sql`from_json(${sql.json(all)}, ${`["${type}"]`})`;
  const areAll = (types: RegExp): boolean => items.every((item) => item === null || types.test(typeof item));
  if (target === api.DuckDBTypeId.VARCHAR && items.some(isPrintedOtherwise)) return undefined;
  // As a double, 1 would become '1.0' in a column of text. In JSON each number keeps its own type, but rounds to a decimal in another way.
  const type = commonTypeOf(api, items, target === api.DuckDBTypeId.TIMESTAMP_TZ);
  if (areAll(/number|bigint/) && items.every(isExactInJson))
    return fromJson(items, type === api.DOUBLE && target === api.DuckDBTypeId.DECIMAL ? 'DOUBLE' : 'JSON');
  if (type === undefined && !areAll(/number|bigint|string/)) return undefined;
  if (type === undefined || type === api.VARCHAR)
    return fromJson(
      items.map((item) => (item === null ? null : String(item))),
      'VARCHAR',
    );
  const fits = /^(?:BOOLEAN|TIMESTAMP[ A-Z]*)$/.test(String(type)) && items.every(isExactInJson);
  return fits ? fromJson(items, String(type)) : sql`${items}`;
}

/** DuckDB has its own spelling for such numbers, as in 1e-07. */
const isPrintedOtherwise = (item: unknown): boolean =>
  typeof item === 'number' && item !== 0 && !(Math.abs(item) >= 1e-4 && Math.abs(item) < 2 ** 53);

function isExactInJson(item: unknown): boolean {
  if (typeof item === 'number') return Number.isFinite(item) && !Object.is(item, -0);
  if (typeof item === 'bigint') return item === BigInt.asIntN(64, item);
  return !(item instanceof Date) || (item.getUTCFullYear() > 0 && item.getUTCFullYear() < 10_000);
}

const sampleOf = (list: unknown): unknown => (list as unknown[]).find((item) => item !== null) ?? null;

/** The values, and the types of those that the driver would cut to fit an integer. `instants`: the indexes of Dates that are a timestamptz. */
export function parametersOf(
  api: typeof Api,
  { values }: Sql,
  instants: ReadonlySet<number> = new Set(),
): [Api.DuckDBValue[]?, Api.DuckDBType[]?] {
  if (values.length === 0) return [];
  const types = values.map((value, at) => {
    const type = typeOf(api, value, instants.has(at));
    if (type !== undefined) return type;
    throw badOptions(`A list of DuckDB needs items of one type; got ${shown(value)}. For JSON, use sql.json.`);
  });
  return [values.map((value, at) => valueOf(api, value, types[at] as Api.DuckDBType)), types];
}

/** Undefined: it is a list whose items have no common type that keeps them exact. */
function typeOf(api: typeof Api, value: unknown, isInstant = false): Api.DuckDBType | undefined {
  if (value === null) return api.SQLNULL;
  if (typeof value === 'string') return api.VARCHAR;
  if (typeof value === 'boolean') return api.BOOLEAN;
  if (typeof value === 'number')
    return !Number.isSafeInteger(value) ? api.DOUBLE : Math.abs(value) < 2 ** 31 ? api.INTEGER : api.BIGINT;
  if (typeof value === 'bigint')
    return value === BigInt.asIntN(64, value)
      ? api.BIGINT
      : value === BigInt.asIntN(128, value)
        ? api.HUGEINT
        : api.VARCHAR;
  if (value instanceof Date) return isInstant ? api.TIMESTAMPTZ : api.TIMESTAMP;
  if (!Array.isArray(value)) return api.BLOB;
  const type = commonTypeOf(api, value, isInstant);
  return type && api.LIST(type);
}

function commonTypeOf(api: typeof Api, all: readonly unknown[], isInstant: boolean): Api.DuckDBType | undefined {
  const items = all.filter((item) => item !== null);
  if (items.length === 0) return api.SQLNULL;
  if (items.every(Array.isArray)) return typeOf(api, items.flat(), isInstant);
  const types = new Set<Api.DuckDBType | undefined>();
  for (const item of items) types.add(typeOf(api, item, isInstant));
  if (types.size === 1) return [...types][0];
  if (types.has(api.DOUBLE)) return items.every((item) => typeof item === 'number') ? api.DOUBLE : undefined;
  const integers = [api.HUGEINT, api.BIGINT, api.INTEGER].filter((type) => types.has(type));
  return integers.length === types.size ? integers[0] : undefined;
}

function valueOf(api: typeof Api, value: unknown, type: Api.DuckDBType): Api.DuckDBValue {
  if (value === null) return null;
  if (type.typeId === api.DuckDBTypeId.LIST)
    return api.listValue((value as unknown[]).map((item) => valueOf(api, item, type.valueType)));
  if (value instanceof Date)
    return (type === api.TIMESTAMP ? api.timestampValue : api.timestampTZValue)(BigInt(value.getTime()) * 1_000n);
  if (type === api.BIGINT || type === api.HUGEINT) return BigInt(value as number);
  if (type === api.VARCHAR) return String(value);
  return value instanceof Uint8Array ? api.blobValue(value) : (value as Api.DuckDBValue);
}

export const hasDate = (value: unknown): boolean =>
  value instanceof Date || (Array.isArray(value) && value.some(hasDate));

/** Stands for the Date with the index 0 in a plan, in µs. No statement has such a time of its own. */
const firstMark = 7_777_777_000_000_000;

const ownCast = /^\s*(?:::|as\s)\s*timestamp(?:tz|\s+with\s+time\s+zone)/i;

/**
 * A Date is bound as a timestamp in UTC. DuckDB would turn that into a timestamptz by the zone of the session, so this finds the Dates that
 * its plan casts so. The types of a prepared statement would not do: one `$1 - INTERVAL 1 DAY` leaves them all unknown.
 */
async function instantsIn(handle: Api.DuckDBConnection, { texts, values }: Sql): Promise<Set<number>> {
  const instants = new Set<number>();
  if (!values.some(hasDate)) return instants;
  // The plan has only the result of a cast in the arguments of a table function.
  for (const at of values.keys()) if (ownCast.test(texts[at + 1] as string)) instants.add(at);
  const literals = values.map((value, at) => sql.raw(literalOf(value, firstMark + at)));
  // The plan of ANY casts the items of the list in another place.
  const text = numbered(new Sql(texts, literals)).replaceAll(
    /=\s*any\s*\(\s*\[(make_timestamp\([^\]]*)]\s*\)/gi,
    ' IN ($1)',
  );
  const zone = await handle.runAndReadAll("SELECT current_setting('TimeZone')");
  if (zone.value(0, 0) === 'UTC') return instants;
  const plan = await handle.runAndReadAll('SELECT json_serialize_plan($1::varchar)', [text]);
  JSON.parse(plan.value(0, 0) as string, (_, node: unknown) => {
    const { type, return_type: to } = (isObject(node) ? node : {}) as { type?: unknown; return_type?: unknown };
    if (type !== 'OPERATOR_CAST' || !JSON.stringify(to).includes('TIMESTAMP WITH TIME ZONE')) return node;
    const cast = JSON.stringify(node);
    // With a column in it, the Date has met a plain timestamp first.
    if (!cast.includes('"BOUND_REF"'))
      for (const [mark] of cast.matchAll(/\b7777777\d{9}\b/g)) instants.add(Number(mark) - firstMark);
    return node;
  });
  return instants;
}

/** Only for a plan, which never runs. */
function literalOf(value: unknown, mark: number): string {
  // A constant might be computed before the plan is printed.
  if (value instanceof Date) return `make_timestamp(${mark} + random()::bigint)`;
  if (Array.isArray(value))
    return `[${(hasDate(value) ? [sampleOf(value)] : value).map((item) => literalOf(item, mark)).join()}]`;
  if (typeof value === 'string') return `'${value.replaceAll("'", "''").replaceAll('\0', '')}'`;
  if (value instanceof Uint8Array) return "''::blob";
  return typeof value === 'number' && !Number.isSafeInteger(value) ? `'${value}'::double` : `(${String(value)})`;
}
