// A process of the simulation, which faults can stop, continue and kill.
import type { Clock, Timer } from '@muster/rexi';
import type { EventLoop } from './event-loop.ts';
import type { Machine } from './machine.ts';
import { readsWallClock } from './wall-clock.ts';

const nsPerMs = 1e6;

/** Pending events of a stopped process, in the usual order of an event loop. */
const phases = ['timers', 'sockets', 'soon'] as const;
export type Phase = (typeof phases)[number];

/** A resource that ends with its process, such as a socket or a pipe. */
export interface Held {
  processDied(): void;
}

const noTimer: Timer = { cancel: () => undefined };

/**
 * A simulated process. Its code only runs through its clock and links. It can be stopped and continued, like with SIGSTOP and
 * SIGCONT (a long synchronous call has the same effect), and killed between any two frames that it sends.
 */
export class SimProcess {
  readonly name: string;
  readonly machine: Machine;
  readonly clock: Clock;
  state: 'running' | 'stopped' | 'dead' = 'running';
  readonly #loop: EventLoop;
  readonly #waiting: Record<Phase, (() => void)[]> = { timers: [], sockets: [], soon: [] };
  readonly #held: Set<Held> = new Set();
  readonly #exitListeners: (() => void)[] = [];
  #wakings = 0;
  /** Events from the time when it was stopped are still pending, so new ones must wait. */
  #catchingUp = false;
  /** Number of frames that it can send before it is killed. Undefined: no limit. */
  #framesUntilKill: number | undefined;

  constructor(loop: EventLoop, machine: Machine, name: string) {
    this.#loop = loop;
    this.machine = machine;
    this.name = name;
    machine.processes.add(this);
    const { rate, offset, chance } = machine;
    this.clock = {
      now: () => offset + (loop.now / nsPerMs) * rate,
      after: (ms, fire) => this.#timer((Math.max(0, ms) * nsPerMs) / rate, fire),
      soon: (run) => {
        if (this.state !== 'dead') loop.soon(() => this.enter('soon', run));
      },
      ...(chance && { chance }),
    };
  }

  /** Virtual ms, the same for all processes. */
  get now(): number {
    return this.#loop.now / nsPerMs;
  }

  /** The wall clock of its machine in ms. It can be changed at any time. */
  get wallClock(): number {
    return Math.floor(this.clock.now() + this.machine.wallAhead);
  }

  get isDead(): boolean {
    return this.state === 'dead';
  }

  /** Runs an event of this process: now, after pending ones, or never. */
  enter(phase: Phase, run: () => void): void {
    if (this.state === 'running' && !this.#catchingUp) this.#run(run);
    else if (this.state !== 'dead') this.#waiting[phase].push(run);
  }

  #run(run: () => void): void {
    readsWallClock(this);
    run();
  }

  stop(): void {
    if (this.state === 'running') this.state = 'stopped';
  }

  /** `first`: the phase that runs first, which depends on where the event loop was stopped. */
  continue(first: Phase = 'timers'): void {
    if (this.state !== 'stopped') return;
    this.state = 'running';
    this.#wakings += 1;
    this.#catchingUp = true;
    this.#catchUp([first, ...phases], this.#wakings);
  }

  /** Runs one pending event at a time. The process may be stopped again after each. */
  #catchUp(order: readonly Phase[], waking: number): void {
    this.#loop.soon(() => {
      if (this.state !== 'running' || waking !== this.#wakings) return;
      const phase = order.find((one) => this.#waiting[one].length > 0);
      if (phase === undefined) {
        this.#catchingUp = false;
        return;
      }
      const run = this.#waiting[phase].shift();
      if (run !== undefined) this.#run(run);
      this.#catchUp(order, waking);
    });
  }

  /** Sends SIGKILL: no more code runs. The kernel closes its resources, and calls the exit listeners. */
  kill(): void {
    if (this.state === 'dead') return;
    this.state = 'dead';
    this.machine.processes.delete(this);
    for (const phase of phases) this.#waiting[phase].length = 0;
    for (const held of this.#held) held.processDied();
    this.#held.clear();
    for (const told of this.#exitListeners.splice(0)) this.#loop.soon(told);
  }

  /** Kills it in the middle of a tick, after this number of further frames. */
  killAfter(frames: number): void {
    this.#framesUntilKill = frames;
  }

  /** Called when it passes a frame to the kernel. */
  sends(): void {
    if (this.#framesUntilKill === undefined) return;
    this.#framesUntilKill -= 1;
    if (this.#framesUntilKill <= 0) this.kill();
  }

  holds(held: Held): void {
    if (this.state === 'dead') held.processDied();
    else this.#held.add(held);
  }

  drops(held: Held): void {
    this.#held.delete(held);
  }

  /** The kernel calls `told` when the process is dead, but never in the tick in which it died. */
  whenDead(told: () => void): void {
    if (this.state === 'dead') this.#loop.soon(told);
    else this.#exitListeners.push(told);
  }

  #timer(ns: number, fire: () => void): Timer {
    if (this.state === 'dead' || ns === Infinity) return noTimer;
    let cancelled = false;
    const pending = this.#loop.after(ns, () => this.enter('timers', () => cancelled || fire()));
    return {
      cancel() {
        cancelled = true;
        pending.cancel();
      },
    };
  }
}
