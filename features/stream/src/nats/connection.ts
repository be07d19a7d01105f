/**
 * The connection that both NATS event systems use, which turns backend failures into `ClusterError`s. Also encodes the
 * names of topics and groups as subject tokens.
 */
import { BackendError, type BackendErrorCode } from '@muster/backends';
import { NatsConnection, natsRules } from '@muster/backends/nats';
import {
  aFunction,
  anything,
  aText,
  ClusterError,
  type Clock,
  type ErrorCode,
  type Rule,
  type Rules,
} from '@muster/base';
import type { Msg } from '@nats-io/transport-node';
import { warn } from '../warning.ts';
import { inTime } from '../brokers.ts';
import type { NatsEventsOptions } from './options.ts';

const aPrefix: Rule = {
  holds: (value) => typeof value === 'string' && /^[A-Za-z0-9_-]+$/.test(value),
  is: 'a text of letters, digits, - and _',
};

export const connectionRules: Rules<NatsEventsOptions> = {
  ...natsRules,
  name: aText,
  prefix: aPrefix,
  clock: anything,
  report: aFunction,
};

const codes: Readonly<Record<BackendErrorCode, ErrorCode>> = {
  unreachable: 'unavailable',
  timeout: 'unavailable',
  unconfirmed: 'unavailable',
  full: 'overloaded',
  denied: 'unauthorized',
  refused: 'bad_options',
};

/**
 * The part of a subject, or of a stream's name, that stands for a topic or a group, in the encoding of earlier
 * releases.
 */
export function tokenOf(name: string): string {
  return name.replaceAll(/[^A-Za-z0-9_-]/g, (sign) => `=${Buffer.from(sign).toString('hex')}`);
}

/** Whether other names have the same token: `tokenOf` turns each half of a surrogate pair, as in an emoji, into U+FFFD. */
export function sharesToken(name: string): boolean {
  return /[\ud800-\udfff\ufffd]/.test(name);
}

/** The connection of an event system, with the errors of streams. */
export class Nats {
  readonly name: string;
  readonly prefix: string;
  readonly clock: Clock;
  readonly connection: NatsConnection;
  readonly #report: (text: string) => void;
  readonly #warned = new Set<string>();
  #isClosed = false;

  private constructor(
    { name = 'nats', prefix = 'muster', report = warn }: NatsEventsOptions,
    connection: NatsConnection,
  ) {
    this.name = name;
    this.prefix = prefix;
    this.clock = connection.clock;
    this.connection = connection;
    this.#report = report;
    connection.reportOutages(`The event system "${name}"`, report);
  }

  /** @throws ClusterError `bad_options`, also if a client is not installed; `unauthorized`; `unavailable` if no server answers */
  static async open(options: NatsEventsOptions, needsJetStream: boolean): Promise<Nats> {
    const feature = `${needsJetStream ? 'jetstream' : 'nats'} event system`;
    try {
      return new Nats(options, await NatsConnection.open(feature, options, needsJetStream));
    } catch (error) {
      throw errorOf(options.name ?? 'nats', error);
    }
  }

  /** Size limit of a message, in bytes. */
  get largest(): number {
    return this.connection.maxPayload - 1_024;
  }

  /** @throws ClusterError `closed`, and what the failures of the connection mean */
  async call<T>(work: (connection: NatsConnection) => Promise<T> | T): Promise<T> {
    if (this.#isClosed) throw new ClusterError('closed', `The event system "${this.name}" was closed.`);
    try {
      this.connection.mustWork();
      return await work(this.connection);
    } catch (error) {
      throw errorOf(this.name, error);
    }
  }

  failure(code: BackendErrorCode, detail: string): ClusterError {
    return errorOf(this.name, new BackendError(code, detail)) as ClusterError;
  }

  /** Resolves when the server has read everything that was sent. */
  async flush(): Promise<void> {
    await this.call((connection) => connection.flush());
  }

  /** Resolves when the server sends what is published from now on, also after it was away. Returns how to end that. */
  listen(subject: string, hear: (message: Msg) => void): Promise<ReturnType<NatsConnection['listen']>> {
    return this.call(async (connection) => {
      const stop = connection.listen(subject, hear);
      await connection.flush(subject).catch((error: unknown) => (stop(), Promise.reject(error)));
      return stop;
    });
  }

  /** Warns once of each text. */
  warn(text: string): void {
    if (!this.#warned.has(text)) this.#report(text);
    this.#warned.add(text);
  }

  /** For work in the background, which has no caller to tell. Temporary errors are left to its next attempt. */
  readonly warnOfRefusal = (error: unknown): undefined => {
    if (error instanceof ClusterError && !error.retryable && error.code !== 'closed') this.warn(error.message);
  };

  async close(): Promise<void> {
    this.#isClosed = true;
    // A silent server may never take the last bytes.
    await inTime(this.connection.close(), this.clock, this.name, 500).catch(() => {});
  }
}

function errorOf(name: string, cause: unknown): unknown {
  if (!(cause instanceof BackendError)) return cause;
  const { code, detail } = cause;
  return new ClusterError(codes[code], `The event system "${name}" has failed: ${detail}.`, { detail, cause });
}
