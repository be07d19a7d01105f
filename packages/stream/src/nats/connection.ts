import { importPeer } from '@muster/backends';
import {
  anything,
  aText,
  checkOptions,
  ClusterError,
  systemClock,
  type Clock,
  type Rule,
  type Rules,
} from '@muster/base';
import { natsAddress, openNats } from '@muster/store/clients';
import type { NatsEventsOptions } from './options.ts';
import type { Msg, MsgHdrs, NatsConnection, Subscription } from '@nats-io/transport-node';

const aPrefix: Rule = {
  holds: (value) => typeof value === 'string' && /^[A-Za-z0-9_-]+$/.test(value),
  is: 'a text of letters, digits, - and _',
};

export const connectionRules: Rules<NatsEventsOptions> = {
  ...natsAddress,
  name: aText,
  prefix: aPrefix,
  clock: anything,
};

/** Milliseconds for connecting the first time. */
const patience = 10_000;

/** The part of a subject, or of a stream's name, that stands for a topic or a group, as it was released. */
export function tokenOf(name: string): string {
  return name.replaceAll(/[^A-Za-z0-9_-]/g, (sign) => `=${Buffer.from(sign).toString('hex')}`);
}

/** Whether other names have the same token: `tokenOf` turns each half of a surrogate pair, as in an emoji, into U+FFFD. */
export function sharesToken(name: string): boolean {
  return /[\ud800-\udfff\ufffd]/.test(name);
}

/** A connection to NATS, which comes back by itself. */
export class Nats {
  readonly name: string;
  readonly prefix: string;
  readonly clock: Clock;
  readonly connection: NatsConnection;
  readonly newHeaders: () => MsgHdrs;
  /** Whether the server can be reached. While it cannot, the client would keep messages and send them later, out of order. */
  #isThere = true;
  #isClosed = false;
  readonly #hearLoss = new Set<() => void>();

  private constructor(
    { name = 'nats', prefix = 'muster', clock = systemClock }: NatsEventsOptions,
    connection: NatsConnection,
    newHeaders: () => MsgHdrs,
  ) {
    this.name = name;
    this.prefix = prefix;
    this.clock = clock;
    this.connection = connection;
    this.newHeaders = newHeaders;
    void this.#watch();
  }

  /** @throws ClusterError `bad_options`, also if the client is not installed; `unavailable` if no server answers */
  static async open(options: NatsEventsOptions): Promise<Nats> {
    checkOptions(options, connectionRules, { of: 'a NATS event system' });
    const { servers = ['nats://127.0.0.1:4222'], user, password, token } = options;
    const transport = await importPeer(
      'nats event system',
      '@nats-io/transport-node',
      () => import('@nats-io/transport-node'),
    );
    try {
      const connection = await openNats(transport, { servers, user, password, token, timeout: patience });
      return new Nats(options, connection, transport.headers);
    } catch (cause) {
      const text = `No NATS server answers at ${servers.join(', ')}: see that it runs.`;
      throw new ClusterError('unavailable', text, { cause });
    }
  }

  /** Size limit of a message, in bytes. */
  get largest(): number {
    return (this.connection.info?.max_payload ?? 2 ** 20) - 1_024;
  }

  /** @throws ClusterError `closed`, `unavailable` */
  mustBeThere(): void {
    if (this.#isClosed) throw new ClusterError('closed', `The event system "${this.name}" was closed.`);
    if (!this.#isThere) throw this.away();
  }

  away(cause?: unknown): ClusterError {
    return new ClusterError('unavailable', `The NATS server "${this.name}" is away.`, { cause });
  }

  /** Resolves when the server has read everything that was sent. */
  async flush(): Promise<void> {
    this.mustBeThere();
    await this.connection.flush().catch((cause: unknown) => Promise.reject(this.away(cause)));
  }

  /** Resolves when the server sends what is published from now on. Also after it was away. */
  async listen(subject: string, hear: (message: Msg) => void): Promise<Subscription> {
    this.mustBeThere();
    const subscription = this.connection.subscribe(subject, {
      callback: (error, message) => void (error ?? hear(message)),
    });
    await this.flush();
    return subscription;
  }

  /** Calls `run` when the connection is lost, until what is returned is called. */
  onLoss(run: () => void): () => void {
    this.#hearLoss.add(run);
    return () => void this.#hearLoss.delete(run);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.connection.close();
  }

  async #watch(): Promise<void> {
    for await (const { type } of this.connection.status()) {
      if (type === 'disconnect') {
        this.#isThere = false;
        for (const run of [...this.#hearLoss]) run();
      } else if (type === 'reconnect') this.#isThere = true;
    }
  }
}
