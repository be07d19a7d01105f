import type { Clock } from '@muster/base';
import type { Msg, MsgHdrs, NatsConnection } from '@nats-io/transport-node';
import { holdNats } from './nats-client.ts';

interface Request {
  resolver(error: Error, message: object): void;
}

/** The client's pending requests. If its internals change, requests wait until their timeout. */
interface Insides {
  readonly protocol?: { readonly muxSubscriptions?: { all(): readonly Request[] } };
}

/** The connection was broken before or during the call. The client reconnects automatically. */
export class Disconnected extends Error {
  override readonly name: string = 'Disconnected';

  constructor() {
    super('the connection to the NATS server is broken');
  }
}

interface NatsLinkOptions {
  readonly connection: NatsConnection;
  readonly clock: Clock;
  /** Rejects if calls cannot be answered, e.g. because the stream is missing. */
  readonly check: () => Promise<unknown>;
}

/** Timeout in ms that the client needs for each request. Calls have their own, which is shorter. */
export const longestRequest = 3_600_000;
/** Interval in ms between two checks of pending requests. A request is late if it is the first one twice. */
const lookEvery = 250;

/**
 * The connection of a connector. Calls fail when it breaks. The client itself would let them wait until their timeout.
 */
export class NatsLink {
  readonly #options: NatsLinkOptions;
  #isBroken = false;
  #isBusy = false;
  #isLooking = false;

  constructor(options: NatsLinkOptions) {
    this.#options = options;
    this.hold(false);
    void this.#follow();
  }

  /** @throws Disconnected */
  mustWork(): void {
    if (this.#isBroken) throw new Disconnected();
  }

  /** @throws Disconnected */
  request(subject: string, data?: Uint8Array, headers?: MsgHdrs): Promise<Msg> {
    this.mustWork();
    return this.#options.connection.request(subject, data, {
      timeout: longestRequest,
      ...(headers && { headers }),
    });
  }

  /** Sets whether calls are running, because only then does the connection keep the process alive. */
  hold(is: boolean): void {
    this.#isBusy = is;
    holdNats(this.#options.connection, is);
    if (is && !this.#isLooking) this.#lookAfter(undefined);
  }

  /** Closes the connection, so that the client opens another one. */
  reconnect(): Promise<void> {
    return this.#options.connection.reconnect();
  }

  close(): Promise<void> {
    return this.#options.connection.close();
  }

  async #follow(): Promise<void> {
    for await (const { type } of this.#options.connection.status()) {
      if (type === 'disconnect') this.#break();
      if (type === 'reconnect') this.#isBroken = false;
      // The client uses a new timer or socket for each heartbeat or reconnect.
      holdNats(this.#options.connection, this.#isBusy);
    }
  }

  #break(): void {
    this.#isBroken = true;
    this.#failAll(new Disconnected());
  }

  #failAll(error: Error): void {
    for (const request of this.#requests) request.resolver(error, {});
  }

  get #requests(): readonly Request[] {
    return (this.#options.connection as unknown as Insides).protocol?.muxSubscriptions?.all() ?? [];
  }

  /** `first`: the oldest pending request at the last check. */
  #lookAfter(first: Request | undefined): void {
    this.#isLooking = true;
    this.#options.clock.after(lookEvery, () => {
      const [oldest] = this.#requests;
      if (oldest !== undefined && oldest === first) void this.#look();
      else if (this.#isBusy) this.#lookAfter(oldest);
      else this.#isLooking = false;
    });
  }

  async #look(): Promise<void> {
    try {
      await this.#options.check();
    } catch (error) {
      // A server that does not answer at all may only be slow.
      if ((error as Error).name !== 'TimeoutError') this.#failAll(error as Error);
    }
    this.#lookAfter(undefined);
  }
}
