import type { Clock, ClusterError } from '@muster/base';
import type { Channel, Constants, Link, ResumeAnswer } from '@muster/rexi';
import { resume } from '@muster/rexi';

export interface SessionResumerOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  /** The node's addresses, dialled in turn. */
  readonly addresses: readonly string[];
}

/** Resumes a session over a new link after its old one broke. */
export class SessionResumer {
  readonly #options: SessionResumerOptions;
  #cancel: (() => void) | undefined;
  #refusedSince: number | undefined;
  /** Consecutive dials that were refused. */
  #refusals = 0;

  constructor(options: SessionResumerOptions) {
    this.#options = options;
  }

  /** Asks the node to resume the session over a new link, and leaves the old link first. */
  ask(channel: Channel, link: Link, session: number, answered: (answer: ResumeAnswer) => void): void {
    this.stop();
    // This must come first. Otherwise more messages could arrive on the old link than this side reports here.
    channel.leave('another link resumes the session');
    const { clock, constants } = this.#options;
    this.#cancel = resume(link, { clock, constants, session, read: channel.read, answered });
  }

  /** Cancels the attempt to resume. */
  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#reset();
  }

  /**
   * Handles a failed dial. If all addresses refuse connections for `constants.kill` ms, the node's process has ended,
   * and so has the session. Returns the remaining time in ms. Infinity: the error does not show that, or not for all
   * addresses yet.
   */
  failed({ detail }: ClusterError): number {
    const { clock, constants, addresses } = this.#options;
    if (detail !== 'ECONNREFUSED') this.#reset();
    else if ((this.#refusals += 1) >= addresses.length) {
      const now = clock.now();
      this.#refusedSince ??= now;
      return Math.max(0, this.#refusedSince + constants.kill - now);
    }
    return Infinity;
  }

  #reset(): void {
    this.#refusedSince = undefined;
    this.#refusals = 0;
  }
}
