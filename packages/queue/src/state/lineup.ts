import { Heap } from '@muster/base';
import { isDelayed, isTimed, waitsSince, type Job } from './job.ts';
import type { Starts } from './starts.ts';

/** The jobs of one key that are due or running. Jobs without a key share one, which has no limits. */
interface Key {
  readonly name: string | undefined;
  running: number;
  /** The key with the lowest one is next. */
  turn: number;
  /** Whether a limit holds it back. Its lines are then in no heap. */
  isHeld: boolean;
  /** The first of its lines. Most keys have one. */
  lines: Line | undefined;
}

/** The due jobs of one key, name and priority, oldest first. */
interface Line {
  readonly key: Key;
  /** A copy of the key's, since a heap must learn of one change before the next. */
  turn: number;
  /** In the heap of its name. */
  index: number;
  first: Job;
  last: Job;
  sibling: Line | undefined;
}

function isBefore(a: Line, b: Line): boolean {
  if (a.first.priority !== b.first.priority) return a.first.priority > b.first.priority;
  return a.turn === b.turn ? cameDueFirst(a.first, b.first) : a.turn < b.turn;
}

function cameDueFirst(a: Job, b: Job): boolean {
  const gap = isTimed(a) || isTimed(b) ? a.runAt - b.runAt : 0;
  return gap === 0 ? a.serial < b.serial : gap < 0;
}

/**
 * Which job is next: the highest priority, then the key that has waited longest for its turn, then its oldest job. Finding it does not depend on
 * how many jobs wait, nor on how many keys are held back. It follows from the table, so each life makes it anew.
 */
export class Lineup {
  readonly #concurrency: number;
  readonly #starts: Starts;
  readonly #keys: Map<string | undefined, Key> = new Map();
  /** By the name of the job, since a runner takes only jobs that it has. */
  readonly #heaps: Map<string, Heap<Line>> = new Map();
  readonly #delayed: Heap<Job> = new Heap<Job>(
    (a, b) => (a.runAt === b.runAt ? a.serial < b.serial : a.runAt < b.runAt),
    (job, index) => (job.delayedAt = index),
  );
  /** Keys that their rate holds back. */
  readonly #resting: Heap<{ readonly until: number; readonly key: string }> = new Heap((a, b) => a.until < b.until);
  readonly #rests: Set<string> = new Set();
  #turns = 0;

  /** The limits of each key. */
  constructor(concurrency: number, starts: Starts) {
    this.#concurrency = concurrency;
    this.#starts = starts;
  }

  get delayed(): number {
    return this.#delayed.size;
  }

  /** When `advance` has something to do. */
  get nextAt(): number {
    return Math.min(this.#delayed.first?.runAt ?? Infinity, this.#resting.first?.until ?? Infinity);
  }

  /** The names of the jobs that could start now. */
  get names(): string[] {
    return [...this.#heaps.keys()];
  }

  /** Since when the job that has waited longest does so. It looks at every key. */
  get oldest(): number {
    let oldest = Infinity;
    for (const { lines } of this.#keys.values())
      for (let line = lines; line !== undefined; line = line.sibling) oldest = Math.min(oldest, longestWaitSince(line));
    return oldest;
  }

  /** `keepsPlace`: it has run or waited outside, and goes to where it came due, not to the back. */
  add(job: Job, now: number, keepsPlace = false): void {
    if (isDelayed(job, now)) return this.#delayed.push(job);
    const key = this.#keyOf(job, now);
    const line = lineOf(key, job);
    if (line === undefined) {
      key.lines = { key, turn: key.turn, index: -1, first: job, last: job, sibling: key.lines };
      if (!key.isHeld) this.#enter(key.lines);
      return;
    }
    const behind = keepsPlace ? firstBehind(line, job) : undefined;
    const before = behind === undefined ? line.last : behind.before;
    [job.before, job.behind] = [before, behind];
    if (before === undefined) line.first = job;
    else before.behind = job;
    if (behind === undefined) line.last = job;
    else behind.before = job;
  }

  /** Does nothing if the job is not here. */
  remove(job: Job): void {
    if (job.delayedAt >= 0) return this.#undelay(job);
    const key = this.#keys.get(job.key);
    if (key === undefined) return;
    this.#unlink(key, job);
    this.#forgetIfIdle(key);
  }

  /** `serial`: of the jobs that come due exactly now, only those before it. */
  advance(now: number, serial: number = Infinity): void {
    for (let job = this.#delayed.first; job !== undefined && job.runAt <= now; job = this.#delayed.first) {
      if (job.runAt === now && job.serial > serial) break;
      this.#undelay(job);
      this.add(job, now);
    }
    for (let rest = this.#resting.first; rest !== undefined && rest.until <= now; rest = this.#resting.first) {
      this.#resting.remove();
      this.#rests.delete(rest.key);
      const key = this.#keys.get(rest.key);
      if (key !== undefined) this.#review(key, now);
    }
  }

  /** The next job among those with these names. It stays until it has `started`. */
  next(names: ReadonlySet<string>): Job | undefined {
    let best: Line | undefined;
    for (const [name, { first }] of this.#heaps)
      if (first !== undefined && names.has(name) && (best === undefined || isBefore(first, best))) best = first;
    return best?.first;
  }

  /** The job runs, and its start is among those of its key. The key goes to the back. */
  started(job: Job, now: number): void {
    const key = this.#keyOf(job, now);
    this.#unlink(key, job);
    key.running += 1;
    key.turn = this.#turns += 1;
    this.#review(key, now);
    if (key.isHeld) return;
    for (let line = key.lines; line !== undefined; line = line.sibling) {
      line.turn = key.turn;
      this.#heaps.get(line.first.name)?.replace(line.index, line);
    }
  }

  /** The starts of its key have changed. */
  review(job: Job, now: number): void {
    this.#review(this.#keyOf(job, now), now);
  }

  ended(job: Job, now: number): void {
    const key = this.#keyOf(job, now);
    key.running -= 1;
    this.#review(key, now);
    this.#forgetIfIdle(key);
  }

  #undelay(job: Job): void {
    this.#delayed.remove(job.delayedAt);
    job.delayedAt = -1;
  }

  #keyOf({ key: name }: Job, now: number): Key {
    const known = this.#keys.get(name);
    if (known !== undefined) return known;
    const key: Key = { name, running: 0, turn: (this.#turns += 1), isHeld: false, lines: undefined };
    this.#keys.set(name, key);
    this.#review(key, now);
    return key;
  }

  #forgetIfIdle(key: Key): void {
    if (key.running === 0 && key.lines === undefined) this.#keys.delete(key.name);
  }

  /** Holds a key back or lets it go, as its limits say. */
  #review(key: Key, now: number): void {
    const { name } = key;
    if (name === undefined) return;
    const until = this.#starts.freeAt(name);
    if (until > now && until < Infinity && !this.#rests.has(name)) {
      this.#rests.add(name);
      this.#resting.push({ until, key: name });
    }
    const isHeld = until > now || key.running >= this.#concurrency;
    if (isHeld === key.isHeld) return;
    key.isHeld = isHeld;
    for (let line = key.lines; line !== undefined; line = line.sibling)
      if (isHeld) this.#leave(line);
      else this.#enter(line);
  }

  #enter(line: Line): void {
    const { name } = line.first;
    const heap = this.#heaps.get(name) ?? new Heap<Line>(isBefore, placed);
    this.#heaps.set(name, heap);
    line.turn = line.key.turn;
    heap.push(line);
  }

  #leave(line: Line): void {
    const heap = this.#heaps.get(line.first.name);
    heap?.remove(line.index);
    if (heap?.size === 0) this.#heaps.delete(line.first.name);
  }

  #unlink(key: Key, job: Job): void {
    const line = lineOf(key, job);
    const { before, behind } = job;
    if (line === undefined || (before === undefined && line.first !== job)) return;
    job.before = job.behind = undefined;
    if (before === undefined && behind === undefined) return this.#drop(line);
    if (before === undefined) line.first = behind as Job;
    else before.behind = behind;
    if (behind === undefined) line.last = before as Job;
    else behind.before = before;
  }

  #drop(line: Line): void {
    const { key } = line;
    if (!key.isHeld) this.#leave(line);
    if (key.lines === line) key.lines = line.sibling;
    for (let other = key.lines; other !== undefined; other = other.sibling)
      if (other.sibling === line) other.sibling = line.sibling;
  }
}

/** The first job that came due after this one. It is searched from both ends, since it is mostly near one and the line may be long. */
function firstBehind({ first, last }: Line, job: Job): Job | undefined {
  let front: Job | undefined = first;
  for (let back: Job | undefined = last; front !== undefined && back !== undefined; back = back.before) {
    if (!cameDueFirst(front, job)) return front;
    if (cameDueFirst(back, job)) return back.behind;
    front = front.behind;
  }
  return undefined;
}

/** Jobs that have run are back at the front, and one behind them may have waited for longer. */
function longestWaitSince({ first }: Line): number {
  let since = Infinity;
  for (let job: Job | undefined = first; job !== undefined && job.runAt < since; job = job.behind)
    since = Math.min(since, waitsSince(job));
  return since;
}

function placed(line: Line, index: number): void {
  line.index = index;
}

function lineOf({ lines }: Key, { name, priority }: Job): Line | undefined {
  let line = lines;
  while (line !== undefined && (line.first.name !== name || line.first.priority !== priority)) line = line.sibling;
  return line;
}
