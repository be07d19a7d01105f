// Opens DuckDB, and translates between its values and those that can travel.
import { DuckDBInstance, DuckDBTimestampTZValue, DuckDBTypeId, timestampValue } from '@duckdb/node-api';

// The driver would print a time in the zone of its machine, and so make two groups of one moment.
DuckDBTimestampTZValue.timezoneOffsetInMinutes = 0;

/** A database in memory, to which files are attached. All extensions that we need are built in, so it fetches none. */
export async function openDuckDb() {
  const duckDb = await DuckDBInstance.create(':memory:', {
    autoinstall_known_extensions: 'false',
    autoload_known_extensions: 'false',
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
  for (const [at, value] of values.entries()) {
    if (value === null) statement.bindNull(at + 1);
    else if (value instanceof Uint8Array) statement.bindBlob(at + 1, value);
    else statement.bind({ [at + 1]: parameterOf(value) });
  }
  return statement.run();
}

function parameterOf(value) {
  if (value instanceof Date) return timestampValue(BigInt(value.getTime()) * 1_000n);
  if (typeof value === 'object')
    return JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? String(one) : one));
  // The driver would cut a larger number to 32 bits.
  return Number.isInteger(value) && value !== (value | 0) ? BigInt(value) : value;
}

/** Nothing is rounded: a decimal becomes its text, and so does a timestamp, whose microseconds a `Date` cannot hold. */
function plain(value, type) {
  if (value === null || typeof value !== 'object') return value;
  switch (type.typeId) {
    case DuckDBTypeId.DATE:
      return new Date(value.days * 86_400_000);
    case DuckDBTypeId.BLOB:
      return value.bytes;
    case DuckDBTypeId.LIST:
    case DuckDBTypeId.ARRAY:
      return value.items.map((item) => plain(item, type.valueType));
    case DuckDBTypeId.STRUCT:
      return Object.fromEntries(
        type.entryNames.map((name, at) => [name, plain(value.entries[name], type.entryTypes[at])]),
      );
    default:
      return String(value);
  }
}

/** Reads a result. `rows` yields objects, and `decimals` names the columns whose texts are numbers. */
export async function tableOf(result) {
  const [columns, types] = [result.deduplicatedColumnNames(), result.columnTypes()];
  const chunks = await result.fetchAllChunks();
  function* rows() {
    for (const chunk of chunks) {
      const vectors = columns.map((_, at) => chunk.getColumnVector(at));
      for (let index = 0, count = chunk.rowCount; index < count; index++) {
        const row = {};
        for (let at = 0; at < columns.length; at++) row[columns[at]] = plain(vectors[at].getItem(index), types[at]);
        yield row;
      }
    }
  }
  return { decimals: columns.filter((_, at) => types[at].typeId === DuckDBTypeId.DECIMAL), rows: rows() };
}
