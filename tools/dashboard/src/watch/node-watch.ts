// The dashboard's poller of one node. One loop reads its state and usage; a second one long-polls for its events.
import type { ClusterError, Clock } from '@muster/base';
import type { NodeEvent, NodeFacts } from '@muster/rexi';
import type { Source } from '../source.ts';
import { LastMinute } from './last-minute.ts';

/** How long a node may hold a long poll for events, in ms. */
const holdMs = 5_000;
/** The shortest time between two polls for events, in ms. */
const eventsMs = 250;
/** How often the usage of executors is asked for, in ms. */
const usageMs = 5_000;
/** How long to wait before a node that does not answer is asked again, in ms. */
const retryMs = 2_000;

/** Why a node does not answer. */
export interface Silence {
  readonly code: string;
  readonly text: string;
  /** Since when, on the server's clock. */
  readonly since: number;
}

export interface NodeWatchOptions {
  readonly address: string;
  readonly source: Source;
  readonly clock: Clock;
  /** Time between two polls of the node, in ms. */
  readonly every: () => number;
  /** Whether a page is open, so that events are wanted. */
  readonly isSeen: () => boolean;
  /** Above this many jobs a second, the node sums up short ones. */
  readonly rate: () => number;
  /**
   * How many past events to take from the first poll. It is equal for all nodes, so that their pasts begin together.
   */
  readonly earlier: () => number;
  /** Receives the node's events, with their times on the server's clock. */
  readonly told: (node: NodeWatch, events: readonly NodeEvent[]) => void;
  /** Called if events are missing before the latest ones, so that the node's running jobs are unknown. */
  readonly renewed: (node: NodeWatch) => void;
}

/** The display name of a node that was never reached. */
export function nameOf(address: string): string {
  return address.replace(/^wss?:\/\//, '');
}

/** Polls one node for its state and its events, until it is stopped. */
export class NodeWatch {
  readonly address: string;
  facts: NodeFacts | undefined;
  silence: Silence | undefined;
  memory: number | undefined;
  /** Processors in use. */
  cpu: number | undefined;
  readonly done: LastMinute = new LastMinute();
  readonly failed: LastMinute = new LastMinute();
  readonly #options: NodeWatchOptions;
  /** The server's clock minus that of the node. The smallest difference is the one with the least delay. */
  #offset = Infinity;
  #next: number | undefined;
  #usedBefore: { readonly at: number; readonly seconds: number } | undefined;
  #isStopped = false;
  #isListening = false;
  readonly #pauses: Set<() => void> = new Set();

  constructor(options: NodeWatchOptions) {
    this.address = options.address;
    this.#options = options;
    void this.#poll();
  }

  get name(): string {
    return this.facts?.node ?? nameOf(this.address);
  }

  stop(): void {
    this.#isStopped = true;
    this.wake();
  }

  /** Ends the current pauses, so that the node is polled at once. */
  wake(): void {
    for (const go of [...this.#pauses]) go();
  }

  async #poll(): Promise<void> {
    const { clock, every, isSeen } = this.#options;
    let measured = -Infinity;
    while (!this.#isStopped) {
      const began = clock.now();
      await this.#askFacts();
      if (isSeen()) this.#listen();
      if (isSeen() && this.silence === undefined && began - measured >= usageMs) {
        measured = began;
        await this.#askUsage();
      }
      const wait = this.silence === undefined ? every() : Math.max(every(), retryMs);
      await this.#pause(began + wait - clock.now());
    }
  }

  async #askFacts(): Promise<void> {
    const { source, clock } = this.#options;
    try {
      const { answers, failures } = await source.nodes({ only: [this.address] });
      const [failure] = failures;
      const facts = answers[0]?.value;
      if (facts !== undefined) this.#take(facts, clock.now());
      else this.#markSilent(failure?.error ?? { code: 'unreachable', text: 'The node does not answer.' });
    } catch (error) {
      this.#markSilent(error as ClusterError);
    }
  }

  #take(facts: NodeFacts, now: number): void {
    if (this.facts?.incarnation !== facts.incarnation) this.#reset();
    this.facts = facts;
    this.silence = undefined;
    if (facts.ended === undefined) return;
    this.done.add(now, facts.ended.done, facts.incarnation);
    this.failed.add(now, facts.ended.failed, facts.incarnation);
  }

  #markSilent({ code, text }: Pick<ClusterError, 'code' | 'text'>): void {
    const since = this.silence?.since ?? this.#options.clock.now();
    this.silence = { code, text, since };
  }

  /** Resets the state, because a new incarnation has this address. */
  #reset(): void {
    this.#offset = Infinity;
    this.#next = undefined;
    this.#usedBefore = undefined;
  }

  /** Asks for events as long as a page is open. */
  #listen(): void {
    if (this.#isListening || this.facts === undefined) return;
    this.#isListening = true;
    void this.#pollEvents().finally(() => (this.#isListening = false));
  }

  async #pollEvents(): Promise<void> {
    const { clock, isSeen } = this.#options;
    while (!this.#isStopped && isSeen() && this.silence === undefined) {
      const began = clock.now();
      if (!(await this.#askEvents())) return;
      await this.#pause(began + eventsMs - clock.now());
    }
  }

  /** Returns whether the node has answered. */
  async #askEvents(): Promise<boolean> {
    const { source, clock, rate, earlier, told, renewed } = this.#options;
    const { incarnation } = this.facts ?? {};
    const after = this.#next;
    const question = { only: [this.address], after, wait: holdMs, rate: rate() };
    const { answers } = await source.events(question).catch(() => ({ answers: [] }));
    const answer = answers[0]?.value;
    if (answer === undefined) return false;
    if (this.facts?.incarnation !== incarnation) return true;
    this.#offset = Math.min(this.#offset, clock.now() - answer.now);
    this.#next = answer.next;
    const wanted = after === undefined ? answer.events.slice(-earlier()) : answer.events;
    const events = wanted.map((event) => ({ ...event, at: event.at + this.#offset }));
    if (events.length > 0) told(this, events);
    if (after === undefined || answer.lost > 0) renewed(this);
    return true;
  }

  async #askUsage(): Promise<void> {
    const { source, clock } = this.#options;
    const found = await source.executors({ only: [this.address] }).catch(() => undefined);
    const executors = found?.answers[0]?.value.executors;
    if (executors === undefined) return;
    const sum = (of: 'memory' | 'cpu'): number => executors.reduce((all, one) => all + (one[of] ?? 0), 0);
    const [at, seconds] = [clock.now(), sum('cpu')];
    const before = this.#usedBefore;
    // The sum drops when an executor ends. Such a sample is skipped.
    if (before !== undefined && seconds >= before.seconds && at > before.at)
      this.cpu = (1_000 * (seconds - before.seconds)) / (at - before.at);
    this.#usedBefore = { at, seconds };
    this.memory = sum('memory');
  }

  #pause(ms: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      const go = (): void => {
        timer.cancel();
        this.#pauses.delete(go);
        resolve();
      };
      const timer = this.#options.clock.after(Math.max(0, ms), go);
      this.#pauses.add(go);
    });
  }
}
