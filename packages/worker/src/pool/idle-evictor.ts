import type { Clock, Timer } from '@muster/rexi';
import type { PoolEntry } from './pool-entry.ts';
import type { Limits } from './entries.ts';
import { unneeded } from './entries.ts';

/** How long an unneeded executor stays, in ms, because it may be needed again. */
const idleTime = 5_000;

/** Replaces `idleTime` while timers or requests of the executor's jobs are unfinished. */
const unfinishedTime = 60_000;

/** How often memory is measured while executors stay only for their values of `ctx.local`, in ms. */
const memoryCheckTime = 1_000;

export interface IdleEvictorOptions {
  readonly clock: Clock;
  readonly entries: ReadonlySet<PoolEntry>;
  /** Number of spares per spawn key. */
  readonly spares: (spawnKey: string) => number;
  readonly limits: Limits;
  readonly isMemoryShort: () => boolean;
  /** Ends an unused executor. */
  readonly end: (entry: PoolEntry, why: string) => void;
}

/** Ends executors that were not needed for a while, e.g. after a burst. */
export class IdleEvictor {
  readonly #options: IdleEvictorOptions;
  #timer: Timer | undefined;

  constructor(options: IdleEvictorOptions) {
    this.#options = options;
  }

  /** The executor is idle now. */
  idle(entry: PoolEntry): void {
    const { clock } = this.#options;
    entry.idleSince = clock.now();
    this.#timer ??= clock.after(idleTime, () => this.#check());
  }

  /**
   * The executor is about to become a spare. If the other spares were not surplus until now, their idle time restarts.
   * Otherwise a pool whose jobs come every second would end its spares between two jobs, and start new ones for the
   * next.
   */
  returning({ spawnKey }: PoolEntry): void {
    const { clock, entries, spares } = this.#options;
    const others = [...entries].filter((entry) => entry.state.is === 'spare' && entry.spawnKey === spawnKey);
    if (others.length === 0 || others.length > spares(spawnKey)) return;
    for (const entry of others) entry.idleSince = clock.now();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #check(): void {
    const { clock, end, isMemoryShort } = this.#options;
    this.#timer = undefined;
    const timeLeft = ({ idleSince, executor }: PoolEntry): number =>
      idleSince + (executor?.hasUnfinished === true ? unfinishedTime : idleTime) - clock.now();
    const isWarm = ({ idleSince, executor }: PoolEntry): boolean => clock.now() < idleSince + (executor?.warmMs ?? 0);
    const due = this.#unneeded().filter((entry) => timeLeft(entry) <= 0);
    for (const entry of due) if (!isWarm(entry)) end(entry, 'it was not needed for long');
    // One at a time, since that may be enough. The job that needs the memory may be on another node of this machine.
    const warm = due.find(isWarm);
    if (warm !== undefined && isMemoryShort()) end(warm, 'memory is short');
    const times = this.#unneeded().map((entry) => (timeLeft(entry) > 0 ? timeLeft(entry) : memoryCheckTime));
    if (times.length > 0) this.#timer = clock.after(Math.min(idleTime, ...times), () => this.#check());
  }

  #unneeded(): readonly PoolEntry[] {
    const { entries, spares, limits } = this.#options;
    return unneeded(entries, spares, limits);
  }
}
