// Orders a queue's waiting jobs. Delayed jobs wait in a heap by time. Due jobs are in buckets, one for each key, name
// and priority, and the buckets of keys that no limit holds back are in a heap for each job name.
import { Heap } from '@muster/base';
import { isDelayed, isTimed, precedenceOf, waitsSince, type Job } from './job.ts';
import type { RateWindow } from './rate-window.ts';

/** The jobs of one key that are due or running. Jobs without a key share one, which has no limits. */
interface Key {
  readonly name: string | undefined;
  running: number;
  /** How many of those wait for other jobs. Any job that a queued job waits for may use their slots: parents of two keys could otherwise block each other's children. */
  lent: number;
  /** The key with the lowest rank is next. A key gets the highest one when it starts a job. */
  rank: number;
  /** Which of its jobs a limit holds back. Their buckets are in no heap. */
  held: 'none' | 'ordinary' | 'all';
  /** The first of its buckets. Most keys have one. */
  buckets: Bucket | undefined;
}

/** The due jobs of one key, name and precedence, oldest first. */
interface Bucket {
  readonly key: Key;
  /** A copy of the key's, since a heap must learn of one change before the next. */
  rank: number;
  /** In the heap of its name. */
  index: number;
  first: Job;
  last: Job;
  sibling: Bucket | undefined;
}

function isHeld({ first }: Bucket, held: Key['held']): boolean {
  return held === 'all' || (held === 'ordinary' && (first.urgency ?? 0) < 1);
}

function isBefore(a: Bucket, b: Bucket): boolean {
  const lead = precedenceOf(a.first) - precedenceOf(b.first);
  if (lead !== 0) return lead > 0;
  return a.rank === b.rank ? cameDueFirst(a.first, b.first) : a.rank < b.rank;
}

function cameDueFirst(a: Job, b: Job): boolean {
  const gap = isTimed(a) || isTimed(b) ? a.runAt - b.runAt : 0;
  return gap === 0 ? a.serial < b.serial : gap < 0;
}

/**
 * Picks the next job: the highest urgency and priority, then the key that has waited longest, then that key's oldest job. The cost depends neither on how
 * many jobs wait, nor on how many keys are held back. It is derived from the table, so each activation rebuilds it.
 */
export class ReadyQueue {
  readonly #concurrency: number;
  readonly #window: RateWindow;
  readonly #keys: Map<string | undefined, Key> = new Map();
  /** By the name of the job, since a runner takes only jobs that it has. */
  readonly #heaps: Map<string, Heap<Bucket>> = new Map();
  readonly #delayed: Heap<Job> = new Heap<Job>(
    (a, b) => (a.runAt === b.runAt ? a.serial < b.serial : a.runAt < b.runAt),
    (job, index) => (job.delayedAt = index),
  );
  /** Keys that their rate holds back. */
  readonly #resting: Heap<{ readonly until: number; readonly key: string }> = new Heap((a, b) => a.until < b.until);
  readonly #rests: Set<string> = new Set();
  #lastRank = 0;

  /** The limits of each key. */
  constructor(concurrency: number, window: RateWindow) {
    this.#concurrency = concurrency;
    this.#window = window;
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

  /** The time since which the longest-waiting job has waited. Visits every key. */
  get oldest(): number {
    let oldest = Infinity;
    for (const { buckets } of this.#keys.values())
      for (let bucket = buckets; bucket !== undefined; bucket = bucket.sibling)
        oldest = Math.min(oldest, longestWaitSince(bucket));
    return oldest;
  }

  /** `keepsPosition`: the job has run or waited outside, and is sorted in by the time at which it came due, not put at the back. */
  add(job: Job, now: number, keepsPosition = false): void {
    if (isDelayed(job, now)) return this.#delayed.push(job);
    const key = this.#keyOf(job, now);
    const bucket = bucketOf(key, job);
    if (bucket === undefined) {
      key.buckets = { key, rank: key.rank, index: -1, first: job, last: job, sibling: key.buckets };
      if (!isHeld(key.buckets, key.held)) this.#enter(key.buckets);
      return;
    }
    const behind = keepsPosition ? firstBehind(bucket, job) : undefined;
    const before = behind === undefined ? bucket.last : behind.before;
    [job.before, job.behind] = [before, behind];
    if (before === undefined) bucket.first = job;
    else before.behind = job;
    if (behind === undefined) bucket.last = job;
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
    if ((this.#resting.first?.until ?? Infinity) <= now) this.reviewResting(now, now);
  }

  /** Checks the limits of the keys that rest until this time at most. */
  reviewResting(now: number, until: number = Infinity): void {
    const names: string[] = [];
    for (let rest = this.#resting.first; rest !== undefined && rest.until <= until; rest = this.#resting.first) {
      this.#resting.remove();
      this.#rests.delete(rest.key);
      names.push(rest.key);
    }
    for (const key of names.flatMap((name) => this.#keys.get(name) ?? [])) this.#review(key, now);
  }

  /** The next job among those with these names. It stays until it has `started`. */
  next(names: ReadonlySet<string>): Job | undefined {
    let best: Bucket | undefined;
    for (const [name, { first }] of this.#heaps)
      if (first !== undefined && names.has(name) && (best === undefined || isBefore(first, best))) best = first;
    return best?.first;
  }

  /** The job runs, and its start is among those of its key. The key goes to the back. */
  started(job: Job, now: number): void {
    const key = this.#keyOf(job, now);
    this.#unlink(key, job);
    key.running += 1;
    key.rank = this.#lastRank += 1;
    this.#review(key, now);
    for (let bucket = key.buckets; bucket !== undefined; bucket = bucket.sibling) {
      if (isHeld(bucket, key.held)) continue;
      bucket.rank = key.rank;
      this.#heaps.get(bucket.first.name)?.replace(bucket.index, bucket);
    }
  }

  /** Checks the limits of the job's key again, after its starts have changed. */
  review(job: Job, now: number): void {
    this.#review(this.#keyOf(job, now), now);
  }

  /** A running job begins (1) or ceases (-1) to lend its slot. */
  lend(job: Job, change: number, now: number): void {
    const key = this.#keyOf(job, now);
    key.lent += change;
    this.#review(key, now);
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
    const key: Key = { name, running: 0, lent: 0, rank: (this.#lastRank += 1), held: 'none', buckets: undefined };
    this.#keys.set(name, key);
    this.#review(key, now);
    return key;
  }

  #forgetIfIdle(key: Key): void {
    if (key.running === 0 && key.buckets === undefined) this.#keys.delete(key.name);
  }

  /** Holds a key back or lets it go, as its limits say. */
  #review(key: Key, now: number): void {
    const { name } = key;
    if (name === undefined) return;
    const until = this.#window.freeAt(name);
    if (until > now && until < Infinity && !this.#rests.has(name)) {
      this.#rests.add(name);
      this.#resting.push({ until, key: name });
    }
    const before = key.held;
    if (until > now || key.running - key.lent >= this.#concurrency) key.held = 'all';
    else key.held = key.running >= this.#concurrency ? 'ordinary' : 'none';
    if (key.held === before) return;
    for (let bucket = key.buckets; bucket !== undefined; bucket = bucket.sibling) {
      if (isHeld(bucket, key.held) === isHeld(bucket, before)) continue;
      if (isHeld(bucket, key.held)) this.#leave(bucket);
      else this.#enter(bucket);
    }
  }

  #enter(bucket: Bucket): void {
    const { name } = bucket.first;
    const heap = this.#heaps.get(name) ?? new Heap<Bucket>(isBefore, placed);
    this.#heaps.set(name, heap);
    bucket.rank = bucket.key.rank;
    heap.push(bucket);
  }

  #leave(bucket: Bucket): void {
    const heap = this.#heaps.get(bucket.first.name);
    heap?.remove(bucket.index);
    if (heap?.size === 0) this.#heaps.delete(bucket.first.name);
  }

  #unlink(key: Key, job: Job): void {
    const bucket = bucketOf(key, job);
    const { before, behind } = job;
    if (bucket === undefined || (before === undefined && bucket.first !== job)) return;
    job.before = job.behind = undefined;
    if (before === undefined && behind === undefined) return this.#drop(bucket);
    if (before === undefined) bucket.first = behind as Job;
    else before.behind = behind;
    if (behind === undefined) bucket.last = before as Job;
    else behind.before = before;
  }

  #drop(bucket: Bucket): void {
    const { key } = bucket;
    if (!isHeld(bucket, key.held)) this.#leave(bucket);
    if (key.buckets === bucket) key.buckets = bucket.sibling;
    for (let other = key.buckets; other !== undefined; other = other.sibling)
      if (other.sibling === bucket) other.sibling = bucket.sibling;
  }
}

/** The first job that came due after this one. The search starts at both ends, since it is mostly near one and the bucket may be long. */
function firstBehind({ first, last }: Bucket, job: Job): Job | undefined {
  let front: Job | undefined = first;
  for (let back: Job | undefined = last; front !== undefined && back !== undefined; back = back.before) {
    if (!cameDueFirst(front, job)) return front;
    if (cameDueFirst(back, job)) return back.behind;
    front = front.behind;
  }
  return undefined;
}

/** Jobs that have run are back at the front, and one behind them may have waited for longer. */
function longestWaitSince({ first }: Bucket): number {
  let since = Infinity;
  for (let job: Job | undefined = first; job !== undefined && job.runAt < since; job = job.behind)
    since = Math.min(since, waitsSince(job));
  return since;
}

function placed(bucket: Bucket, index: number): void {
  bucket.index = index;
}

function bucketOf({ buckets }: Key, job: Job): Bucket | undefined {
  let bucket = buckets;
  while (bucket !== undefined && (bucket.first.name !== job.name || precedenceOf(bucket.first) !== precedenceOf(job)))
    bucket = bucket.sibling;
  return bucket;
}
