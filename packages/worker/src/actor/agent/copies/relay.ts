import { BackendError } from '@muster/backends';
import type { PostgresOptions, Row, Table } from '@muster/backends/postgres';
import { bytesOf, PostgresConnection, reading, sqlOf } from '@muster/backends/postgres';
import type { Clock, ErrorCode } from '@muster/base';
import { pause } from '@muster/base';

export const relayVersion = 1;

/** `id` is the number of the message at the node that has sent it. */
export type Head = { readonly id: number } & (
  | { readonly is: 'call'; readonly from: string; readonly queue: string; readonly term: number; readonly job: string }
  | { readonly is: 'cancel'; readonly from: string }
  | { readonly is: 'reply' }
  | { readonly is: 'error'; readonly code: ErrorCode; readonly text: string }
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
  /** Letters in either direction may have been lost. */
  readonly failed: (error: unknown) => void;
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
/** Milliseconds between two looks: a share of the time since the last letter, within these bounds. */
const looks = { share: 1 / 3, min: 2, max: 50, alone: 250, failed: 500, denied: 60_000 };
/** The runners of other copies write more often than this. */
const aloneAfterMs = 10_000;
const empty = new Uint8Array(0);

/**
 * Carries letters between nodes through a table of PostgreSQL, in order and at most once. One transaction sends and receives. It polls, and
 * keeps nothing in a session, so a pooler changes nothing.
 */
export class Relay {
  readonly #options: RelayOptions;
  readonly #unsent: Letter[] = [];
  #connection: PostgresConnection | undefined;
  #hurry: AbortController | undefined;
  #busyAt = -Infinity;
  #sweptAt = -Infinity;
  #isClosed = false;

  constructor(options: RelayOptions) {
    this.#options = options;
    void this.#run();
  }

  send(letter: Letter): void {
    // Letters of one turn share a transaction.
    if (this.#unsent.push(letter) === 1) this.#options.clock.soon(() => this.#hurry?.abort(null));
  }

  close(): void {
    this.#isClosed = true;
    this.#hurry?.abort();
    this.#connection?.close();
  }

  async #run(): Promise<void> {
    const { clock, failed } = this.#options;
    while (!this.#isClosed) {
      const ms = await this.#exchange().catch((error: unknown) => {
        this.#unsent.length = 0;
        failed(error);
        return error instanceof BackendError && error.code === 'denied' ? looks.denied : looks.failed;
      });
      if (this.#unsent.length > 0 || this.#isClosed) continue;
      this.#hurry = new AbortController();
      await pause(ms, { clock, signal: this.#hurry.signal });
    }
    this.#connection?.close();
  }

  /** Returns the milliseconds until the next look. */
  async #exchange(): Promise<number> {
    const { database, clock, received } = this.#options;
    // The log store warns of the same server.
    const user = { kind: 'relay of the queues', table, clock, report: () => undefined };
    this.#connection ??= await PostgresConnection.open(database, user);
    const letters = this.#take();
    const rows: Row[] = await this.#connection.query({ text: this.#statements(this.#connection.table, letters) });
    for (const [head, body] of rows) received(JSON.parse(bytesOf(head).toString()) as Head, bytesOf(body));
    if (letters.length + rows.length > 0) this.#busyAt = clock.now();
    const quietMs = clock.now() - this.#busyAt;
    return quietMs > aloneAfterMs ? looks.alone : Math.min(looks.max, Math.max(looks.min, quietMs * looks.share));
  }

  #take(): Letter[] {
    let [count, bytes] = [0, 0];
    for (; count < Math.min(this.#unsent.length, atOnce.letters) && bytes < atOnce.bytes; count += 1)
      bytes += this.#unsent[count]?.body?.length ?? 0;
    return this.#unsent.splice(0, count);
  }

  #statements(name: string, letters: readonly Letter[]): string {
    const { address, clock } = this.#options;
    const sweeps = clock.now() - this.#sweptAt >= sweepMs;
    if (sweeps) this.#sweptAt = clock.now();
    const values = letters.map(
      ({ to, head, body = empty }) =>
        `(${relayVersion}, ${literalOf(to)}, ${sqlOf(Buffer.from(JSON.stringify(head)))}, ${sqlOf(body)})`,
    );
    return `${reading}
      ${sweeps ? `delete from ${name} where at < ${oldest};` : ''}
      ${values.length > 0 ? `insert into ${name} (version, recipient, head, body) values ${values.join()};` : ''}
      with taken as (
        delete from ${name} where recipient = ${literalOf(address)} and at >= ${oldest} and version = ${relayVersion}
        returning n, head, body
      ) select encode(head, 'base64'), encode(body, 'base64') from taken order by n`;
  }
}

/** Addresses are hexadecimal, but those of others were read from the database. */
function literalOf(address: string): string {
  return `'${address.replaceAll(/\W/g, '')}'`;
}
