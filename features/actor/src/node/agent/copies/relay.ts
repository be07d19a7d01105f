// Carries messages between the copies of a service through a PostgreSQL table. Has the format of the messages (`Head`),
// a check of the database rights at the start (`expectRelay`), and the loop that sends and polls (`Relay`).

import { BackendError } from '@muster/backends';
import type { PostgresOptions, Row, Table } from '@muster/backends/postgres';
import { bytesOf, lacksRight, PostgresConnection, reading, sqlOf } from '@muster/backends/postgres';
import type { Clock, ErrorCode } from '@muster/base';
import { ClusterError, messageOf, pause, within } from '@muster/base';
import { RelayPoller } from './relay-poller.ts';

export const relayVersion = 1;

/** The sequence numbers by which lost messages are detected; see peer-sequence.ts. */
export interface Numbers {
  readonly epoch: number;
  /** The messages that the sender has sent to this recipient in the epoch, and has read from it. */
  readonly sent: number;
  readonly received: number;
  /** The messages that the sender had read in the previous epoch. */
  readonly read?: number | undefined;
}

/**
 * The header of a relay message. `id` is the task number at the calling node. The relay adds `notifier`, the sender's
 * address.
 */
export type Head = { readonly id: number; readonly notifier?: string; readonly numbers?: Numbers } & (
  | { readonly is: 'probe' | 'ack' }
  | { readonly is: 'call'; readonly from: string; readonly queue: string; readonly term: number; readonly job: string }
  | { readonly is: 'cancel'; readonly from: string }
  | { readonly is: 'reply' }
  | { readonly is: 'error'; readonly code: ErrorCode; readonly text: string }
  // These go only to nodes in the directory; see relay-channel.ts.
  | {
      readonly is: 'word';
      readonly from: string;
      readonly say: string;
      readonly json: string;
      readonly bytes: number;
      /** The body begins with a deflated list of calls, which replaces `id`, `say` and `json`. */
      readonly listBytes?: number | undefined;
    }
  | { readonly is: 'piece'; readonly from: string }
  | { readonly is: 'break'; readonly from: string }
);

export interface RelayMessage {
  readonly to: string;
  readonly head: Head;
  /** Packed arguments, or a packed result. */
  readonly body?: Uint8Array;
}

interface RelayOptions {
  readonly database: PostgresOptions;
  readonly address: string;
  readonly clock: Clock;
  readonly received: (head: Head, body: Uint8Array) => void;
  /**
   * Messages in either direction may have been lost. `isUnsent`: the relay has never reached its table, so none was
   * sent.
   */
  readonly failed: (error: unknown, isUnsent: boolean) => void;
  /** The relay has an error of its own, or has failed for a long time. Called once until it works again. */
  readonly stuck: (error: unknown) => void;
}

/** Callers repeat what is lost, so the rows need neither survive a crash nor reach a standby. */
const table: Table = {
  name: 'relay',
  columns:
    'n bigint generated always as identity, version smallint not null, recipient text not null, ' +
    'at timestamptz not null default now(), head bytea not null, body bytea not null',
  bulky: 'body',
  beside: (schema) => [`alter table ${schema}.relay set unlogged`, `create index on ${schema}.relay (recipient, at)`],
};

/** Nobody waits for older messages. The bound also keeps a poll fast while a long transaction retains deleted rows. */
const oldest = `now() - interval '30 s'`;
const sweepMs = 60_000;
const maxPerExchange = { messages: 1_000, bytes: 4 * 2 ** 20 };
/** Milliseconds until the next poll after an error. */
const backoffMs = { failed: 500, denied: 60_000 };
/** The log store reports a server that is away. After this many failures in a row, the relay does so too. */
const maxQuietFailures = 20;
const empty = new Uint8Array(0);

/** How long a start waits for the database, in ms. */
const startTimeoutMs = 2_000;

/** Connects without reporting outages, since the log store reports those of the same server. */
function connect(database: PostgresOptions, clock: Clock): Promise<PostgresConnection> {
  return PostgresConnection.open(database, { kind: 'relay of the queues', table, clock, report: () => undefined });
}

/**
 * Checks that the relay may use its table. An unreachable database does not stop a start.
 * @throws ClusterError `bad_options` if its user lacks the rights for the table
 */
export async function expectRelay(database: PostgresOptions, clock: Clock): Promise<void> {
  const probe = async (): Promise<void> => {
    const connection = await connect(database, clock);
    const text = `${reading} with taken as (delete from ${connection.table} where false returning version) insert into ${connection.table} (version) select version from taken`;
    await connection.query({ text }).finally(() => connection.close());
  };
  await within(probe(), { ms: startTimeoutMs, clock, holdsProcess: true }).catch((cause: unknown) => {
    if (!lacksRight(cause)) return;
    const text = `Copies of this service could not reach each other's actors and queues. The user of the database needs select, insert and delete on the table relay: ${messageOf(cause)}`;
    throw new ClusterError('bad_options', text, { detail: 'logs', cause });
  });
}

/**
 * Carries messages between nodes through a PostgreSQL table: at most once, and in order for each sender. One
 * transaction sends, receives, and notifies the recipients. Only latency depends on notifications, so the relay also
 * works behind a pooler.
 */
export class Relay {
  readonly #options: RelayOptions;
  readonly #unsent: RelayMessage[] = [];
  readonly #collectors: (() => void)[] = [];
  readonly #flushing: (() => void)[] = [];
  #connection: PostgresConnection | undefined;
  readonly #poller: RelayPoller = new RelayPoller();
  #listener: { readonly isHeard: boolean } | undefined;
  /** Ends the pause after the current exchange. */
  #hurry: AbortController | undefined;
  #sweptAt = -Infinity;
  /**
   * Orders this node's messages. The table's own sequence is unlogged, and can be broken on a standby that was
   * promoted.
   */
  #count = 0;
  #failures = 0;
  #hasWorked = false;
  #isClosed = false;

  constructor(options: RelayOptions) {
    this.#options = options;
    void this.#run();
  }

  send(message: RelayMessage): void {
    this.#wake();
    this.#unsent.push(message);
  }

  /** Calls `collect` just before the next exchange, so that everything queued until then can share one message. */
  beforeSending(collect: () => void): void {
    this.#wake();
    this.#collectors.push(collect);
  }

  get #hasWork(): boolean {
    return this.#unsent.length + this.#collectors.length > 0;
  }

  /** Messages of one tick share a transaction. */
  #wake(): void {
    if (!this.#hasWork) this.#options.clock.soon(() => this.#hasWork && this.#hurry?.abort(null));
  }

  /** Resolves when the messages that wait now were sent or lost. */
  async flush(): Promise<void> {
    if (this.#hasWork) await new Promise<void>((done) => this.#flushing.push(done));
  }

  close(): void {
    this.#isClosed = true;
    this.#hurry?.abort();
    this.#connection?.close();
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      this.#hurry = new AbortController();
      const { signal } = this.#hurry;
      const ms = await this.#exchange().catch((error: unknown) => this.#failed(error));
      if (!this.#hasWork) for (const done of this.#flushing.splice(0)) done();
      if (!this.#hasWork) await pause(ms, { clock: this.#options.clock, signal });
    }
    this.#connection?.close();
  }

  /** Returns the milliseconds until the next poll. */
  #failed(error: unknown): number {
    const code = error instanceof BackendError ? error.code : undefined;
    const wasQuiet = this.#failures < maxQuietFailures;
    this.#failures += code === 'unreachable' || code === 'timeout' ? 1 : maxQuietFailures;
    this.#unsent.length = 0;
    this.#collectors.length = 0;
    this.#options.failed(error, this.#connection === undefined || (code === 'denied' && !this.#hasWorked));
    if (wasQuiet && this.#failures >= maxQuietFailures && !this.#isClosed) this.#options.stuck(error);
    return code === 'denied' ? backoffMs.denied : backoffMs.failed;
  }

  /** Returns the milliseconds until the next poll. */
  async #exchange(): Promise<number> {
    const { database, address, clock, received } = this.#options;
    this.#connection ??= await connect(database, clock);
    this.#listener ??= this.#connection.listen((topic = address) => topic === address && this.#hurry?.abort(null));
    for (const collect of this.#collectors.splice(0)) collect();
    const messages = this.#take();
    for (const { to, head } of messages) if (head.is !== 'probe') this.#poller.sent(to, clock.now());
    const rows: Row[] = await this.#connection.query({ text: this.#statements(this.#connection, messages) });
    this.#hasWorked = true;
    this.#failures = 0;
    for (const [json, body] of rows) {
      const head = JSON.parse(bytesOf(json).toString()) as Head;
      this.#poller.received(head.notifier, clock.now());
      received(head, bytesOf(body));
    }
    return this.#poller.nextIn(clock.now(), this.#listener.isHeard);
  }

  #take(): RelayMessage[] {
    let [count, bytes] = [0, 0];
    for (; count < Math.min(this.#unsent.length, maxPerExchange.messages) && bytes < maxPerExchange.bytes; count += 1)
      bytes += this.#unsent[count]?.body?.length ?? 0;
    return this.#unsent.splice(0, count);
  }

  #statements(connection: PostgresConnection, messages: readonly RelayMessage[]): string {
    const [{ address, clock }, name] = [this.#options, connection.table];
    const sweeps = clock.now() - this.#sweptAt >= sweepMs;
    if (sweeps) this.#sweptAt = clock.now();
    const values = messages.map(
      ({ to, head, body = empty }) =>
        `(${(this.#count += 1)}, ${relayVersion}, ${literalOf(to)}, ${sqlOf(Buffer.from(JSON.stringify({ ...head, notifier: address })))}, ${sqlOf(body)})`,
    );
    const notices = [...new Set(messages.map(({ to }) => to))].map((to) => connection.notifying(to));
    const insert = `insert into ${name} (n, version, recipient, head, body) overriding system value values ${values.join()} returning ${notices.join()}`;
    return `${reading}
      ${sweeps ? `delete from ${name} where at < ${oldest};` : ''}
      with ${values.length > 0 ? `sent as (${insert}),` : ''} taken as (
        delete from ${name} where recipient = ${literalOf(address)} and at >= ${oldest} and version = ${relayVersion}
        returning n, head, body
      ) select encode(head, 'base64'), encode(body, 'base64') from taken order by n`;
  }
}

/** Addresses are hexadecimal, but those of others were read from the database. */
function literalOf(address: string): string {
  return `'${address.replaceAll(/\W/g, '')}'`;
}
