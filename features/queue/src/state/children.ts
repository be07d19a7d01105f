// The rules for queued jobs that wait for other jobs.
//
// An awaited job is urgent: its urgency is the length of the chain of jobs that wait for it. The most urgent job starts
// first, and does not count the slots of waiting jobs with a chain no longer than that. So the deepest job can always
// start, and each level of a tree has at most as many waiting jobs as there are slots.
import type { ParentName, Refusal, WaitQuestion } from '../protocol.ts';
import { noted, type Fact } from './facts.ts';
import type { Job } from './job.ts';
import type { ReadyQueue } from './ready-queue.ts';
import type { Table } from './table.ts';

/** The part of `Core` that these rules use. */
interface Decisions {
  readonly table: Table;
  readonly readyQueue: ReadyQueue;
  record(fact: Fact): void;
  cancel(id: string, now: number): void;
  hurry(id: string, urgency: number, now: number): void;
  reportFailure(id: string, now: number): void;
}

const isOwn = (parent: ParentName): boolean => parent.startsWith('/');
/** The parents in other queues that a runner asks about at once. */
const maxInquired = 1_000;

/** Records waits, lends the slots of waiting jobs, and passes their ends on to their children. */
export class Children {
  readonly #core: Decisions;
  /** The running jobs that wait, each with the least urgency that may use its slot. */
  readonly #loans: Map<Job, number> = new Map();
  #inquired = 0;

  constructor(core: Decisions) {
    this.#core = core;
  }

  /** Derives urgencies and loans from the table, when an activation begins. */
  restore(now: number): void {
    for (const parent of this.#core.table.families.keys()) this.#review(parent, now);
  }

  /** The number of slots that a job of this urgency may borrow: at one runner, or at all. */
  lentTo(urgency: number, runner?: string): number {
    let count = 0;
    for (const [{ history }, least] of this.#loans)
      if (urgency >= least && (runner === undefined || history?.run?.runner === runner)) count += 1;
    return count;
  }

  /** Keeps a job until its parent has finished: the child, or the job that stands for it. */
  adopt(parent: ParentName, id: string, instead?: string): void {
    const { open, families } = this.#core.table;
    if (isOwn(parent) && !open.has(parent.slice(1))) return;
    if (instead !== undefined) this.#core.record(noted(['stand-in', parent, id, instead]));
    else if (!families.parentOf.has(id)) this.#core.record(noted(['child', parent, id]));
  }

  /** The job that has stood for this child in an earlier attempt, unless it has failed or was cancelled. */
  standInOf(parent: ParentName, id: string): string | undefined {
    const { table } = this.#core;
    const instead = table.families.get(parent)?.standIns.get(id);
    const job = instead === undefined ? undefined : table.find(instead);
    return (job?.history?.finished ?? 'completed') === 'completed' ? job?.id : undefined;
  }

  /** Returns the chain of the job that waits. */
  wait({ parent, fence, ...change }: WaitQuestion, now: number): readonly ParentName[] | Refusal {
    const { open, families } = this.#core.table;
    const isStale = isOwn(parent) ? this.#fenceOf(parent) !== fence : fence < (families.get(parent)?.fence ?? 0);
    if (isStale) return [];
    const chain = change.chain ?? [...this.#chainOf(parent, new Set())];
    const begun = change.begun.filter((id) => open.has(id));
    const waiting = new Set(chain);
    const endless = begun.find((id) => this.#withPredecessors(id).some((job) => waiting.has(`/${job.id}`)));
    if (endless !== undefined)
      return { refused: 'deadlock', detail: `the job ${endless} cannot finish before the one that waits for it` };
    const { ended, waitsElsewhere = false } = change;
    this.#core.record(noted(['wait', parent, { fence, chain, begun, ended, waitsElsewhere }]));
    this.#review(parent, now, begun);
    return chain;
  }

  /** Records the end of an attempt or of a job. Returns the children that are to be cancelled with it. */
  ending(job: Job, fact: Fact, now: number): readonly string[] {
    const waiters = [...(this.#core.table.families.waitersOf.get(job.id) ?? [])];
    const awaited = this.#awaitedChildren(`/${job.id}`);
    this.#recordEnd(`/${job.id}`, fact, now);
    this.#lend(job, undefined, now);
    for (const parent of waiters) this.#reviewLoan(parent, now);
    return job.history?.finished === 'cancelled' ? awaited : [];
  }

  /** The next parents in other queues that a runner is to ask about. */
  inquire(): ParentName[] {
    const all = [...this.#core.table.families.keys()].filter((parent) => !isOwn(parent));
    const from = this.#inquired < all.length ? this.#inquired : 0;
    this.#inquired = from + maxInquired;
    return all.slice(from, this.#inquired);
  }

  /** A parent in another queue has finished. */
  release(parent: ParentName, isCancelled: boolean, now: number): void {
    if (!this.#core.table.families.has(parent)) return;
    const awaited = this.#awaitedChildren(parent);
    this.#recordEnd(parent, noted(['release', parent]), now);
    if (isCancelled) for (const id of awaited) this.#core.cancel(id, now);
  }

  /** If the fact finishes the parent, nothing tries its failed children again, so they have failed for good. */
  #recordEnd(parent: ParentName, fact: Fact, now: number): void {
    const { families } = this.#core.table;
    const children = families.get(parent)?.children ?? [];
    this.#core.record(fact);
    if (!families.has(parent)) for (const id of children) this.#core.reportFailure(id, now);
  }

  #awaitedChildren(parent: ParentName): string[] {
    const family = this.#core.table.families.get(parent);
    return family === undefined ? [] : [...family.awaited].filter((id) => family.children.has(id));
  }

  #fenceOf(parent: ParentName): number | undefined {
    return this.#core.table.open.get(parent.slice(1))?.history?.run?.fence;
  }

  /** Adds a job of this queue to `chain`, with all that cannot finish before it. */
  #chainOf(name: ParentName, chain: Set<ParentName>): Set<ParentName> {
    if (chain.has(name)) return chain;
    chain.add(name);
    const { families, open, uniques } = this.#core.table;
    const job = open.get(name.slice(1));
    const sameName = (job?.unique === undefined ? undefined : uniques.get(job.unique)) ?? [];
    const blocked = sameName.slice(sameName.indexOf(job as Job) + 1).map(({ id }) => id);
    for (const parent of [name.slice(1), ...blocked].flatMap((id) => [...(families.waitersOf.get(id) ?? [])])) {
      const family = families.get(parent);
      if (!isOwn(parent)) for (const other of family?.chain ?? []) chain.add(other);
      else if (family?.fence === this.#fenceOf(parent)) this.#chainOf(parent, chain);
    }
    return chain;
  }

  /** An unfinished job, and those of its unique name that run before it. */
  #withPredecessors(id: string): Job[] {
    const { open, uniques } = this.#core.table;
    const job = open.get(id);
    if (job?.unique === undefined) return job === undefined ? [] : [job];
    const all = uniques.get(job.unique) ?? [];
    return all.slice(0, all.indexOf(job) + 1);
  }

  /** A parent that waits for its children one by one would let further parents pass, so all its children are urgent. */
  #review(parent: ParentName, now: number, begun?: readonly string[]): void {
    const family = this.#core.table.families.get(parent);
    if (family === undefined) return;
    const urgency = family.chain.length;
    if (family.awaited.size > 0) for (const id of family.children) this.#core.hurry(id, urgency, now);
    for (const id of begun ?? family.awaited)
      for (const job of this.#withPredecessors(id)) this.#core.hurry(job.id, urgency, now);
    this.#reviewLoan(parent, now);
  }

  #reviewLoan(parent: ParentName, now: number): void {
    const { families, open } = this.#core.table;
    const family = families.get(parent);
    const job = isOwn(parent) ? open.get(parent.slice(1)) : undefined;
    if (family === undefined || job === undefined) return;
    const waits = family.fence === job.history?.run?.fence && (family.awaited.size > 0 || family.waitsElsewhere);
    // Its earlier waits may have had a shorter chain.
    this.#lend(job, waits ? Math.min(family.chain.length, this.#loans.get(job) ?? Infinity) : undefined, now);
  }

  #lend(job: Job, least: number | undefined, now: number): void {
    const change = Number(least !== undefined) - Number(this.#loans.has(job));
    if (least === undefined) this.#loans.delete(job);
    else this.#loans.set(job, least);
    if (change !== 0) this.#core.readyQueue.lend(job, change, now);
  }
}
