import type { Clock, Timer } from '@muster/base';
import { messageOf, warn } from '@muster/base';
import type { ChildReply } from '../session/job-streams.ts';
import type { ChildRequest } from './child-request.ts';

/** How long such a message may run, in ms. A long poll that lost a race must not stay for ever. */
const maxWaitMs = 600_000;

/** Tracks messages to actors whose senders have ended without awaiting them. */
export class Unawaited {
  readonly #clock: Clock;
  readonly #open: Map<ChildRequest, Timer> = new Map();
  /** The handlers whose failure was reported. */
  readonly #reported: Set<string> = new Set();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  add(request: ChildRequest): void {
    const cancel = (): void => request.cancel(`Nobody has awaited it, and it took more than ${maxWaitMs / 1_000} s.`);
    this.#open.set(request, this.#clock.after(maxWaitMs, cancel));
  }

  /**
   * Called for the answer to any request. No caller gets an unawaited message's error, so each handler's first is a
   * warning.
   */
  answered(request: ChildRequest, { head }: ChildReply): void {
    this.#open.get(request)?.cancel();
    if (!this.#open.delete(request) || head.is !== 'error') return;
    const handler = `${request.target.actor?.kind}.${request.target.job}`;
    if (!this.#reported.has(handler))
      warn(`A message "${handler}" that its sender did not await has failed: ${messageOf(head.error)}`);
    this.#reported.add(handler);
  }
}
