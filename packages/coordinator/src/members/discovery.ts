import type { Clock, Entropy, Timer } from '@muster/base';
import { ClusterError, messageOf, pause } from '@muster/base';
import { backoff } from '@muster/rexi';
import type { NodeList } from './member-list.ts';
import type { NodeSource } from './node-source.ts';

export interface DiscoveryOptions {
  readonly source: NodeSource;
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** The addresses of each node. @throws ClusterError for an invalid list. */
  readonly check: (list: unknown) => NodeList;
  /** A list with at least one node has arrived. */
  readonly listed: (list: NodeList) => void;
  /** The source has failed, or its list is empty. */
  readonly failed: () => void;
  /** There has been no usable list for 30 s. */
  readonly reportTrouble: (trouble: ClusterError) => void;
}

/** Time without a usable list in ms, before it is reported. */
const reportAfterMs = 30_000;

/** Iterates a source of node lists while the cluster handle is open, and restarts it after errors. */
export class Discovery {
  /** The latest non-empty list. */
  latest: NodeList | undefined;
  /** Why there is no newer list. */
  trouble: ClusterError | undefined;
  readonly #options: DiscoveryOptions;
  readonly #stop = new AbortController();
  #iterator: AsyncIterator<unknown> | undefined;
  #failedSince: number | undefined;
  #reportTimer: Timer | undefined;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    this.#startReportTimer();
    void this.#follow();
  }

  get source(): NodeSource {
    return this.#options.source;
  }

  /** Time since the source last worked in ms. 0: it works. */
  get age(): number {
    return this.#failedSince === undefined ? 0 : this.#options.clock.now() - this.#failedSince;
  }

  /** May be called twice. */
  stop(): void {
    this.#stop.abort();
    this.#reportTimer?.cancel();
    // A generator that is waiting ends later; there is no need to wait for it.
    void this.#iterator?.return?.().catch(() => undefined);
  }

  async #follow(): Promise<void> {
    const { source, clock, entropy } = this.#options;
    for (let failures = 0; !this.#stop.signal.aborted; failures += 1) {
      try {
        const iterator: AsyncIterator<unknown> = source[Symbol.asyncIterator]();
        this.#iterator = iterator;
        for (let next = await iterator.next(); next.done !== true; next = await iterator.next()) {
          if (this.#stop.signal.aborted) return;
          if (this.#take(next.value)) failures = 0;
        }
        if (this.latest !== undefined) return;
        this.#fail(noList('it ended without one'));
      } catch (error) {
        this.#fail(error);
      }
      await pause(1_000 + backoff(failures, entropy), { clock, signal: this.#stop.signal });
    }
  }

  /** Returns whether the list is usable. */
  #take(value: unknown): boolean {
    const list = this.#checked(value);
    if (list === undefined) return false;
    this.#failedSince = this.trouble = undefined;
    this.#reportTimer?.cancel();
    this.latest = list;
    this.#options.listed(list);
    return true;
  }

  #checked(value: unknown): NodeList | undefined {
    if (Array.isArray(value) && value.length === 0) {
      this.#fail(noList('its list is empty'));
      return undefined;
    }
    try {
      return this.#options.check(value);
    } catch (error) {
      this.#fail(error);
      return undefined;
    }
  }

  #fail(error: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.trouble = error instanceof ClusterError ? error : noList(clauseOf(error), error);
    if (this.#failedSince === undefined) this.#startReportTimer();
    this.#options.failed();
  }

  #startReportTimer(): void {
    const { clock, reportTrouble } = this.#options;
    this.#failedSince = clock.now();
    this.#reportTimer?.cancel();
    this.#reportTimer = clock.after(reportAfterMs, () =>
      reportTrouble(this.trouble ?? noList('it has not answered yet')),
    );
  }
}

function noList(why: string, cause?: unknown): ClusterError {
  return new ClusterError('unreachable', `There is no list of nodes: ${why}.`, { cause });
}

function clauseOf(error: unknown): string {
  return messageOf(error).replace(/\.$/, '');
}
