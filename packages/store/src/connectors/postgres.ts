// The `postgres` connector: stores objects as rows of a PostgreSQL table.

import { BackendError } from '@muster/backends';
import {
  bytesOf,
  PostgresConnection,
  postgresRules,
  reading,
  writing,
  type PostgresOptions,
  type Row,
  type Table,
} from '@muster/backends/postgres';
import { systemClock, systemEntropy, type Clock, type Entropy } from '@muster/base';
import type { Backend } from '../backend/backend.ts';
import { BackendConnector, checkConnectorName, type ConnectorSeams } from '../backend/backend-connector.ts';
import { checkConnector } from '../backend/connector-rules.ts';
import { WriteOrder } from '../backend/write-order.ts';
import type { Connector } from '../connector.ts';
import { StoreError, type StoreErrorCode } from '../errors.ts';

/** Options of `postgresConnector`. */
export interface PostgresConnectorOptions extends PostgresOptions, ConnectorSeams {
  /** Named in keys and errors. Default `postgres`. */
  readonly name?: string;
}

/** `writer` and `turn` say which connector has written the row, and with which of its writes. */
const table: Table = {
  name: 'objects',
  columns: 'id text collate "C" primary key, writer bigint not null, turn bigint not null, bytes bytea not null',
  bulky: 'bytes',
};

/** An object comes back as one text, which both sides hold in memory several times. */
const largest = 128 * 2 ** 20;

/**
 * Stores objects in a table of PostgreSQL, also behind a pooler in transaction mode. Needs the package `pg`. An acknowledged
 * object is flushed, on the server's synchronous standbys too.
 * @throws ClusterError `bad_options`, also if `pg` is not installed; StoreError `lost` if no server answers.
 */
export async function postgresConnector(options: PostgresConnectorOptions): Promise<Connector> {
  checkConnector('postgres', options ?? {}, postgresRules, ['url']);
  const {
    clock = systemClock,
    entropy = systemEntropy,
    report,
    name = 'postgres',
    timeout = 10_000,
    ...rest
  } = options;
  checkConnectorName(name);
  const user = { kind: 'postgres connector', table, clock, report, reportsOutages: true };
  const connection = await PostgresConnection.open(options, user).catch((cause: unknown) => {
    throw cause instanceof BackendError ? new StoreError('lost', { store: name, detail: cause.detail, cause }) : cause;
  });
  const given = Object.entries(rest).filter(([, value]) => value !== undefined);
  return new BackendConnector({
    clock,
    entropy,
    report,
    timeout,
    backend: new PostgresBackend(connection, { clock, entropy, timeout }),
    config: { kind: 'postgres', name, ...Object.fromEntries(given), timeout },
    capabilities: { reach: 'network', durable: true, largest },
  });
}

interface Settings {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly timeout: number;
}

/**
 * A statement can still run after its connection has broken, or wait in a pooler. So each statement skips a row that a
 * later statement of this connector has written. IDs are base64url, which is safe between quotes.
 */
class PostgresBackend implements Backend {
  readonly #connection: PostgresConnection;
  readonly #table: string;
  readonly #order: WriteOrder;
  readonly #writer: bigint;
  #turn = 0;

  constructor(connection: PostgresConnection, { clock, entropy, timeout }: Settings) {
    this.#connection = connection;
    this.#table = connection.table;
    this.#writer = Buffer.from(entropy.bytes(8)).readBigInt64BE();
    this.#order = new WriteOrder({ clock, timeout, reach: (id, signal) => this.size(id, signal) });
  }

  async read(id: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const row = await this.#select("encode(bytes, 'base64')", id, signal);
    return row && bytesOf(row[0]);
  }

  write(id: string, bytes: Uint8Array, signal: AbortSignal, isNew = false): Promise<unknown> {
    // One statement, so that the bytes can be a parameter.
    const text = `insert into ${this.#table} as kept select $1::text, $2::bigint, $3::bigint, $4::bytea
      where set_config('synchronous_commit', 'on', true) is not null
      on conflict (id) do update set writer = excluded.writer, turn = excluded.turn, bytes = excluded.bytes
      where kept.writer <> excluded.writer or kept.turn < excluded.turn`;
    const value = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const send = (): Promise<unknown> => {
      const values = [id, `${this.#writer}`, (this.#turn += 1), value];
      return this.#connection.query({ text, values, signal, patience: signal });
    };
    return isNew ? send() : this.#order.run('set', id, signal, send);
  }

  async size(id: string, signal: AbortSignal): Promise<number | undefined> {
    const row = await this.#select('length(bytes)', id, signal);
    return row && Number(row[0]);
  }

  remove(id: string, signal: AbortSignal): Promise<unknown> {
    return this.#order.run('evict', id, signal, () => {
      const isEarlier = `writer <> ${this.#writer} or turn < ${(this.#turn += 1)}`;
      const text = `${writing} delete from ${this.#table} where id = '${id}' and (${isEarlier})`;
      return this.#connection.query({ text, signal, patience: signal });
    });
  }

  async close(): Promise<void> {
    this.#connection.close();
  }

  isTemporary(error: unknown): boolean {
    return error instanceof BackendError && (error.code === 'unreachable' || error.code === 'unconfirmed');
  }

  codeOf(error: unknown): StoreErrorCode | undefined {
    return error instanceof BackendError && (error.code === 'timeout' || error.code === 'full')
      ? error.code
      : undefined;
  }

  async #select(value: string, id: string, signal: AbortSignal): Promise<Row | undefined> {
    const text = `${reading} select ${value} from ${this.#table} where id = '${id}'`;
    return (await this.#connection.query({ text, signal, patience: signal }))[0];
  }
}
