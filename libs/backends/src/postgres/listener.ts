/** Receives PostgreSQL notifications, so that readers hear of changes sooner than by polling. */
import { backoffDelay, isDoneWithin, pause, systemEntropy, type Clock } from '@muster/base';
import type { PostgresSocket } from './socket.ts';

interface ListenerOptions {
  readonly channel: string;
  readonly clock: Clock;
  readonly newSocket: () => PostgresSocket;
  /** Sends a notification over another connection. */
  readonly notify: (topic: string) => Promise<unknown>;
  /** Without a topic: `isHeard` has changed, and any notification may have been missed. */
  readonly heard: (topic?: string) => void;
}

/** Milliseconds between two probes, and for one to arrive. */
const probes = { every: 4_000, within: 2_000 };
const reconnects = { first: 250, max: 30_000 };

/**
 * Listens for PostgreSQL notifications on a dedicated connection. They only shorten waits: its user polls while `isHeard` is
 * false, and seldom otherwise. A connection can stop receiving without an error, as after a failover, so it counts only while it
 * receives its own probes.
 */
export class PostgresListener {
  isHeard = false;
  readonly #options: ListenerOptions;
  readonly #closing: AbortController = new AbortController();
  readonly #probe: string = Buffer.from(systemEntropy.bytes(8)).toString('hex');
  #socket: PostgresSocket | undefined;
  #probed: (() => void) | undefined;

  constructor(options: ListenerOptions) {
    this.#options = options;
    void this.#run();
  }

  close(): void {
    this.#closing.abort();
    this.#socket?.close();
  }

  async #run(): Promise<void> {
    const [{ clock, newSocket, channel, heard }, { signal }] = [this.#options, this.#closing];
    for (let failures = 0; !signal.aborted; failures += 1) {
      const lost = new AbortController();
      const told = (topic: string): void => (topic === this.#probe ? this.#probed?.() : heard(topic));
      try {
        if (!(await (this.#socket = newSocket()).listen(channel, told, () => lost.abort()))) return;
        await this.#keepProbing(lost.signal);
      } catch {
        // The requests of its user meet the same cause, and report it.
      } finally {
        this.#socket?.close();
      }
      if (this.isHeard) failures = 0;
      this.#become(false);
      await pause(backoffDelay(reconnects, failures), { clock, signal });
    }
  }

  async #keepProbing(lost: AbortSignal): Promise<void> {
    const { clock, notify } = this.#options;
    while (!lost.aborted) {
      const probed = new Promise<void>((resolve) => (this.#probed = resolve));
      await notify(this.#probe);
      if (!(await isDoneWithin(probed, { ms: probes.within, clock })) || lost.aborted) return;
      this.#become(true);
      await pause(probes.every, { clock, signal: lost });
    }
  }

  #become(isHeard: boolean): void {
    if (isHeard === this.isHeard) return;
    this.isHeard = isHeard;
    if (!this.#closing.signal.aborted) this.#options.heard();
  }
}
