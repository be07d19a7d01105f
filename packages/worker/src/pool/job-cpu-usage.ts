// Estimates the processor need of one running exclusive job, for `CpuAdmission`.

import type { ProcessorTimes } from '../reaper/processes.ts';
import type { ReuseReport } from '../wire/messages.ts';
import type { JobStats } from './job-stats.ts';
import type { PoolEntry } from './pool-entry.ts';
import { tuning } from './tuning.ts';
import type { Waiter } from './waiters.ts';

const { pollMs, sampleMs, firstSamples } = tuning;

/** Where the system does not report what is runnable, a job is judged by its processor time over this many ms. */
const coarseMs = 100;

/** About how long the start of an executor takes on a busy node, in ms. */
const startMs = 250;

/**
 * A job is long after `computed` ms of processor time, unless jobs of its name always take longer. On a busy machine it
 * may get none, so real time counts too: `latest` in any case, and `stalled` beside a long job during which no other
 * job has ended, since they may spin for each other.
 */
const longMs = { computed: 400, latest: 5_000, stalled: 100 };

/** A job is overdue after this time in ms, unless its name always takes longer. */
const overdueMs = 1_000;

/** The other running jobs of a name. */
export interface Peers {
  /** Whether one is `stalled`. */
  readonly isStalled: boolean;
  /** Whether only few are long, so that a job which takes far longer than usual is an exception. */
  readonly areFewLong: boolean;
}

/** Estimates how much of a processor one running exclusive job needs: its name's share until it is late, and then by polling its process. */
export class JobCpuUsage {
  readonly entry: PoolEntry;
  readonly waiter: Waiter;
  readonly stats: JobStats;
  /** It will probably end before a new executor could start. */
  isBrief: boolean;
  /** It has computed for long, and no longer holds others back. */
  isLong = false;
  /** It may be waiting for a job that has no executor. */
  isOverdue = false;
  /** When the next poll is due. */
  pollAt: number;
  readonly #since: number;
  readonly #endsBefore: number;
  /** It waits for a permission first, which its executor does not see. */
  readonly #isHeld: boolean;
  readonly #wasSent: boolean;
  readonly #before: ProcessorTimes | undefined;
  #computedMs = 0;
  #isLate = false;
  #seen: { readonly at: number; readonly cpuMs: number; readonly sleeps: number } | undefined;

  constructor(entry: PoolEntry, waiter: Waiter, stats: JobStats, now: number) {
    this.entry = entry;
    this.waiter = waiter;
    this.stats = stats;
    this.isBrief = stats.averageMs < startMs;
    const isKnown = stats.pace === 'long' && stats.samples >= firstSamples;
    const marginMs = isKnown ? pollMs.known : Math.min(pollMs.known, pollMs.min + 2 * stats.transferMs);
    this.pollAt = now + Math.min(longMs.computed, 2 * stats.averageMs + marginMs);
    this.#since = now;
    this.#endsBefore = stats.ends;
    this.#wasSent = waiter.isSent;
    this.#isHeld = waiter.job?.isHeld?.() === true;
    const isDue = now - stats.sampledAt >= (stats.samples < firstSamples ? sampleMs.first : sampleMs.later);
    if (!isDue || stats.pace === 'short') return;
    stats.isSampling = true;
    if (this.#wasSent) return;
    stats.sampledAt = now;
    this.#before = entry.executor?.times?.();
  }

  /** How many processors the job needs now, from 0 to 1. */
  get need(): number {
    if (this.isLong || this.entry.suspended > 0 || this.isAsleep) return 0;
    return this.#seen?.sleeps === 0 ? 1 : this.stats.share;
  }

  /** An executor also sleeps when its job has just ended, so one poll is not enough. */
  get isAsleep(): boolean {
    return this.#seen !== undefined && this.#seen.sleeps >= 2;
  }

  /** Whether no job should wait behind it. A busy machine often makes a short one late. */
  get isStuck(): boolean {
    return this.isAsleep || this.isLong || !this.isBrief || (this.#isLate && this.waiter.pace === 'long');
  }

  /** Whether it will end without any other job: a function, or a finite stream that is being read. */
  get endsAlone(): boolean {
    const { state, suspended } = this.entry;
    const isRead = this.waiter.isFinite && state.is === 'exclusive' && state.isRead === true;
    return (this.waiter.job !== undefined || isRead) && suspended === 0;
  }

  /** Whether it is long, and no job of its name has ended since it began. */
  get isStalled(): boolean {
    return this.isLong && this.#computedMs >= longMs.computed && this.stats.ends === this.#endsBefore;
  }

  /** Returns whether it has just stopped being brief, or become overdue. */
  age(now: number): boolean {
    const { isBrief, isOverdue } = this;
    const age = now - this.#since;
    this.isBrief &&= age < startMs;
    this.isOverdue ||= age >= overdueMs && age >= 3 * this.stats.shortestMs;
    return this.isBrief !== isBrief || this.isOverdue !== isOverdue;
  }

  /** Finds out whether the late job computes, and for how long it has. */
  poll(now: number, peers: Peers): void {
    const age = now - this.#since;
    this.#isLate = true;
    this.#measure(now);
    const pause = this.#seen?.sleeps === 1 ? 0 : Math.min(pollMs.max, age / 4);
    this.pollAt = now + Math.max(pollMs.min, pause);
    this.stats.wasAsleep ||= this.isAsleep;
    this.isLong ||= !this.isAsleep && this.#hasRunLong(age, peers);
  }

  /** The job has ended. Returns whether it was a sample. */
  timed({ took, waited, computed }: ReuseReport, now: number): boolean {
    if (took === undefined || !(took >= 0 && took < Infinity)) return false;
    const { stats, entry } = this;
    const ms = this.#isHeld ? now - this.#since : took;
    stats.ran(took, waited === true, this.#wasSent ? 0 : Math.max(0, now - this.#since - took));
    const [before, after] = [this.#before, this.#before && entry.executor?.times?.()];
    // Time whose wait for a processor is unknown counts twice. Otherwise jobs would seem to sleep the more, the more of them compete.
    if (before !== undefined && after !== undefined)
      stats.measured(ms, after.ran - before.ran + 2 * (after.children - before.children), after.waited - before.waited);
    else if (computed !== undefined && computed >= 0 && computed < Infinity) stats.measured(ms, 2 * computed, 0);
    else return false;
    return true;
  }

  #measure(now: number): void {
    const { executor } = this.entry;
    const usage = executor?.usage();
    if (usage === undefined || usage.age === Infinity) return;
    const seen = this.#seen;
    const at = now - (usage.age ?? 0);
    // The threads that collect garbage may take longer than a short job.
    const cpuMs = 1_000 * ((this.waiter.isShort ? usage.mainCpu : undefined) ?? usage.cpu);
    let isComputing = usage.isComputing;
    if (isComputing === undefined && seen !== undefined) {
      if (at - seen.at < coarseMs) return;
      isComputing = usage.isRunnable === true || cpuMs - seen.cpuMs > (at - seen.at) / 5;
    }
    this.#computedMs += Math.max(0, cpuMs - (seen?.cpuMs ?? cpuMs));
    const isActive = isComputing === true || executor?.isTransferring === true;
    this.#seen = { at, cpuMs, sleeps: isActive ? 0 : (seen?.sleeps ?? 0) + 1 };
  }

  #hasRunLong(age: number, { isStalled, areFewLong }: Peers): boolean {
    // The reader of a stream may need a row of every other part first.
    if (this.waiter.job === undefined && !this.waiter.isFinite) return age >= longMs.computed;
    const { ends, averageMs, shortestMs } = this.stats;
    if (isStalled && age >= longMs.stalled) return true;
    if (areFewLong && ends > 0 && this.#computedMs >= 15 + 5 * averageMs) return true;
    return (this.#computedMs >= longMs.computed || age >= longMs.latest) && age >= 3 * shortestMs;
  }
}
