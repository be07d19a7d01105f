/* oxlint-disable no-restricted-globals -- only this module connects virtual time with the event loop of the process */
// The simulation's scheduler: runs all timers and callbacks in a deterministic order, under virtual time.
import { Heap } from '@muster/base';

/** An event that can be cancelled. */
export interface Pending {
  cancel(): void;
}

interface Alarm extends Pending {
  readonly at: number;
  readonly seq: number;
  run: (() => void) | undefined;
}

/** If more events than this happen without time passing, the code under test has an endless loop. */
const endless = 200_000;

/**
 * Number of simulated events per tick of the real event loop. Node runs all microtasks between two callbacks of
 * `setImmediate`, as the code under test expects between two events. With many callbacks per tick, one costs 0.1 µs instead
 * of 1 µs.
 */
const perTick = 128;

/** All events of a simulation, in the order of virtual time. Events at the same time are in the order of their creation. */
export class EventLoop {
  /** Virtual ns since the start. */
  now = 0;
  /** Number of past events. */
  events = 0;
  readonly #heap: Heap<Alarm> = new Heap(before);
  #ready: (() => void)[] = [];
  #head = 0;
  #seq = 0;
  #still = 0;
  /** Receives errors of events. In a separate process, they would be uncaught exceptions. */
  readonly #thrown: (error: unknown) => void;

  constructor(thrown: (error: unknown) => void) {
    this.#thrown = thrown;
  }

  /** Calls `run` after this number of virtual ns. */
  after(ns: number, run: () => void): Pending {
    const alarm: Alarm = {
      at: this.now + Math.max(0, Math.ceil(ns)),
      seq: (this.#seq += 1),
      run,
      cancel() {
        this.run = undefined;
      },
    };
    this.#heap.push(alarm);
    return alarm;
  }

  /** Calls `run` at the current time, after all events that were created before. */
  soon(run: () => void): void {
    this.#ready.push(run);
  }

  /** Runs all events until this time. Rejects only if the code never comes to rest. */
  run(until: number): Promise<void> {
    return new Promise((resolve, reject) => {
      let over = false;
      let left = 0;
      const turn = (): void => {
        left = perTick;
        for (let i = 0; i < perTick; i += 1) setImmediate(step);
      };
      const step = (): void => {
        left -= 1;
        if (over) return;
        if (!this.#step(until)) {
          over = true;
          this.now = Math.max(this.now, until);
          resolve();
        } else if (this.#still > endless) {
          over = true;
          reject(new Error(`${endless} events at ${this.now} ns: the code requests another turn without end.`));
        } else if (left === 0) turn();
      };
      turn();
    });
  }

  /** Runs the next event. Returns false if there is none before `until`. */
  #step(until: number): boolean {
    const run = this.#next(until);
    if (run === undefined) return false;
    this.events += 1;
    this.#still += 1;
    try {
      run();
    } catch (error) {
      this.#thrown(error);
    }
    return true;
  }

  #next(until: number): (() => void) | undefined {
    if (this.#head < this.#ready.length) {
      const run = this.#ready[this.#head] as () => void;
      this.#head += 1;
      if (this.#head === this.#ready.length) {
        this.#ready = [];
        this.#head = 0;
      }
      return run;
    }
    for (let top = this.#heap.first; top !== undefined; top = this.#heap.first) {
      if (top.run !== undefined && top.at > until) return undefined;
      this.#heap.remove();
      if (top.run === undefined) continue;
      if (top.at > this.now) this.#still = 0;
      this.now = top.at;
      return top.run;
    }
    return undefined;
  }
}

function before(a: Alarm, b: Alarm): boolean {
  return a.at < b.at || (a.at === b.at && a.seq < b.seq);
}
