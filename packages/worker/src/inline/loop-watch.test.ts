import { describe, expect, it } from 'vitest';
import type { Clock } from '@muster/rexi';
import type { Task } from '../contract/executor.ts';
import { LoopWatch } from './loop-watch.ts';

const nothing = new Uint8Array();

function task(id: number): Task {
  return { id, job: `job-${id}`, ref: `ref-${id}`, args: nothing, shard: nothing };
}

/** An event loop that fires timers only when the test lets it. */
class Loop implements Clock {
  #now = 0;
  #timers: { readonly at: number; readonly fire: () => void }[] = [];
  readonly #running: Set<number> = new Set();
  readonly holds: string[] = [];
  readonly watch: LoopWatch = new LoopWatch({
    clock: this,
    running: () => [...this.#running].map(task),
    held: ({ ms, tasks }) => this.holds.push(`${ms} ms: ${tasks.map(({ job }) => job).join()}`),
  });

  now(): number {
    return this.#now;
  }

  after(ms: number, fire: () => void) {
    const timer = { at: this.#now + ms, fire };
    this.#timers.push(timer);
    return { cancel: () => void (this.#timers = this.#timers.filter((other) => other !== timer)) };
  }

  soon(): void {}

  get timers(): number {
    return this.#timers.length;
  }

  begins(id: number): void {
    this.#running.add(id);
    this.watch.began();
  }

  ends(id: number): void {
    this.#running.delete(id);
    this.watch.ended(task(id));
  }

  /** Code runs for this time. */
  computes(ms: number): void {
    this.#now += ms;
  }

  /** The event loop handles its timers. */
  turns(): void {
    const due = this.#timers.filter(({ at }) => at <= this.#now);
    this.#timers = this.#timers.filter(({ at }) => at > this.#now);
    for (const { fire } of due) fire();
  }
}

describe('A blocked event loop', () => {
  it('is blamed once on the job whose code was running', () => {
    const loop = new Loop();
    loop.begins(1);
    loop.begins(2);
    loop.computes(300);
    loop.watch.ran(2, 0, 300);
    loop.ends(2);
    loop.turns();
    expect(loop.holds).toEqual(['300 ms: job-2']);
    expect(loop.watch.facts).toEqual({ times: 1, longest: 300 });
  });

  it('is blamed on all running jobs if they had waited before', () => {
    const loop = new Loop();
    for (const id of [1, 2, 3]) loop.begins(id);
    loop.ends(1);
    loop.computes(20);
    loop.turns();
    loop.computes(170);
    loop.ends(2); // Including the last part of the job.
    loop.turns();
    expect(loop.holds).toEqual(['150 ms: job-2,job-3']);
  });

  it('is not reported if it is only slightly late, and nothing is checked without jobs', () => {
    const loop = new Loop();
    loop.begins(1);
    loop.computes(60);
    loop.turns();
    loop.ends(1);
    loop.computes(20);
    loop.turns();
    loop.computes(1_000);
    loop.turns();
    expect([loop.holds, loop.timers]).toEqual([[], 0]);
  });
});
