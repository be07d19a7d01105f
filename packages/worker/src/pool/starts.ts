import type { Clock } from '@muster/rexi';
import { capacity } from './capacity.ts';
import type { ExecutorListener, ExecutorSource, PooledExecutor } from './pool-slot.ts';
import { PoolSlot } from './pool-slot.ts';
import { Restarts } from './restarts.ts';
import type { Make } from '../contract/executor.ts';

/** The first executor that loads a new version of the jobs module. */
export class Trial {
  slot: PoolSlot;
  /** Resolves when it has loaded the module, and rejects if that fails. */
  readonly over: Promise<void>;
  passed: () => void = () => undefined;
  failed: (error: Error) => void = () => undefined;

  constructor(slot: PoolSlot) {
    this.slot = slot;
    this.over = new Promise((resolve, reject) => {
      this.passed = resolve;
      this.failed = reject;
    });
    this.over.catch(() => undefined); // The caller gets the error.
  }
}

export interface StartsOptions<E extends PooledExecutor> {
  /** The jobs module as configured. */
  readonly jobs: string;
  readonly clock: Clock;
  readonly launcher: ExecutorSource<E>;
  readonly slots: Set<PoolSlot>;
  /** Whether another executor may be started. */
  readonly hasRoom: () => boolean;
  /** Maximum time of a start in ms, including loading the jobs module. */
  readonly loadTimeout: number;
  /** The number of free or starting executors needed per start options. */
  readonly wanted: () => ReadonlyMap<string, number>;
  /** Whether a job waits for an executor. */
  readonly isUrgent: () => boolean;
  /** The maximum is reached, but a waiting job needs other start options. Ends an unneeded executor, if any. */
  readonly makeRoom: (make: string) => void;
  readonly keeper: (slot: PoolSlot) => ExecutorListener;
  /** The process exists. */
  readonly launched: (slot: PoolSlot, executor: E) => void;
  /** The process could not be started, and its slot was removed. */
  readonly unlaunched: (error: unknown, slot: PoolSlot) => void;
  /** The start has exceeded the timeout. */
  readonly overdue: (slot: PoolSlot, why: string) => void;
}

/** Delay before starting a spare executor, in ms. By then, executors that were just killed have ended. */
const spareDelayMs = 25;

/**
 * Milliseconds between two looks at a start. It holds others up while it computes, since on a machine that has much to do each of them may take
 * seconds, and the longer the more there are; but no longer than for two looks where its jobs module only waits for something.
 */
const checkMs = 500;

/** Starts as many executors as needed, as fast as starts succeed. */
export class Starts<E extends PooledExecutor> {
  readonly #options: StartsOptions<E>;
  readonly #restarts: Restarts = new Restarts();
  readonly #launches: Set<Promise<void>> = new Set();
  readonly #planned: Set<string> = new Set();
  /** Starts that delay others. */
  readonly #busy: Set<PoolSlot> = new Set();
  #stopped = false;
  #retrying = false;
  /** More executors are needed than can be started at once. */
  #held = false;

  constructor(options: StartsOptions<E>) {
    this.#options = options;
  }

  /**
   * Starts missing executors. If a job waits, it does so at the end of this turn; otherwise a little later, because
   * starting a process blocks the agent for milliseconds, and short jobs may have released their executors by then.
   */
  fill(): void {
    const { clock, isUrgent } = this.#options;
    if (isUrgent()) return this.#plan('soon', (run) => clock.soon(run));
    this.#plan('later', (run) => void clock.after(spareDelayMs, run));
  }

  #plan(when: 'soon' | 'later', call: (run: () => void) => void): void {
    if (this.#planned.has(when)) return;
    this.#planned.add(when);
    call(() => {
      this.#planned.delete(when);
      this.#fill();
    });
  }

  /** Starts executors until there are enough. */
  #fill(): void {
    if (this.#stopped || this.#retrying) return;
    const { clock, slots, hasRoom, wanted, makeRoom } = this.#options;
    const wait = this.#restarts.wait(clock.now());
    if (wait > 0) return this.#retryIn(wait);
    const coming = (make: string): number =>
      [...slots].filter(
        (slot) => slot.make === make && !slot.spoiled && ['starting', 'spare', 'settling'].includes(slot.state.is),
      ).length;
    this.#held = false;
    for (const [make, number] of wanted()) {
      while (hasRoom() && coming(make) < number) {
        this.#held = this.#underWay >= capacity.starts;
        if (this.#held) return;
        this.start(make);
      }
      if (coming(make) < number) makeRoom(make);
    }
  }

  get #underWay(): number {
    return [...this.#busy].filter(({ state, spoiled }) => state.is === 'starting' && !spoiled).length;
  }

  /** Starts one executor. `anew`: it loads the current version of the jobs module. */
  start(make: string, anew: boolean = false): PoolSlot {
    const slot = new PoolSlot(make, anew);
    this.#busy.add(slot);
    this.#watch(slot, -1);
    const launch = this.#start(slot).finally(() => this.#launches.delete(launch));
    this.#launches.add(launch);
    return slot;
  }

  /** `before`: the processor time at the previous check, in seconds. */
  #watch(slot: PoolSlot, before: number): void {
    this.#options.clock.after(checkMs, () => {
      if (slot.state.is === 'starting') {
        const computed = slot.executor?.usage()?.cpu ?? 0;
        if (computed > before) return this.#watch(slot, computed);
      }
      this.#busy.delete(slot);
      if (this.#held) this.fill();
    });
  }

  failed(cause: Error): void {
    this.#restarts.failed(cause, this.#options.clock.now());
  }

  succeeded(): void {
    this.#restarts.succeeded();
  }

  /** Starts fail repeatedly. */
  get failing(): boolean {
    return this.#restarts.hopeless;
  }

  /** Starts fail repeatedly, and none is running that could still succeed. */
  get hopeless(): boolean {
    const coming = [...this.#options.slots].some(({ state }) => state.is === 'starting' || state.is === 'settling');
    return !coming && this.#restarts.hopeless;
  }

  /** The last error, if any. */
  get cause(): Error | undefined {
    return this.#restarts.cause;
  }

  /** Stops starting executors. Resolves when no start is running. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#launches);
  }

  #retryIn(wait: number): void {
    this.#retrying = true;
    this.#options.clock.after(wait, () => {
      this.#retrying = false;
      this.fill();
    });
  }

  async #start(slot: PoolSlot): Promise<void> {
    const { jobs, clock, launcher, slots, loadTimeout, keeper, launched, unlaunched, overdue } = this.#options;
    slots.add(slot);
    let missing = 'its process did not start';
    // This timer comes first, so that waiting jobs get an error in any case.
    clock.after(loadTimeout, () => {
      if (slot.state.is === 'starting') overdue(slot, `${missing} within ${loadTimeout / 1_000} s`);
    });
    try {
      const executor = await launcher.launch(keeper(slot), makeOf(slot.make));
      launched(slot, executor);
      if (this.#stopped || slot.state.is !== 'starting') return;
      missing = 'the reaper did not answer';
      void launcher
        .load(executor, slot.anew)
        .then(() => (missing = `the jobs module ${jobs} was not loaded (does it await something that never happens?)`));
    } catch (error) {
      slots.delete(slot);
      unlaunched(error, slot);
    }
  }
}

/** A string that identifies these start options. */
export function keyOf({ heap, files }: Make): string {
  return JSON.stringify({ heap, files });
}

/** The start options for such a string. */
export function makeOf(key: string): Make {
  return JSON.parse(key) as Make;
}
