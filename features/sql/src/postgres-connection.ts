// One connection to PostgreSQL through `pg`: it runs transactions, reads rows in batches, and converts their values.
import { failureOf, stateOf } from '@muster/backends';
import type { Address } from '@muster/backends/postgres';
import { ClusterError, messageOf } from '@muster/base';
import type { Client, Connection as Wire, FieldDef } from 'pg';
import { checkNames, isoTime } from './columns.ts';
import type { Access, Column, Connection, Row } from './driver.ts';
import { messagesOf, type Parameter } from './postgres-messages.ts';
import { Pipeline, type Result } from './postgres-pipeline.ts';
import { jsonOf, numbered, sql, type Sql, subquery } from './statement.ts';

type Reader = readonly [kind: Column['kind'], read: (text: string) => unknown, form?: string];

/** By the ids of the built-in types. Any other type arrives as PostgreSQL prints it. */
const readers = new Map<number, Reader>();
const typeNames = new Map<number, string>();
function define(types: Record<string, number>, ...reader: Reader): void {
  for (const [name, id] of Object.entries(types)) {
    readers.set(id, reader);
    typeNames.set(id, name);
  }
}
define({ bool: 16 }, 'plain', (text) => text === 't', 'boolean');
define({ bytea: 17 }, 'plain', (text) => Buffer.from(text.slice(2), 'hex'), 'bytes');
define({ int8: 20 }, 'plain', BigInt, 'bigint');
define({ int2: 21, int4: 23, oid: 26, float4: 700, float8: 701 }, 'plain', Number, 'number');
define({ numeric: 1700 }, 'decimal', String);
define({ name: 19, text: 25, varchar: 1043 }, 'text', String);
// Its padding does not count in comparisons.
define({ char: 1042 }, 'text', (text) => text.replace(/(?<! ) +$/, ''));
define({ time: 1083, uuid: 2950 }, 'plain', String);
define({ date: 1082 }, 'plain', isoTime);
define({ timestamp: 1114 }, 'plain', isoTime, 'timestamp');
define({ timestamptz: 1184 }, 'plain', isoTime, 'timestamptz');

/** Lower type ids belong to built-in types, none of which is an enum. */
export const firstOwnType = 16_384;

const readerOf = ({ dataTypeID }: FieldDef): Reader => readers.get(dataTypeID) ?? ['opaque', String];

/** They last for one transaction, so that they also hold behind a pooler. */
const settings = ['DateStyle=ISO', 'extra_float_digits=3', 'bytea_output=hex'];

/** As DISCARD ALL, which cannot share a message with the end of a transaction. Behind a pooler, only that message reaches the same session. */
const reset =
  'RESET ALL; RESET SESSION AUTHORIZATION; RESET ROLE; CLOSE ALL; DEALLOCATE ALL; UNLISTEN *; DISCARD TEMP; DISCARD SEQUENCES; SELECT pg_advisory_unlock_all()';

/** A reader's rollback undoes all that `reset` would, except for these. */
const resetReader = ['SELECT pg_advisory_unlock_all()', 'DEALLOCATE ALL'].map((text) => messagesOf(text));
const rollBack = messagesOf('ROLLBACK');

const firstCount = 32;
const fetchFirst = messagesOf(`FETCH ${firstCount} FROM muster`);
const closeCursor = messagesOf('CLOSE muster');

/** The states for a missing right, role or setting, or a value that this server does not take. */
export const refusedSetting: RegExp = /^(42|22|55P02|0A000)/;

export interface Session {
  readonly client: Client;
  /**
   * With this setting, the server ends a statement whose client is gone. No other way works after the client was killed.
   * Empty if the server refuses it, as on Windows.
   */
  readonly watchClient: readonly string[];
  /** What the server has said of itself, such as `server_version`. */
  readonly parameters: ReadonlyMap<string, string>;
}

/** `timeout`: milliseconds for connecting. */
export async function openSession(address: Address, timeout = 10_000): Promise<Session> {
  // Executors of other databases need not load TLS.
  const { connectClient, loadClient, newClient } = await import('@muster/backends/postgres');
  const config = { connectionTimeoutMillis: timeout, keepAlive: true, fallback_application_name: 'muster/sql' };
  const client = newClient(await loadClient('postgres adapter'), address, config);
  const parameters = new Map<string, string>();
  client.connection.on('parameterStatus', (said: { parameterName: string; parameterValue: string }) =>
    parameters.set(said.parameterName, said.parameterValue),
  );
  client.on('error', () => undefined);
  try {
    await connectClient(client);
    return { client, watchClient: await watchClientAt(client), parameters };
  } catch (error) {
    client.connection.stream.destroy();
    const failure = failureOf(error, `${client.host}:${client.port}`);
    // A wrong certificate or a missing password gets advice. Other errors keep their own code.
    throw stateOf(error) === '' && !failure.retryable ? failure : error;
  }
}

/** A reader sends its settings together with its query, which a refusal would fail. So each connection tries first. */
async function watchClientAt(client: Client): Promise<string[]> {
  try {
    await client.query("SELECT set_config('client_connection_check_interval', '250', true)");
    return ['client_connection_check_interval=250'];
  } catch (error) {
    if (refusedSetting.test(stateOf(error))) return [];
    throw error;
  }
}

export function connectionOf({ client, watchClient }: Session, access: Access, timeZone = 'server'): Connection {
  let isOpen = true;
  client.on('error', () => (isOpen = false));
  const pipeline = new Pipeline(client);
  const zone = timeZone === 'server' ? [] : [`TimeZone=${client.escapeLiteral(timeZone)}`];
  const beginning = [
    access === 'read' ? 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY' : 'BEGIN',
    ...[...watchClient, ...settings, ...zone].map((setting) => `SET LOCAL ${setting}`),
  ];
  const beginReading = beginning.map((text) => messagesOf(text));
  /** After an error, the server takes nothing but the end of the transaction. */
  let hasFailed = false;
  const fail = (error: unknown): never => {
    hasFailed = true;
    throw error;
  };
  const prepare = async (statement: Sql): Promise<[text: string, values: Parameter[]]> => {
    const text = numbered(statement);
    // As JSON, an empty array of PostgreSQL would be an empty object.
    const types = statement.values.some(Array.isArray) ? await parameterTypesOf(client, text).catch(fail) : [];
    const values = statement.values.map((value, at) =>
      Array.isArray(value) && jsonTypes.has(types[at]) ? jsonOf(value) : parameterOf(value),
    );
    return [text, values];
  };
  const send = async (statement: Sql): Promise<Result> =>
    pipeline.send(messagesOf(...(await prepare(statement)))).catch(fail);
  // While a statement runs, `end` destroys the socket.
  const close = (): void => {
    if (isOpen) client.end().catch(() => undefined);
    isOpen = false;
  };
  return {
    close,
    interrupt: close,
    isUsable: () => isOpen,
    async begin() {
      hasFailed = false;
      if (access === 'write') await client.query(beginning.join('; '));
      else for (const messages of beginReading) pipeline.defer(messages);
    },
    async end(how) {
      const hasBegun = pipeline.clear()[0] !== beginReading[0];
      if (!hasBegun) return;
      if (access === 'write' || hasFailed) {
        await client.query(`${how}; ${reset}`).catch((error: unknown) => {
          throw how === 'COMMIT' ? commitFailureOf(error) : error;
        });
        return;
      }
      // A reader's reply need not wait for this. It travels with the first query of a job that waits for the connection.
      for (const messages of resetReader) pipeline.defer(messages);
      pipeline.send(rollBack).catch(close);
    },
    async describe(query) {
      const { fields } = await send(sql`SELECT * FROM ${subquery(query)} LIMIT 0`);
      const others = fields.map(({ dataTypeID }) => dataTypeID).filter((id) => !readers.has(id) && id >= firstOwnType);
      const asking = sql`SELECT oid FROM pg_catalog.pg_type WHERE typtype = 'e' AND oid = ANY(${others})`;
      const enums = others.length === 0 ? [] : (await send(asking)).rows.flat().map(Number);
      return fields.map((field) => ({
        ...columnOf(field),
        ...(enums.includes(field.dataTypeID) && { kind: 'label' }),
      }));
    },
    async run(statement) {
      if (access === 'read') return { changes: 0, rows: rowsOf(await send(statement)) };
      // A writer's text may have several statements, which a pipeline refuses.
      const [text, values] = await prepare(statement);
      const results = [await client.query({ text, values, rowMode: 'array' })].flat();
      const changes = results.reduce(
        (sum, { command, rowCount }) => sum + (command === 'SELECT' ? 0 : (rowCount ?? 0)),
        0,
      );
      return { changes, rows: results.flatMap(rowsOf) };
    },
    async *read(query) {
      pipeline.defer(messagesOf(...(await prepare(sql`DECLARE muster NO SCROLL CURSOR FOR ${query}`))));
      for (let count = firstCount; ;) {
        const fetch = count === firstCount ? fetchFirst : messagesOf(`FETCH ${count} FROM muster`);
        const result = await pipeline.send(fetch).catch(fail);
        yield rowsOf(result);
        if (result.rows.length < count) break;
        // Batches grow to about 256 KB.
        let size = 1;
        for (const texts of result.rows) for (const text of texts) size += 8 + (text?.length ?? 0);
        count = Math.ceil(count * Math.min(4, 2 ** 18 / size));
      }
      pipeline.defer(closeCursor);
    },
  };
}

/** Only a refusal, as by a deferred constraint, proves a rollback. A connection, server or pooler can also fail after the commit. */
function commitFailureOf(cause: unknown): unknown {
  const state = stateOf(cause);
  if (state !== '' && !/^(08|40003|5[378]|XX)/.test(state)) return cause;
  return new ClusterError(
    'job_failed',
    `The write may have been committed, but PostgreSQL has not confirmed it (${messageOf(cause)}); check the data before you repeat it.`,
    { cause },
  );
}

const jsonTypes: ReadonlySet<unknown> = new Set([114, 3802]);

/** Lets the server parse a statement without running it. `pg` takes such an object in place of a query, as it does for its cursors. */
function parameterTypesOf(client: Client, text: string): Promise<number[]> {
  return new Promise((resolve, reject) => {
    let types: number[] = [];
    const note = ({ dataTypeIDs }: { dataTypeIDs: number[] }): unknown => (types = dataTypeIDs);
    const ignore = (): unknown => client.connection.off('parameterDescription', note);
    client.query({
      submit(wire: Wire) {
        wire.on('parameterDescription', note);
        wire.parse({ name: '', text, types: [] }, true);
        wire.describe({ type: 'S' }, true);
        wire.sync();
      },
      handleRowDescription() {},
      handleError: (error: Error) => (ignore(), reject(error)),
      handleReadyForQuery: () => (ignore(), resolve(types)),
    });
  });
}

/** A Date is printed in UTC, since a plain timestamp would keep the zone of this machine. */
function parameterOf(value: unknown): Parameter {
  if (value === null) return null;
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.length);
  if (Array.isArray(value)) return `{${value.map(itemText).join()}}`;
  return value instanceof Date ? value.toISOString() : String(value);
}

function itemText(item: unknown): string {
  const parameter = parameterOf(item) ?? 'NULL';
  if (typeof parameter !== 'string') return `"\\\\x${parameter.toString('hex')}"`;
  return item === null || Array.isArray(item) ? parameter : `"${parameter.replaceAll(/["\\]/g, '\\$&')}"`;
}

function columnOf(field: FieldDef): Column {
  const [{ name, dataTypeID, dataTypeModifier }, [kind, , form = 'text']] = [field, readerOf(field)];
  if (kind !== 'decimal') return { name, kind, form, cast: kind === 'plain' ? typeNames.get(dataTypeID) : undefined };
  if (dataTypeModifier === -1) return { name, kind, form: 'decimal', canonical: withoutTrailingZeros };
  const scale = (dataTypeModifier - 4) & 0x7ff;
  return { name, kind, form: scale === 0 ? 'decimal' : `decimal with scale ${scale}` };
}

const withoutTrailingZeros = (text: string): string => (text.includes('.') ? text.replace(/\.?0*$/, '') : text);

function rowsOf({ fields, rows }: Result): Row[] {
  checkNames(fields.map(({ name }) => name));
  const columns = fields.map((field, at) => ({ at, name: field.name, read: readerOf(field)[1] }));
  return rows.map((texts) => {
    const row: Row = {};
    for (const { at, name, read } of columns) row[name] = texts[at] === null ? null : read(texts[at] as string);
    return row;
  });
}
