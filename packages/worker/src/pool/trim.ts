import type { Clock, Timer } from '@muster/rexi';
import type { PoolSlot } from './pool-slot.ts';
import type { Limits } from './slots.ts';
import { unneeded } from './slots.ts';

/** How long an unneeded executor stays, in ms, because it may be needed again. */
const idleTime = 5_000;

/** The same while timers or requests of its jobs are still to end. */
const unfinishedTime = 60_000;

/** How often memory is measured while executors stay only for their values of `ctx.local`, in ms. */
const memoryCheckTime = 1_000;

export interface TrimOptions {
  readonly clock: Clock;
  readonly slots: ReadonlySet<PoolSlot>;
  /** Number of spares per start options. */
  readonly spares: (make: string) => number;
  readonly limits: Limits;
  readonly isMemoryShort: () => boolean;
  /** Ends an unused executor. */
  readonly end: (slot: PoolSlot, why: string) => void;
}

/** Ends executors that were not needed for a while, e.g. after a burst. */
export class Trim {
  readonly #options: TrimOptions;
  #timer: Timer | undefined;

  constructor(options: TrimOptions) {
    this.#options = options;
  }

  /** The executor is idle now. */
  idle(slot: PoolSlot): void {
    const { clock } = this.#options;
    slot.idleSince = clock.now();
    this.#timer ??= clock.after(idleTime, () => this.#check());
  }

  /**
   * The executor is about to become a spare. If there were none too many beside it, those were needed until now. Otherwise a pool whose
   * jobs come every second would end its spares between two of them, and start new ones for the next.
   */
  returning({ make }: PoolSlot): void {
    const { clock, slots, spares } = this.#options;
    const others = [...slots].filter((slot) => slot.state.is === 'spare' && slot.make === make);
    if (others.length === 0 || others.length > spares(make)) return;
    for (const slot of others) slot.idleSince = clock.now();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #check(): void {
    const { clock, end, isMemoryShort } = this.#options;
    this.#timer = undefined;
    const timeLeft = ({ idleSince, executor }: PoolSlot): number =>
      idleSince + (executor?.hasUnfinished === true ? unfinishedTime : idleTime) - clock.now();
    const isWarm = ({ idleSince, executor }: PoolSlot): boolean => clock.now() < idleSince + (executor?.warmMs ?? 0);
    const due = this.#unneeded().filter((slot) => timeLeft(slot) <= 0);
    for (const slot of due) if (!isWarm(slot)) end(slot, 'it was not needed for long');
    // One at a time, since that may be enough. The job that needs the room may be on another node of this machine.
    const warm = due.find(isWarm);
    if (warm !== undefined && isMemoryShort()) end(warm, 'memory is short');
    const times = this.#unneeded().map((slot) => (timeLeft(slot) > 0 ? timeLeft(slot) : memoryCheckTime));
    if (times.length > 0) this.#timer = clock.after(Math.min(idleTime, ...times), () => this.#check());
  }

  #unneeded(): readonly PoolSlot[] {
    const { slots, spares, limits } = this.#options;
    return unneeded(slots, spares, limits);
  }
}
