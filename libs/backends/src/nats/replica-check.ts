import type { NatsConnection } from './connection.ts';
import { haveStream, type WantedStream } from './streams.ts';

/**
 * Checks whether a stream still has the replicas that a writer has asked for. While a connection is broken, the servers can lose
 * the stream, and another process can make it with fewer. Acknowledgements do not reveal that.
 */
export class ReplicaCheck {
  readonly #nats: NatsConnection;
  readonly #wanted: WantedStream;
  #isDue = false;
  #running: Promise<unknown> | undefined;

  constructor(nats: NatsConnection, wanted: WantedStream) {
    this.#nats = nats;
    this.#wanted = wanted;
    if ((wanted.replicas ?? 1) > 1) nats.observe({ lost: () => void (this.#isDue = true) });
  }

  /** Whether a write must wait for `run`. */
  get isDue(): boolean {
    return this.#isDue;
  }

  /** Writers share one question. @throws BackendError, as `haveStream` does */
  run(): Promise<unknown> {
    return (this.#running ??= haveStream(this.#nats, this.#wanted)
      .then(() => (this.#isDue = false))
      .finally(() => (this.#running = undefined)));
  }
}
