import { BackendError } from '@muster/backends';
import type { PostgresOptions, Row, Table } from '@muster/backends/postgres';
import { bytesOf, PostgresConnection, reading, sqlOf } from '@muster/backends/postgres';
import type { Clock, ErrorCode } from '@muster/base';
import { pause } from '@muster/base';
import { Looks } from './looks.ts';

export const relayVersion = 1;

/** `id` is the number of the message at the node that has sent it. */
export type Head = { readonly id: number } & (
  | { readonly is: 'call'; readonly from: string; readonly queue: string; readonly term: number; readonly job: string }
  | { readonly is: 'cancel'; readonly from: string }
  | { readonly is: 'reply' }
  | { readonly is: 'error'; readonly code: ErrorCode; readonly text: string }
  // These go only to nodes on the roll; see post.ts.
  | { readonly is: 'word'; readonly from: string; readonly say: string; readonly json: string; readonly bytes: number }
  | { readonly is: 'piece'; readonly from: string }
  | { readonly is: 'break'; readonly from: string }
);

interface Letter {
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
  /** Letters in either direction may have been lost. `isUnsent`: it has never had the use of its table, so none has left. */
  readonly failed: (error: unknown, isUnsent: boolean) => void;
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

/** Nobody waits for older letters. The bound also keeps a look short while somebody's long transaction holds deleted rows. */
const oldest = `now() - interval '30 s'`;
const sweepMs = 60_000;
const atOnce = { letters: 1_000, bytes: 4 * 2 ** 20 };
/** Milliseconds until the next look after an error. */
const rests = { failed: 500, denied: 60_000 };
const empty = new Uint8Array(0);

/**
 * Carries letters between nodes through a table of PostgreSQL, in order and at most once. One transaction sends and receives. It also
 * notifies the recipients. Nothing but their delay depends on that, so the relay works behind a pooler too.
 */
export class Relay {
  readonly #options: RelayOptions;
  readonly #unsent: Letter[] = [];
  readonly #flushing: (() => void)[] = [];
  #connection: PostgresConnection | undefined;
  readonly #looks: Looks = new Looks();
  #listener: { readonly isHeard: boolean } | undefined;
  /** Ends the pause behind the present exchange. */
  #hurry: AbortController | undefined;
  #sweptAt = -Infinity;
  #hasWorked = false;
  #isClosed = false;

  constructor(options: RelayOptions) {
    this.#options = options;
    void this.#run();
  }

  send(letter: Letter): void {
    // Letters of one turn share a transaction.
    if (this.#unsent.push(letter) === 1)
      this.#options.clock.soon(() => this.#unsent.length > 0 && this.#hurry?.abort(null));
  }

  /** Resolves when the letters that wait now were sent or lost. */
  async flush(): Promise<void> {
    if (this.#unsent.length > 0) await new Promise<void>((done) => this.#flushing.push(done));
  }

  close(): void {
    this.#isClosed = true;
    this.#hurry?.abort();
    this.#connection?.close();
  }

  async #run(): Promise<void> {
    const { clock, failed } = this.#options;
    while (!this.#isClosed) {
      const { signal } = (this.#hurry = new AbortController());
      const ms = await this.#exchange().catch((error: unknown) => {
        this.#unsent.length = 0;
        const isDenied = error instanceof BackendError && error.code === 'denied';
        failed(error, this.#connection === undefined || (isDenied && !this.#hasWorked));
        return isDenied ? rests.denied : rests.failed;
      });
      if (this.#unsent.length === 0) for (const done of this.#flushing.splice(0)) done();
      if (this.#unsent.length === 0) await pause(ms, { clock, signal });
    }
    this.#connection?.close();
  }

  /** Returns the milliseconds until the next look. */
  async #exchange(): Promise<number> {
    const { database, address, clock, received } = this.#options;
    // The log store warns of the same server.
    const user = { kind: 'relay of the queues', table, clock, report: () => undefined };
    this.#connection ??= await PostgresConnection.open(database, user);
    this.#listener ??= this.#connection.listen((topic = address) => topic === address && this.#hurry?.abort(null));
    const letters = this.#take();
    for (const { to } of letters) this.#looks.sent(to, clock.now());
    const rows: Row[] = await this.#connection.query({ text: this.#statements(this.#connection, letters) });
    this.#hasWorked = true;
    for (const [json, body] of rows) {
      const head = JSON.parse(bytesOf(json).toString()) as Head & { readonly notifier?: string };
      this.#looks.received(head.notifier, clock.now());
      received(head, bytesOf(body));
    }
    return this.#looks.nextIn(clock.now(), this.#listener.isHeard);
  }

  #take(): Letter[] {
    let [count, bytes] = [0, 0];
    for (; count < Math.min(this.#unsent.length, atOnce.letters) && bytes < atOnce.bytes; count += 1)
      bytes += this.#unsent[count]?.body?.length ?? 0;
    return this.#unsent.splice(0, count);
  }

  #statements(connection: PostgresConnection, letters: readonly Letter[]): string {
    const [{ address, clock }, name] = [this.#options, connection.table];
    const sweeps = clock.now() - this.#sweptAt >= sweepMs;
    if (sweeps) this.#sweptAt = clock.now();
    const values = letters.map(
      ({ to, head, body = empty }) =>
        `(${relayVersion}, ${literalOf(to)}, ${sqlOf(Buffer.from(JSON.stringify({ ...head, notifier: address })))}, ${sqlOf(body)})`,
    );
    const notices = [...new Set(letters.map(({ to }) => to))].map((to) => connection.notifying(to));
    const insert = `insert into ${name} (version, recipient, head, body) values ${values.join()} returning ${notices.join()}`;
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
