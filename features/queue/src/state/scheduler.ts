// Keeps a queue's schedules, and adds their jobs when they are due.
import { ClusterError } from '@muster/base';
import type { NewJob, Refusal, ScheduleSpec } from '../protocol.ts';
import { checkPattern, scheduleOf } from './cron.ts';
import type { Fact, Span } from './facts.ts';
import { dueOf, lateMs, skipping, withSpan } from './schedules.ts';
import type { Schedule, Settings } from './settings.ts';
import type { Table } from './table.ts';

/** The part of `Core` that schedules use. */
interface Decisions {
  readonly table: Table;
  readonly settings: Settings;
  record(fact: Fact): void;
  addOne(job: NewJob, now: number, addedAt: number): string | Refusal | undefined;
}

/**
 * A schedule that is no longer declared is remembered for this many ms, since old and new code alternate in a rollout.
 */
const forgetScheduleMs = 7 * 86_400_000;
/** A schedule of 0.6 does not say which times have run. Those within this many ms before its last one count as such. */
const assumedMs = 86_400_000;
/** Limits for schedules that clients set. `stats` lists them all, and each activation computes their times. */
const [maxSpecs, maxArgsBytes] = [20_000, 16_384];

/**
 * Adds the jobs of a queue's schedules when they are due. Schedules are declared, or set by clients. If both have a name, the
 * declaration wins.
 */
export class Scheduler {
  readonly all: Map<string, Schedule> = new Map();
  /** When each is due. Infinity: never again. */
  readonly dueAt: Map<string, number> = new Map();
  /** None is due before this time. */
  nextAt: number = Infinity;
  /** The latest time up to which a schedule is dealt with. */
  #reached = -Infinity;
  readonly #core: Decisions;

  constructor(core: Decisions, now: number) {
    this.#core = core;
    const { table, settings } = core;
    for (const [name, schedule] of settings.schedules) this.#begin(name, schedule, now);
    for (const [name, spec] of table.specs)
      if (this.all.has(name)) core.record(['spec', name, undefined]);
      else this.#begin(name, scheduleOf(name, spec), now);
    for (const [name, { last }] of table.schedules)
      if (!this.all.has(name) && last < now - forgetScheduleMs) core.record(['schedule', name, undefined, 0]);
  }

  /** Without `spec`, it removes the schedule. Returns what is wrong, if anything. `isMoved`: a renamed queue had stored it. */
  set(name: string, spec: ScheduleSpec | undefined, now: number, isMoved = false): string | undefined {
    const core = this.#core;
    if (core.settings.schedules.has(name)) return `The jobs module declares the schedule "${name}"; change it there.`;
    if (spec === undefined) {
      this.#remove(name);
      return undefined;
    }
    if (!this.all.has(name) && core.table.specs.size >= maxSpecs)
      return `The queue has ${maxSpecs} schedules; remove some, or use a further queue.`;
    if (spec.job.args.length > maxArgsBytes)
      return `The args of the schedule "${name}" have ${spec.job.args.length} bytes; pass at most ${maxArgsBytes}.`;
    try {
      if (!isMoved && core.table.specs.get(name)?.cron !== spec.cron) checkPattern(name, spec);
      const schedule = scheduleOf(name, spec);
      core.record(['spec', name, spec]);
      this.#begin(name, { ...schedule, ...core.table.specs.get(name) }, now);
      return undefined;
    } catch (error) {
      if (error instanceof ClusterError) return error.text;
      throw error;
    }
  }

  #remove(name: string): void {
    if (!this.all.delete(name)) return;
    this.dueAt.delete(name);
    this.#core.record(['spec', name, undefined]);
    this.#core.record(['schedule', name, undefined, 0]);
  }

  #begin(name: string, schedule: Schedule, now: number): void {
    const { form } = schedule;
    const known = this.#core.table.schedules.get(name);
    const ran = this.#ranOf(name);
    // A changed schedule does not catch up on the past.
    let last = known?.form === form ? known.last : Math.max(now, known?.last ?? 0);
    // The clock was ahead.
    if (last > now + lateMs) last = now;
    if (known?.form !== form || known.last !== last) this.#core.record(['schedule', name, form, last, ran]);
    this.#reached = Math.max(this.#reached, last);
    const at = skipping(ran, schedule.next)(last) ?? Infinity;
    this.all.set(name, schedule);
    this.dueAt.set(name, at);
    this.nextAt = Math.min(this.nextAt, at);
  }

  #ranOf(name: string): readonly Span[] {
    const known = this.#core.table.schedules.get(name);
    return known === undefined ? [] : (known.ran ?? [[known.last - assumedMs, known.last]]);
  }

  /** Adds the jobs that are due. */
  advance(now: number): void {
    if (this.#reached > now + lateMs) {
      this.#reached = -Infinity;
      for (const [name, schedule] of this.all) this.#begin(name, schedule, now);
    }
    if (now < this.nextAt) return;
    const due = [...this.all].filter(([name]) => (this.dueAt.get(name) ?? Infinity) <= now);
    this.#fire(due, now);
    this.nextAt = Math.min(...this.dueAt.values());
  }

  /** Adds the jobs of all these schedules in the order of their times. */
  #fire(schedules: readonly (readonly [string, Schedule])[], now: number): void {
    const core = this.#core;
    const owing = schedules.map(([name, given]) => {
      const schedule = { ...given, next: skipping(this.#ranOf(name), given.next) };
      const before = core.table.schedules.get(name)?.last ?? now;
      return { name, schedule, before, due: dueOf(schedule, before, now, core.table.isPaused), added: 0 };
    });
    const owed = owing.flatMap((one) => one.due.times.map((at, index) => ({ one, at, index })));
    for (const { one, at, index } of owed.toSorted((a, b) => a.at - b.at)) {
      const { name, schedule, due } = one;
      // An occurrence that a full queue refuses stays due, with all later ones of its schedule.
      if (index > one.added || typeof core.addOne({ ...schedule.job, id: `${name}@${at}` }, now, at) === 'object')
        continue;
      one.added += 1;
      // Its next time may be before those of the others.
      if (due.hasMore && at === due.last) break;
    }
    for (const { name, schedule, before, due, added } of owing) {
      const last = added === due.times.length ? due.last : (due.times[added - 1] ?? before);
      const times = due.times.slice(0, added);
      const ran =
        added === 0 ? this.#ranOf(name) : withSpan(this.#ranOf(name), [Math.min(...times), Math.max(...times)]);
      if (last !== before) core.record(['schedule', name, schedule.form, last, ran]);
      this.#reached = Math.max(this.#reached, last);
      this.dueAt.set(name, schedule.next(last) ?? Infinity);
    }
  }
}
