import { importPeer } from '@muster/backends';
import type { FieldDef, QueryArrayResult } from 'pg';
import { checkNames, isoTime } from './columns.ts';
import type { Access, Column, Connection, Row } from './driver.ts';
import { numbered, sql, type Sql, subquery } from './statement.ts';

type Reader = readonly [kind: Column['kind'], read: (text: string) => unknown];

/** By the ids of the built-in types. Any other type arrives as PostgreSQL prints it. */
const readers = new Map<number, Reader>();
function define(types: Record<string, number>, ...reader: Reader): void {
  for (const id of Object.values(types)) readers.set(id, reader);
}
define({ bool: 16 }, 'plain', (text) => text === 't');
define({ bytea: 17 }, 'plain', (text) => Buffer.from(text.slice(2), 'hex'));
define({ int8: 20 }, 'plain', BigInt);
define({ int2: 21, int4: 23, oid: 26, float4: 700, float8: 701 }, 'plain', Number);
define({ numeric: 1700 }, 'decimal', String);
define({ name: 19, text: 25, varchar: 1043 }, 'text', String);
// Its padding does not count in comparisons.
define({ char: 1042 }, 'text', (text) => text.replace(/(?<! ) +$/, ''));
define({ time: 1083, uuid: 2950 }, 'plain', String);
define({ date: 1082, timestamp: 1114, timestamptz: 1184 }, 'plain', isoTime);

const readerOf = ({ dataTypeID }: FieldDef): Reader => readers.get(dataTypeID) ?? ['opaque', String];

/** With this, the server ends a statement whose client is gone. No other way works after the client was killed. */
export const watchClient = 'client_connection_check_interval=250';

/** They last for one transaction, so that they also hold behind a pooler. */
const settings = [watchClient, "TimeZone='UTC'", 'DateStyle=ISO', 'extra_float_digits=3', 'bytea_output=hex']
  .map((setting) => `SET LOCAL ${setting}`)
  .join('; ');

export async function connect(url: URL, access: Access): Promise<Connection> {
  const { default: pg } = await importPeer('postgres adapter', 'pg', () => import('pg'));
  const client = new pg.Client({
    connectionString: url.href,
    connectionTimeoutMillis: 10_000,
    keepAlive: true,
    fallback_application_name: 'muster/sql',
    types: { getTypeParser: () => String },
  });
  let isOpen = true;
  client.on('error', () => (isOpen = false));
  await client.connect();
  const send = (statement: Sql): Promise<QueryArrayResult> => {
    const values = statement.values.map((value) => (value instanceof Date ? value.toISOString() : value));
    return client.query({ text: numbered(statement), values, rowMode: 'array' });
  };
  // While a statement runs, `end` destroys the socket.
  const close = (): void => {
    if (isOpen) client.end().catch(() => undefined);
    isOpen = false;
  };
  return {
    close,
    interrupt: close,
    isUsable: () => isOpen,
    begin: () =>
      client.query(`BEGIN ${access === 'read' ? 'ISOLATION LEVEL REPEATABLE READ READ ONLY' : ''}; ${settings}`),
    end: (how) => client.query(how),
    describe: async (query) => (await send(sql`SELECT * FROM ${subquery(query)} LIMIT 0`)).fields.map(columnOf),
    async run(statement) {
      const results = [await send(statement)].flat();
      const changes = results.reduce(
        (sum, { command, rowCount }) => sum + (command === 'SELECT' ? 0 : (rowCount ?? 0)),
        0,
      );
      return { changes, rows: results.flatMap(rowsOf) };
    },
    async *read(query) {
      await send(sql`DECLARE muster NO SCROLL CURSOR FOR ${query}`);
      for (let count = 32; ;) {
        const result = await send(sql.raw(`FETCH ${count} FROM muster`));
        yield rowsOf(result);
        if (result.rows.length < count) break;
        // Batches grow to about 256 KB.
        const size = result.rows.flat().reduce((sum: number, text: string | null) => sum + 8 + (text?.length ?? 0), 1);
        count = Math.ceil(count * Math.min(4, 2 ** 18 / size));
      }
      await send(sql`CLOSE muster`);
    },
  };
}

function columnOf(field: FieldDef): Column {
  const [kind] = readerOf(field);
  const hasAnyScale = kind === 'decimal' && field.dataTypeModifier === -1;
  return { name: field.name, kind, canonical: hasAnyScale ? withoutTrailingZeros : undefined };
}

const withoutTrailingZeros = (text: string): string => (text.includes('.') ? text.replace(/\.?0*$/, '') : text);

function rowsOf({ fields, rows }: QueryArrayResult): Row[] {
  checkNames(fields.map(({ name }) => name));
  const columns = fields.map((field, at) => ({ at, name: field.name, read: readerOf(field)[1] }));
  return rows.map((texts) => {
    const row: Row = {};
    for (const { at, name, read } of columns) row[name] = texts[at] === null ? null : read(texts[at] as string);
    return row;
  });
}
