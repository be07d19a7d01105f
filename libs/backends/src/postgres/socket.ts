/**
 * One connection of the pool in `PostgresConnection`. It runs one request at a time, times it out, and cancels its
 * statement on the server.
 */
import { Socket } from 'node:net';
import { onAbort, systemEntropy, untraced } from '@muster/base';
import type { Client, QueryArrayResult } from 'pg';
import { BackendError } from '../backend-error.ts';
import { connectClient, newClient, type Address, type Library } from './client.ts';
import { failureOf, isInternal, throwAsFatal } from './errors.ts';
import type { Request, Row } from './sql.ts';

interface SocketOptions extends Address {
  readonly library: Library;
  readonly timeout: number;
  /** A request has had no answer for the timeout. */
  readonly silent: (error: BackendError) => void;
}

/** Milliseconds after which an unused connection is closed, before a firewall forgets it. */
const idleMs = 30_000;

/** One connection, for one request at a time. Only a request keeps the process alive. */
export class PostgresSocket {
  readonly #options: SocketOptions;
  readonly #client: Client;
  readonly #socket = new Socket();
  /** Begins each text, so that another connection can find the statement. */
  readonly #mark = `/* ${Buffer.from(systemEntropy.bytes(8)).toString('hex')} */`;
  #holdsProcess = true;
  readonly #place: string;
  #isConnected = false;
  #isOver = false;
  #running: { readonly request: Request; readonly fail: (error: unknown) => void; forget?: () => void } | undefined;

  constructor(options: SocketOptions) {
    this.#options = options;
    this.#client = newClient(options.library, options, { stream: () => this.#socket });
    this.#place = `${this.#client.host}:${this.#client.port}`;
    this.#client.on('error', () => this.close());
    this.#client.on('notice', ({ routine }) => {
      // The server then reports success, although no standby may have the transaction.
      if (routine !== 'SyncRepWaitForLSN') return;
      this.#running?.fail(new BackendError('unconfirmed', `no standby of PostgreSQL at ${this.#place} has confirmed`));
      this.close();
    });
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The rows of the last statement. @throws BackendError */
  async run(request: Request): Promise<Row[]> {
    try {
      return await new Promise<Row[]>((resolve, fail) => {
        this.#running = { request, fail };
        untraced(() => this.#send(request)).then(resolve, fail);
      });
    } catch (error) {
      // After most errors, nobody knows what state the connection is in.
      if (!this.#isOver) this.close();
      throw failureOf(error, this.#place);
    } finally {
      this.#running?.forget?.();
      this.#running = undefined;
      if (!this.#isOver) this.#stream.unref().setTimeout(idleMs);
    }
  }

  /**
   * Turns it into a connection that listens. False: a pooler is in between, which has a process ID of its own. That would accept LISTEN,
   * deliver nothing, and leave it in a session of other clients.
   * @throws BackendError
   */
  async listen(channel: string, told: (topic: string) => void, ended: () => void): Promise<boolean> {
    this.#holdsProcess = false;
    this.#socket.on('close', ended);
    this.#client.on('notification', ({ payload = '' }) => told(payload));
    const [row] = await this.run({ text: 'select pg_backend_pid()' });
    if (Number(row?.[0]) !== Reflect.get(this.#client, 'processID')) return false;
    await this.run({ text: `listen "${channel}"` });
    return true;
  }

  close(): void {
    this.#isOver = true;
    if (this.#isConnected) this.#client.end().catch(() => {});
    this.#socket.destroy();
  }

  /** With TLS, it is not `#socket`. */
  get #stream(): Socket {
    return this.#client.connection.stream as Socket;
  }

  async #send({ text, values }: Request): Promise<Row[]> {
    const { timeout } = this.#options;
    if (!this.#isConnected) {
      const late = (): void => this.#onTimeout();
      if (!this.#holdsProcess) this.#socket.unref();
      this.#socket.setTimeout(timeout).on('timeout', late);
      await connectClient(this.#client);
      this.#socket.setTimeout(0).off('timeout', late);
      this.#stream.on('timeout', late);
      this.#isConnected = true;
    }
    // Bytes in either direction begin the time anew.
    this.#stream.setTimeout(timeout);
    if (this.#holdsProcess) this.#stream.ref();
    try {
      const query = { text: this.#mark + text, values: [...(values ?? [])], rowMode: 'array' as const };
      const results: QueryArrayResult | QueryArrayResult[] = await this.#client.query(query);
      return [results].flat().at(-1)?.rows ?? [];
    } catch (error) {
      // An empty statement shows whether the error has ended the connection.
      if (isInternal(error)) await this.#client.query('').catch(() => throwAsFatal(error));
      throw error;
    }
  }

  #onTimeout(): void {
    const running = this.#running;
    if (running === undefined) return this.close();
    const { timeout, silent } = this.#options;
    const hint = this.#isConnected ? ': it may be cut off, or wait for a lock or a synchronous standby' : '';
    const error = new BackendError(
      'timeout',
      `no answer from PostgreSQL at ${this.#place} within ${timeout} ms${hint}`,
    );
    const { patience, isLong } = running.request;
    const giveUp = (): void => {
      this.#isOver = true;
      running.fail(error);
      this.#reset();
      if (this.#isConnected && !isLong) this.#cancel();
    };
    if (this.#isConnected && patience?.aborted === false) running.forget ??= onAbort(patience, giveUp);
    else giveUp();
    silent(error);
  }

  /**
   * Cancels the statement through another connection. A waiting statement does not notice that its client has gone, so
   * each retry would take one more of the server's connections. Never use the protocol's cancel request: PgBouncer 1.18
   * crashes if its sender is cut off.
   */
  #cancel(): void {
    const other = new PostgresSocket({ ...this.#options, silent: () => {} });
    const text = `select pg_cancel_backend(pid) from pg_stat_activity where state = 'active' and starts_with(query, '${this.#mark}')`;
    const close = (): void => other.close();
    other.#holdsProcess = false;
    other.run({ text, isLong: true }).then(close, close);
  }

  /** After an orderly close, the kernel would go on trying to deliver the request. */
  #reset(): void {
    const isTcp = !this.#socket.destroyed && this.#socket.remotePort !== undefined;
    if (isTcp) this.#socket.resetAndDestroy();
    else this.#socket.destroy();
  }
}
