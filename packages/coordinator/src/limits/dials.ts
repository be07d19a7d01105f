// Limits how many connections to nodes are being opened at a time, and lets urgent ones go first.
import PQueue from 'p-queue';
import { ClusterError } from '@muster/base';
import type { DialOptions, Link, Transport } from '@muster/rexi';

/** A handshake takes some milliseconds of processor time, so more simultaneous ones would only delay each other. */
export const maxDials = 32;

/** The order of waiting dials. The highest number comes first. */
export const urgency = {
  /** Jobs die if their session is not resumed within its lease. */
  resume: 2,
  /** A node that was never tried or has just disappeared is probably reachable. */
  first: 1,
  again: 0,
};

/** Runs all dials of a process, at most 32 at a time. */
export class Dials {
  readonly #transport: Transport;
  readonly #queue = new PQueue({ concurrency: maxDials });

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Like `Transport.dial`. The `timeout` starts when the dial starts. */
  dial(address: string, options: DialOptions, priority: number = urgency.first): Promise<Link> {
    return this.#queue.add(
      () => {
        const { signal } = options;
        if (signal?.aborted === true)
          throw new ClusterError('cancelled', `The dial to ${address} was cancelled.`, { cause: signal.reason });
        return this.#transport.dial(address, options);
      },
      { priority },
    );
  }
}
