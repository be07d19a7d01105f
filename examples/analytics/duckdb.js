// Opens DuckDB, and translates between its values and those that can travel.
import { inspect } from 'node:util';
import { DuckDBInstance, DuckDBTimestampTZValue, DuckDBTypeId, timestampValue } from '@duckdb/node-api';

// The driver would print a time in the zone of its machine, and so make two groups of one moment.
DuckDBTimestampTZValue.timezoneOffsetInMinutes = 0;

/** A database in memory, to which files are attached. All extensions that we need are built in, so it fetches none. */
export async function openDuckDb(settings = {}) {
  const duckDb = await DuckDBInstance.create(':memory:', {
    autoinstall_known_extensions: 'false',
    autoload_known_extensions: 'false',
    ...settings,
  });
  // All nodes must agree on when a day begins, and on what a `Date` in `values` means.
  await connected(duckDb, (connection) => connection.run(`SET GLOBAL TimeZone = 'UTC'`));
  return duckDb;
}

/** Runs `use` with a connection of its own. */
export async function connected(duckDb, use) {
  const connection = await duckDb.connect();
  try {
    return await use(connection);
  } finally {
    connection.close();
  }
}

/** A text as a literal of SQL, for statements that take no parameters. */
export const quoted = (text) => `'${text.replaceAll("'", "''")}'`;

/** Runs SQL with `values` for its $1, $2, … A list or an object arrives as JSON: write `$1::JSON::BIGINT[]`. */
export async function execute(connection, sql, values = []) {
  if (values.length === 0) return connection.run(sql);
  const statement = await connection.prepare(sql);
  for (const [at, value] of values.entries()) bind(statement, at + 1, value);
  return statement.run();
}

/** The driver would guess the types, and cut what does not fit. */
function bind(statement, at, value) {
  if (value === null) statement.bindNull(at);
  else if (typeof value === 'boolean') statement.bindBoolean(at, value);
  else if (typeof value === 'number' && value === (value | 0)) statement.bindInteger(at, value);
  else if (Number.isSafeInteger(value)) statement.bindBigInt(at, BigInt(value));
  else if (typeof value === 'number') statement.bindDouble(at, value);
  else if (typeof value === 'bigint' && value === BigInt.asIntN(128, value)) statement.bindHugeInt(at, value);
  else if (isText(value)) statement.bindVarchar(at, value);
  else if (value instanceof Uint8Array) statement.bindBlob(at, value);
  else if (isDate(value)) statement.bindTimestamp(at, timestampValue(BigInt(value.getTime()) * 1_000n));
  else if (isContainer(value)) statement.bindVarchar(at, JSON.stringify(inJson(value)));
  else
    throw new Error(
      `values cannot have ${inspect(value)}; pass bytes, or a well-formed text without NUL, and cast it in the SQL.`,
    );
}

const isText = (value) => typeof value === 'string' && value.isWellFormed() && !value.includes('\0');
const isDate = (value) => value instanceof Date && !Number.isNaN(value.getTime());
const isContainer = (value) => Array.isArray(value) || value?.constructor === Object;

function inJson(value) {
  if (value === null || Number.isFinite(value) || ['boolean', 'string'].includes(typeof value)) return value;
  if (typeof value === 'bigint') return String(value);
  if (isDate(value)) return value.toISOString();
  if (Array.isArray(value)) return Array.from(value, inJson);
  if (isContainer(value)) return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, inJson(one)]));
  throw new Error(`A list or an object in values cannot have ${inspect(value)}; pass a text, and cast it in the SQL.`);
}

/** Returns what makes a value of this type travel. A timestamp becomes a text, since a `Date` cannot hold its microseconds. */
function readerOf(name, type) {
  const refuse = (what) => {
    throw new Error(`The column ${name} has ${what}, which cannot travel; cast it to VARCHAR.`);
  };
  const id = DuckDBTypeId[type.typeId];
  if (/^(BOOLEAN|U?(TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|FLOAT|DOUBLE|VARCHAR)$/.test(id)) return (value) => value;
  if (/^(DECIMAL|TIME|UUID|ENUM|INTERVAL)$/.test(id)) return String;
  if (id === 'BLOB') return (value) => value.bytes;
  if (id === 'DATE')
    return ({ days }) => (Math.abs(days) <= 1e8 ? new Date(days * 86_400_000) : refuse('an infinite date'));
  // The texts of other years would sort in another way.
  if (/^TIMESTAMP(_TZ)?$/.test(id))
    return (value) =>
      /^(?!0000)\d{4}-\d\d-\d\d \d|infinity/.test(value) ? String(value) : refuse('a year outside 1 to 9999');
  if (id !== 'LIST') return refuse(`the type ${type}`);
  const read = readerOf(name, type.valueType);
  return (list) => list.items.map((item) => (item === null ? null : read(item)));
}

/** Refuses names that cannot be the fields of one row. Those that begin with # are for our own fields. */
export function checkNames(names) {
  const all = names.map((name) => name.toLowerCase());
  for (const [at, name] of all.entries()) {
    if (all.indexOf(name) !== at) throw new Error(`The query has two columns ${name}; rename one with AS.`);
    if (/^#|^__proto__$/.test(name)) throw new Error(`A column cannot have the name ${name}; rename it with AS.`);
  }
}

/** Reads a result. `rows` yields objects, and `typeOf` tells the type of a column, such as 'DECIMAL'. */
export async function tableOf(result) {
  const [columns, types] = [result.columnNames(), result.columnTypes()];
  checkNames(columns);
  const readers = columns.map((name, at) => readerOf(name, types[at]));
  const chunks = await result.fetchAllChunks();
  function* rows() {
    for (const chunk of chunks) {
      const vectors = columns.map((_, at) => chunk.getColumnVector(at));
      for (let index = 0, count = chunk.rowCount; index < count; index++) {
        const row = {};
        for (let at = 0; at < columns.length; at++) {
          const value = vectors[at].getItem(index);
          row[columns[at]] = value === null ? null : readers[at](value);
        }
        yield row;
      }
    }
  }
  const typeOf = (name) => DuckDBTypeId[types[columns.indexOf(name)].typeId];
  // The texts in a chunk's lists are in the memory of the result, which a garbage collection frees. So the rows keep it.
  return { typeOf, rows: Object.assign(rows(), { result }) };
}
