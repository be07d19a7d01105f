// A node's spare connection to a service that cannot dial it. The node opens it, proves the secret (see greeting.ts),
// and keeps it idle until the service uses it for a link.
import type { Socket } from 'node:net';
import { ClusterError, onAbort } from '@muster/base';
import { Keyring } from '../handshake/keyring.ts';
import type { Credential, ServiceDialOptions, Timer } from '../seams.ts';
import { openTcp } from '../transport/open-tcp.ts';
import type { WsTools } from '../transport/ws-dial.ts';
import { probeAfter } from './accept-nodes.ts';
import { hereLine, readGreeting, readLines, readRefusal, useLine, waitLine, writeAnswer } from './greeting.ts';
import { RedialBackoff } from './redial-backoff.ts';

export interface StandbyConnectionOptions
  extends ServiceDialOptions, Pick<WsTools, 'clock' | 'entropy' | 'addressCache' | 'keyring'> {
  readonly id: string;
  readonly secret: Uint8Array;
  /** Whether this node has certificates. */
  readonly secure: boolean;
  /** Timeout for the connection and its greeting, in ms. */
  readonly timeout: number;
  /** Receives a connection over which the service dials this node now. */
  readonly use: (socket: Socket) => void;
}

/** Keeps one spare connection from a node to one address of a service. When it is used or has ended, another one is opened. */
export class StandbyConnection {
  readonly #to: string;
  readonly #options: StandbyConnectionOptions;
  readonly #backoff: RedialBackoff;
  readonly #closed = new AbortController();
  #waiting: Socket | undefined;
  /** The attempt that runs. */
  #opening: object | undefined;
  #next: Timer | undefined;

  constructor(to: string, options: StandbyConnectionOptions) {
    this.#to = to;
    this.#options = options;
    this.#backoff = new RedialBackoff(options.entropy);
    void this.#open();
  }

  get isUp(): boolean {
    return this.#waiting !== undefined;
  }

  /** Links are silent, so the waiting connection may be cut as well. */
  hurry(): void {
    this.#backoff.hurry(this.#options.clock.now());
    this.#next?.cancel();
    void this.#open();
  }

  close(): void {
    this.#closed.abort(new ClusterError('closed', 'The node closes.'));
    this.#next?.cancel();
    this.#waiting?.destroy();
  }

  async #open(): Promise<void> {
    if (this.#opening !== undefined || this.#closed.signal.aborted) return;
    const own = (this.#opening = {});
    const { clock, timeout, report, secret, keyring = new Keyring<Credential>([secret]) } = this.#options;
    const lost = new AbortController();
    const timer = clock.after(timeout, () => lost.abort(new Error(`no answer within ${timeout} ms`)));
    const leave = onAbort(this.#closed.signal, () => lost.abort(this.#closed.signal.reason));
    try {
      await keyring.attempt((key) => this.#reach(lost.signal, key));
      report?.({ address: this.#to });
    } catch (error) {
      if (this.#closed.signal.aborted) return;
      this.#opening = undefined;
      report?.({ address: this.#to, trouble: troubleOf(this.#to, error as Error) });
      this.#openLater(this.#backoff.failed(clock.now()));
    } finally {
      if (this.#opening === own) this.#opening = undefined;
      timer.cancel();
      leave();
    }
  }

  /** Resolves when the connection waits. */
  async #reach(lost: AbortSignal, secret: Credential): Promise<void> {
    const { clock, addressCache } = this.#options;
    const socket = await openTcp(this.#to, { clock, addressCache, lost, urgent: this.#backoff.isUrgent(clock.now()) });
    socket.setKeepAlive(true, probeAfter);
    await new Promise<void>((resolve, reject) => {
      const ended = (): void => reject((lost.reason as Error | undefined) ?? new Error('the connection was closed'));
      socket.once('close', ended);
      let expected: 'greeting' | 'answer' | 'use' = 'greeting';
      // One reader for all lines, since the service may need the connection at once.
      const stop = readLines(socket, (line) => {
        try {
          if (expected === 'greeting') {
            expected = 'answer';
            socket.write(`${this.#answerTo(line, secret)}\n`);
          } else if (expected === 'answer') {
            expected = 'use';
            this.#checkAnswer(line);
            this.#wait(socket);
            resolve();
          } else if (line === useLine) {
            stop();
            this.#use(socket);
          } else socket.destroy();
        } catch (error) {
          reject(error);
          socket.destroy();
        }
      });
    });
  }

  #answerTo(line: string, secret: Credential): string {
    const { id, secure } = this.#options;
    const greeting = readGreeting(line);
    if (greeting === undefined) throw refused(this.#to, 'no-service', 'no service accepts nodes there; check the port');
    if (greeting.secure !== secure) throw refused(this.#to, 'tls', secure ? plainService : secureService);
    return writeAnswer(id, greeting, secret);
  }

  #checkAnswer(line: string): void {
    const refusal = readRefusal(line);
    if (refusal !== undefined) throw refused(this.#to, refusal.reason, refusal.text);
    if (line !== waitLine) throw refused(this.#to, 'malformed', 'its answer cannot be read');
  }

  #wait(socket: Socket): void {
    this.#opening = undefined;
    this.#backoff.connected(this.#options.clock.now());
    this.#waiting?.destroy();
    this.#waiting = socket;
    socket.once('close', () => {
      if (this.#waiting !== socket) return;
      this.#waiting = undefined;
      this.#openLater(this.#backoff.lost(this.#options.clock.now()));
    });
  }

  /** The service dials this node over the connection. */
  #use(socket: Socket): void {
    const { clock, use } = this.#options;
    if (this.#waiting === socket) this.#waiting = undefined;
    socket.write(`${hereLine}\n`);
    use(socket);
    // Not later: the coordinator opens its session only when its guardian has a connection too.
    this.#openLater(this.#backoff.used(clock.now()));
  }

  #openLater(wait: number): void {
    if (this.#closed.signal.aborted || this.#waiting !== undefined) return;
    this.#next?.cancel();
    if (wait === 0) void this.#open();
    else this.#next = this.#options.clock.after(wait, () => void this.#open());
  }
}

const plainService = 'the service does not use TLS, but this node has certificates; give the service certificates too';
const secureService = 'the service uses TLS; give this node certificates';

function refused(to: string, detail: string, why: string): ClusterError {
  return new ClusterError('unauthorized', `${to} refused the connection of this node: ${why.replace(/\.$/, '')}.`, {
    detail,
  });
}

function troubleOf(to: string, error: Error & { readonly code?: string }): ClusterError {
  if (error instanceof ClusterError) return error;
  const { code = error.message } = error;
  const why = code === 'ECONNREFUSED' ? 'no service listens there (ECONNREFUSED); start it, or check the port' : code;
  return new ClusterError('unreachable', `${to} cannot be reached: ${why}.`, { detail: code, cause: error });
}
