// What a simulated queue runs in: true time, chance, machines with clocks of their own, and a network.
import { ClusterError, type Clock, type Timer } from '@muster/base';
import { LongRun, virtualClock, type VirtualClock } from '@muster/rexi/testing';
import type { Bug } from './planted.ts';

const epoch = Date.parse('2027-01-01T00:00:00Z');

export class World {
  /** True time, which no part of the queue can read. */
  readonly clock: VirtualClock = virtualClock();
  readonly bug: Bug | undefined;
  /** Whether all machines agree about the time of day, and it never jumps. */
  readonly isSteady: boolean;
  /** Faults have stopped. */
  isCalm = false;
  /** The first broken promise. */
  broken: string | undefined;
  readonly story: string[] = [];
  readonly #dice: LongRun;
  /** The share of messages that are lost, and of those that are late. */
  readonly #noise: number;

  constructor(seed: number, bug: Bug | undefined) {
    this.#dice = new LongRun(Math.imul(seed, 0x9e_37_79_b1));
    this.bug = bug;
    this.isSteady = this.chance(0.5);
    this.#noise = this.pick([0, 0.02, 0.1]);
  }

  int(end: number): number {
    return this.#dice.int(end);
  }

  pick<const T>(list: readonly T[]): T {
    return this.#dice.pick(list);
  }

  chance(share: number): boolean {
    return this.int(10_000) < share * 10_000;
  }

  /** A chance for what no planted bug needs. It throws no dice in their runs, whose seeds so stay valid. */
  extra(share: number): boolean {
    return this.bug === undefined && this.chance(share);
  }

  /** Often the bound itself, where a margin that is too small shows. */
  upTo(ms: number): number {
    return this.chance(0.5) ? ms : this.int(ms);
  }

  tell(what: string): void {
    if (this.broken === undefined) this.story.push(`${this.clock.now().toFixed(0).padStart(7)} ${what}`);
  }

  check(holds: boolean, otherwise: string): void {
    if (holds) return;
    this.tell(otherwise);
    this.broken ??= otherwise;
  }

  /** Carries a message, or loses it. */
  carry(from: Machine, to: Machine, arrive: () => void): void {
    const isNoisy = (): boolean => !this.isCalm && this.chance(this.#noise);
    if (isNoisy()) return;
    const cut = Math.max(from.cutUntil, to.cutUntil) - this.clock.now();
    // A connection that outlives a partition delivers afterwards.
    if (cut > 0 && this.chance(0.7)) return;
    const ms = Math.max(0, cut) + (isNoisy() ? this.int(this.pick([300, 1_500, 12_000])) : 1 + this.int(5));
    this.clock.after(ms, () => to.run(arrive));
  }
}

/** A process. Its monotonic clock has its own origin and speed. */
export class Machine implements Clock {
  readonly name: string;
  readonly speed: number;
  isDead = false;
  /** True times. */
  cutUntil = 0;
  stoppedUntil = 0;
  /** By how much its time of day is wrong. */
  offset: number;
  readonly #world: World;
  readonly #origin: number;

  constructor(world: World, name: string) {
    this.name = name;
    this.#world = world;
    this.#origin = world.int(10_000_000);
    this.speed = world.pick([0.977, 0.977, 1, 1.023, 1.023]);
    this.offset = world.isSteady ? 0 : world.int(10_000) - 5_000;
  }

  now(): number {
    return this.#origin + this.#world.clock.now() * this.speed;
  }

  wall(): number {
    return Math.floor(epoch + this.#world.clock.now() + this.offset);
  }

  after(ms: number, fire: () => void): Timer {
    let isCancelled = false;
    const timer = this.#world.clock.after(ms / this.speed + 0.001, () => this.run(() => isCancelled || fire()));
    return { cancel: () => ((isCancelled = true), timer.cancel()) };
  }

  soon(run: () => void): void {
    this.#world.clock.soon(() => this.run(run));
  }

  /** A stopped process does afterwards what has piled up, in any order. */
  run(work: () => unknown): void {
    const world = this.#world;
    const stopped = this.stoppedUntil - world.clock.now();
    if (this.isDead) return;
    if (stopped > 0) world.clock.after(stopped + 0.001 + world.int(1_000) / 1_000, () => this.run(work));
    else work();
  }
}

export const down = (): ClusterError => new ClusterError('down', 'The queue has gone.');
