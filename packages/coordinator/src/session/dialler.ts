import type { Clock, Entropy, Timer } from '@muster/base';
import { ClusterError } from '@muster/base';
import type { Constants, DialOptions, Link } from '@muster/rexi';
import { backoff, chance, lateAttempts } from '@muster/rexi';
import type { Dials } from '../limits/dials.ts';
import { urgency } from '../limits/dials.ts';

export interface DiallerOptions extends Pick<DialOptions, 'identity' | 'secret'> {
  /** Dialled in turn, at least one. They may change. */
  readonly addresses: readonly string[];
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly constants: Constants;
  readonly dials: Dials;
  /** The node's id once it is known. Any other node is rejected. */
  readonly id: () => string | undefined;
  /** Whether there is a session that waits for another link. */
  readonly isResuming: () => boolean;
  /** Whether a link is still needed after the pause before a dial. */
  readonly isNeeded: () => boolean;
  /** Receives the link. If it throws, the dial counts as failed. */
  readonly linked: (link: Link) => Promise<void>;
  readonly failed: (error: ClusterError) => void;
  /** A dial has come further than all before. Repeated attempts that end at the same point do not count. */
  readonly progressed?: () => void;
}

/** Longest pause in ms while a session waits for a link. Its jobs die with its lease. */
const maxResuming = 250;

/** If a session lasted this many ms, its end is unrelated to earlier failures. */
const stableMs = 10_000;

/** Dials the addresses of a node in turn, with increasing pauses, until it is stopped. */
export class Dialler {
  readonly #options: DiallerOptions;
  readonly #stop = new AbortController();
  #attempt = 0;
  #nextAddress = 0;
  #succeededAt = 0;
  /** Consecutive sessions that ended early because one side violated the protocol. */
  #violations = 0;
  /** How many steps the current dial has completed, and the maximum over all dials. */
  #steps = 0;
  #furthest = 0;
  /** The running dial. The result of a replaced one is ignored. */
  #dialling: object | undefined;
  #retry: Timer | undefined;

  constructor(options: DiallerOptions) {
    this.#options = options;
  }

  get stopped(): boolean {
    return this.#stop.signal.aborted;
  }

  async dial(): Promise<void> {
    const { clock, failed } = this.#options;
    const own = (this.#dialling = {});
    const reached = await this.#reach();
    const isLink = !(reached instanceof ClusterError);
    if (this.stopped) return isLink ? reached.abort('closed meanwhile') : undefined;
    if (this.#dialling !== own) return isLink ? reached.abort('another link was made meanwhile') : undefined;
    this.#dialling = undefined;
    if (!isLink) return failed(reached);
    if (!chance(clock, 'dial-lost', 0.1)) return this.take(reached);
    reached.abort('lost at a failpoint');
    failed(new ClusterError('unreachable', 'The link was lost before anything was said.'));
  }

  /** Uses a link to the node that was found elsewhere. */
  async take(link: Link): Promise<void> {
    try {
      await this.#options.linked(link);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (!this.stopped) this.#options.failed(error);
    }
  }

  async #reach(): Promise<Link | ClusterError> {
    const { dials, identity, secret, constants, addresses, id, isResuming } = this.#options;
    const address = addresses[this.#nextAddress % addresses.length] ?? '';
    this.#nextAddress += 1;
    const expect = id();
    const known = expect === undefined ? {} : { expect };
    const progress = (): void => this.advance();
    this.#steps = 0;
    const { signal } = this.#stop;
    const options = { identity, secret, timeout: constants.connect, signal, progress, urgent: isResuming(), ...known };
    try {
      return await dials.dial(address, options, this.#urgency);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return error;
    }
  }

  /** A dial, or what follows it, has come a step further. */
  advance(): void {
    this.#steps += 1;
    if (this.#steps <= this.#furthest) return;
    this.#furthest = this.#steps;
    this.#options.progressed?.();
  }

  /** Another link to the node exists, so the result of a running dial is dropped. */
  supersede(): void {
    this.#dialling = undefined;
    this.cancelRetry();
  }

  /** Dials after a pause of at most `max` ms, which grows since the last success. Only one dial runs at a time. */
  retry(max: number = Infinity): void {
    const { clock, entropy, isResuming, isNeeded } = this.#options;
    this.#unschedule();
    if (this.#dialling !== undefined || this.stopped) return;
    const longest = isResuming() ? Math.min(max, maxResuming) : max;
    const wait = chance(clock, 'redial-at-once', 0.2) ? 0 : Math.min(longest, backoff(this.#attempt, entropy));
    this.#retry = clock.after(wait, () => {
      this.#retry = undefined;
      if (isNeeded()) void this.dial();
    });
    this.#attempt += 1;
  }

  /** Dials soon, unless it does already. */
  ensure(): void {
    if (this.#retry === undefined) this.retry();
  }

  /** Cancels the next attempt. A running dial continues. */
  cancelRetry(): void {
    this.#unschedule();
    this.#attempt = 0;
  }

  #unschedule(): void {
    this.#retry?.cancel();
    this.#retry = undefined;
  }

  /** The node has accepted a session. Resets the pause. */
  succeeded(): void {
    this.#attempt = 0;
    this.#succeededAt = this.#options.clock.now();
  }

  /** One side violated the protocol. If that happens again and again, the pauses grow as if the dials had failed. */
  violated(): void {
    this.#violations = this.#options.clock.now() - this.#succeededAt > stableMs ? 1 : this.#violations + 1;
    this.#attempt = Math.max(this.#attempt, this.#violations);
  }

  /** The next dial will fail too unless somebody upgrades a side, so the pauses are long from now on. */
  slowDown(): void {
    this.#attempt = Math.max(this.#attempt, lateAttempts);
  }

  get #urgency(): number {
    if (this.#options.isResuming()) return urgency.resume;
    return this.#attempt === 0 ? urgency.first : urgency.again;
  }

  stop(): void {
    this.#stop.abort();
    this.#retry?.cancel();
  }
}
