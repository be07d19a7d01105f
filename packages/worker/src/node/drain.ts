import type { Channel, Clock, Constants } from '@muster/rexi';
import { within } from '@muster/base';
import type { Log } from '../log/log.ts';
import type { HandOver } from '../contract/hand-over.ts';
import type { Jobs } from './jobs/jobs.ts';

export interface DrainOptions {
  readonly clock: Clock;
  readonly constants: Constants;
  readonly jobs: Jobs;
  /** The open links. */
  readonly channels: () => readonly Channel[];
  readonly handOvers: () => readonly HandOver[];
  readonly log: Log;
}

/** The final part of a drain that is reserved for hand-overs, in ms. It is at most half of the drain. */
const lateMs = 15_000;

/** How long after the end of a drain a node still waits for state to be saved, in ms. */
export const overtimeOf = ({ kill }: Constants): number => 2 * kill;

/**
 * Takes a node out of its cluster:
 *
 *     go-away sent, casts refused ──> jobs end, at the latest at the deadline ──> their output was sent ──> over
 *                                └──> each part hands over what it has, until the deadline ─────────────────^
 */
export class Drain {
  readonly #options: DrainOptions;
  readonly #deadline: AbortController = new AbortController();
  readonly #late: AbortController = new AbortController();
  #over: Promise<void> | undefined;
  /** When running jobs are killed. */
  #until = Infinity;
  #isCutShort = false;

  constructor(options: DrainOptions) {
    this.#options = options;
  }

  /** Resolves when nothing is left to wait for. A second call with less time shortens the drain. */
  run(ms: number): Promise<void> {
    const { clock, jobs } = this.#options;
    const isShorter = clock.now() + ms < this.#until;
    if (isShorter) this.#until = clock.now() + ms;
    const say = this.#over === undefined ? this.announce : isShorter ? this.#shorten : undefined;
    for (const channel of this.#options.channels()) say?.call(this, channel);
    clock.after(Math.max(ms / 2, ms - lateMs), () => this.#late.abort());
    clock.after(ms, () => this.#deadline.abort());
    jobs.termination.drain(ms);
    return (this.#over ??= this.#run());
  }

  /** The node closes, and its stores with it. From now on, failed hand-overs are not logged. */
  cutShort(): void {
    this.#isCutShort = true;
  }

  /** Tells a coordinator to use other nodes. */
  announce(channel: Channel): void {
    if (channel.peer.role !== 'coordinator') return;
    channel.send({ type: 'go-away', reason: 'the node is draining', left: this.#left });
  }

  #shorten(channel: Channel): void {
    if (channel.peer.role === 'coordinator') channel.send({ type: 'drain-time', left: this.#left });
  }

  /** The remaining time in ms, within the range of messages. */
  get #left(): number {
    const left = Math.ceil(this.#until - this.#options.clock.now());
    return Math.min(Math.max(0, left), 2 ** 32 - 1);
  }

  async #run(): Promise<void> {
    const whenQuiet = this.#whenQuiet();
    const handing = this.#options.handOvers().map((one) => this.#handOver(one, whenQuiet));
    await Promise.all([whenQuiet, within(Promise.all(handing), { signal: this.#deadline.signal })]);
    await this.#whenSaved();
  }

  /** Waits for unsaved state. While the links are open, services ask this node before they use that state elsewhere. */
  async #whenSaved(): Promise<void> {
    const { clock, constants, jobs } = this.#options;
    for (const state of jobs.keptStates.filter((each) => each.isOwed())) {
      const left = Math.min(this.#until - clock.now(), 0) + overtimeOf(constants);
      await within(state.save(), { ms: Math.max(0, left), clock });
      state.abandon();
    }
  }

  /** Waits for the output of the last jobs, but no longer than the write deadline for a peer that does not read. */
  async #whenQuiet(): Promise<void> {
    const { clock, constants, jobs, channels } = this.#options;
    await jobs.table.idle();
    const flushed = Promise.all(channels().map((channel) => channel.flushed()));
    await within(flushed, { ms: constants.write, clock });
  }

  async #handOver(one: HandOver, whenQuiet: Promise<void>): Promise<void> {
    const { name } = one;
    try {
      await one.handOver({ quiet: whenQuiet, late: this.#late.signal, deadline: this.#deadline.signal });
    } catch (error) {
      if (this.#isCutShort) return;
      this.#options.log.write('warn', 'a part of the node was not handed over', { what: name, why: String(error) });
    }
  }
}
