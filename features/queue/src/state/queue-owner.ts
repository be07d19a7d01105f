// Dispatches the messages of a queue's actor. Each change runs through `#change`: `Core` or `Runners` decides, then
// `#settle` starts jobs, records the facts, and answers parked calls. Three kinds of calls are parked: polls of
// runners, watchers of jobs, and readers of events. A timer expires leases and parked calls.
import { onAbort, type Entropy, type Timer } from '@muster/base';
import { QueueError } from '../errors.ts';
import { callerUrgency } from '../protocol.ts';
import type {
  AddAnswer,
  AddMessage,
  Ended,
  EventsPage,
  EventsQuestion,
  FinishedAnswer,
  NewJob,
  PackedInfo,
  Question,
  QueueStats,
  Refusal,
  WatchMessage,
  WorkAnswer,
  WorkMessage,
} from '../protocol.ts';
import { Core } from './core.ts';
import type { Fact } from './facts.ts';
import { Feed } from './feed.ts';
import { isDelayed, waitsSince } from './job.ts';
import { Runners, type WorkRequest, type Now } from './runners.ts';
import type { Settings } from './settings.ts';
import type { Table } from './table.ts';
import { finishedOf, infoOf, pageOf, versionOf } from './views.ts';

/** The environment of a queue: its actor, or a simulation. */
export interface QueueOwnerPort {
  readonly entropy: Entropy;
  /** The jobs of the module that declares the queue. */
  readonly names: Iterable<string>;
  /** This activation gives only greater fences, also if its log was set back. */
  readonly minFence?: number;
  now(): Now;
  after(ms: number, run: () => void): Timer;
  /** Hands facts to the log, all or none. No answer that is given afterwards may leave before they are saved. */
  record(facts: readonly Fact[]): void;
}

/** A row of the inbox. `problem`: it cannot be read, and becomes a failed job. */
export interface InboxJob extends NewJob {
  readonly problem?: string | undefined;
  /** The id of the row, if it is not that of the job. */
  readonly row?: string | undefined;
  /** It has failed under an earlier name of the queue, so hooks, logs and metrics have had it. */
  readonly wasReported?: boolean;
}

interface Parked<Answer> {
  /** Monotonic. */
  readonly until: number;
  readonly resolve: (answer: Answer) => void;
}

type Poll = Parked<WorkAnswer> & { readonly request: WorkRequest };
type Reader = Parked<EventsPage> & { question: EventsQuestion };
/** It waits until one of its jobs has finished, or has another version than `after`. */
type Watcher = Parked<Now> & Pick<WatchMessage, 'after'> & { readonly ids: readonly string[] };

/** How often the queue checks leases, old jobs and parked messages. */
const tickMs = 100;
/** An idle runner's report of ends is answered at the first change or tick after this many ms, or with the next job. */
const afterEndMs = 10;
/** A watcher polls again after this many ms, so that it delays a draining node no longer. */
const watchMs = 5_000;
/** Events are kept for this many ms after the last request for them. */
const feedMs = 60_000;
/** Between two inquiries about parents in other queues. */
const inquiryMs = 500;
const nothing: WorkAnswer = { lease: undefined, start: [], begin: [], kill: [] };

/**
 * Handles the messages of a queue for one activation. It passes them to `Core`, writes the facts to the log, and answers the callers
 * that wait.
 */
export class QueueOwner {
  readonly #port: QueueOwnerPort;
  readonly #core: Core;
  readonly #runners: Runners;
  readonly #polls: Map<string, Poll> = new Map();
  readonly #watchers: Map<string, Set<Watcher>> = new Map();
  readonly #changed: Set<string> = new Set();
  readonly #readers: Set<Reader> = new Set();
  /** Unfinished jobs that callers wait for with one shared poll. */
  readonly #polled: Set<string> = new Set();
  #inquiredAt = -Infinity;
  #feed: Feed | undefined;
  #feedUntil = -Infinity;
  #planned: { readonly at: number; readonly timer: Timer } | undefined;
  #tickedAt = -Infinity;

  /** `table` must already have applied the whole log. */
  constructor(table: Table, settings: Settings, port: QueueOwnerPort) {
    const now = port.now();
    this.#port = port;
    const { entropy, names, minFence } = port;
    this.#core = new Core(table, settings, { entropy, names, minFence, now: now.wall });
    this.#core.onChange = (id, isProgress = false) => {
      if (this.#watchers.has(id)) this.#changed.add(id);
      if (this.#polled.size > 0 && !table.open.has(id)) this.#polled.delete(id);
      if (!isProgress) this.#feed?.add(id, port.now().wall);
    };
    // Enqueuing a million jobs takes a while, in which no runner could be heard.
    this.#runners = new Runners(this.#core, port.now());
    this.#settle(now);
  }

  add(message: AddMessage): AddAnswer {
    return this.#change(({ wall }) => this.#core.add(message, wall));
  }

  end(ended: Ended): void {
    this.#change(({ wall }) => this.#core.end(ended, wall));
  }

  /** For facts that need no decision. */
  note(fact: Fact): void {
    this.#change(() => this.#core.record(fact));
  }

  /** The ids of rows that are jobs already, and must be deleted from the inbox before more are taken. */
  get inboxTaken(): readonly string[] {
    return this.#core.table.inbox;
  }

  /** Takes as many rows of the inbox as fit. Returns the ids that may be deleted there once the log has them. */
  fromInbox(jobs: readonly InboxJob[]): readonly string[] {
    return this.#change(({ wall }) => {
      const taken = new Set(this.inboxTaken);
      const before = taken.size;
      for (const job of jobs) {
        const { row = job.id } = job;
        if (!taken.has(row) && !this.#fromInbox(job, wall)) break;
        taken.add(row);
      }
      if (taken.size > before) this.#core.record(['inbox', [...taken]]);
      return this.inboxTaken;
    });
  }

  /** Takes as many jobs of a renamed queue as fit. Returns their ids. */
  takeOver(jobs: readonly InboxJob[]): readonly string[] {
    const refused = this.#change(({ wall }) => jobs.findIndex((job) => !this.#fromInbox(job, wall)));
    return (refused < 0 ? jobs : jobs.slice(0, refused)).map(({ id }) => id);
  }

  /** The service that inserted the row knows only its id, so that id must always lead to a job. */
  #fromInbox(job: InboxJob, now: number): boolean {
    const core = this.#core;
    const clash = job.row === undefined ? undefined : core.refuseId(job);
    if (job.row !== undefined && clash !== undefined) {
      const { name, code, message } = new QueueError(clash.refused, clash.detail);
      core.addFinished({ ...job, id: job.row }, 'failed', { name, code, message }, now);
      return true;
    }
    const instead = job.problem === undefined ? core.addOne(job, now) : undefined;
    if (job.problem !== undefined) core.addFinished(job, 'failed', { name: 'QueueError', message: job.problem }, now);
    if (typeof instead === 'string') {
      const message = `The job ${instead} has the same unique name, and runs in its place.`;
      core.addFinished(job, 'cancelled', { name: 'QueueError', message }, now);
    }
    return typeof instead !== 'object';
  }

  /** The rows of `inboxTaken` are deleted. */
  inboxCleared(): void {
    if (this.inboxTaken.length > 0) this.note(['inbox', []]);
  }

  ask(question: Question, signal?: AbortSignal): unknown {
    if (question.op === 'events') return this.#events(question, signal);
    const core = this.#core;
    if (question.op === 'finished' && question.ms !== undefined) {
      const answer = ({ wall }: Now): FinishedAnswer => finishedOf(core.table, question, wall);
      return this.#watch({ ids: question.ids, ms: question.ms }, answer, signal);
    }
    return this.#change((now) => {
      switch (question.op) {
        case 'add':
          return core.add(question, now.wall);
        case 'wait':
          return core.children.wait(question, now.wall);
        case 'release':
          return question.parents.forEach(([name, isCancelled]) => core.children.release(name, isCancelled, now.wall));
        case 'get':
          return this.#infoOf(question.id, now);
        case 'cancel':
          if (question.state === undefined || this.#infoOf(question.id, now)?.state === question.state)
            core.cancel(question.id, now.wall);
          return this.#infoOf(question.id, now);
        case 'remove':
          return core.remove(question.id, now.wall);
        case 'retry':
          return question.jobs.forEach(([id, endedAt]) => core.retry(id, endedAt, now.wall));
        case 'remove-all':
          return question.ids.filter((id) => core.removeIf(id, question.state, now.wall)).length;
        case 'run-now':
          return core.runNow(question.id, question.runAt, now.wall);
        case 'schedule': {
          const { name, spec, unlessSet } = question;
          if (unlessSet === true && core.scheduler.all.has(name)) return undefined;
          return (spec && core.refuseName(spec.job)) ?? core.scheduler.set(name, spec, now.wall, unlessSet);
        }
        case 'finished':
          if (!question.isInquiry) for (const id of question.ids) if (core.table.open.has(id)) this.#polled.add(id);
          return finishedOf(core.table, question, now.wall);
        case 'pause':
          core.advance(now.wall); // Schedules treat the times up to now as before.
          core.record(['pause', question.isPaused]);
          core.readyQueue.reviewResting(now.wall);
          return core.table.running > core.table.gated.size;
        case 'stats':
          return this.stats(now);
        case 'list':
          return pageOf(core.table, question, now.wall);
        default:
          return { refused: 'unsupported', detail: (question as Question).op } satisfies Refusal;
      }
    });
  }

  #events(question: EventsQuestion, signal: AbortSignal | undefined): Promise<EventsPage> {
    const now = this.#port.now();
    const feed = (this.#feed ??= new Feed(Buffer.from(this.#port.entropy.bytes(8)).toString('hex'), this.#core.table));
    this.#feedUntil = now.monotonic + feedMs;
    return parked(signal, (resolve) => {
      const reader: Reader = { question, resolve, until: now.monotonic + Math.min(question.ms, watchMs) };
      this.#readers.add(reader);
      this.#serveReader(reader, now);
      return () => this.#readers.delete(reader) && resolve(feed.read(reader.question, now.wall));
    });
  }

  #serveReader(reader: Reader, { wall, monotonic }: Now): void {
    const page = (this.#feed as Feed).read(reader.question, wall);
    reader.question = { ...reader.question, after: page.next };
    if (page.jobs.length === 0 && page.finished?.length === 0 && reader.until > monotonic) return;
    this.#readers.delete(reader);
    reader.resolve(page);
  }

  /** The names of jobs that are due, and that no node has any more. */
  get orphans(): string[] {
    return this.#core.readyQueue.names.filter((name) => this.#core.isOrphan(name));
  }

  stats(now: Now = this.#port.now()): QueueStats {
    const { table, readyQueue, scheduler } = this.#core;
    const { open, completed, failed, gated, cancelled, isPaused } = table;
    const running = table.running - gated.size;
    const heldUntil = table.starts.heldUntil('');
    const heldKeys = table.keyStarts.holds.size;
    const runningAt = (runner: string): number =>
      [...(table.leases.get(runner)?.jobs.values() ?? [])].filter((job) => !gated.has(job)).length;
    const present = this.#runners.present(now);
    // A node that has just restarted has two runners here, one after the other. Nodes of one name in several copies speak side by side.
    const nodes = new Map<string, QueueStats['nodes'][number]>();
    for (const [runner, { node, at }] of present) {
      const [latest = runner] = present.findLast(([, next]) => next.node === node && (next.since ?? 0) >= at) ?? [];
      nodes.set(latest, { node, running: (nodes.get(latest)?.running ?? 0) + runningAt(runner) });
    }
    const candidates = present.length === 0 && this.#runners.areAwaited(now) ? this.orphans : readyQueue.names;
    let { delayed } = readyQueue;
    // Jobs behind another of their unique name are not in the ready queue.
    for (const jobs of table.uniques.values())
      if (jobs.length > 1) delayed += jobs.slice(1).filter((job) => isDelayed(job, now.wall)).length;
    return {
      waiting: open.size - running - delayed,
      delayed,
      running,
      completed: completed.size - cancelled,
      failed: failed.size,
      cancelled,
      isPaused,
      ...(heldUntil > now.wall && { heldUntil }),
      ...(heldKeys > 0 && { heldKeys }),
      oldest: Math.max(
        0,
        now.wall - [...gated].reduce((since, job) => Math.min(since, waitsSince(job)), readyQueue.oldest),
      ),
      bytes: open.bytes + completed.bytes + failed.bytes,
      nodes: [...nodes.values()],
      unserved: candidates.filter((name) => !present.some(([, { names }]) => names.has(name))),
      schedules: Array.from(scheduler.all, ([name, { job }]) => {
        const at = scheduler.dueAt.get(name);
        return { name, job: job.job, nextAt: at === Infinity ? undefined : at };
      }),
    };
  }

  /** Whether the limits of the queue or of its keys let no job start now, however many nodes ask. */
  get isHeldBack(): boolean {
    const { table, readyQueue, settings } = this.#core;
    const isResting = table.starts.freeAt('') > this.#port.now().wall;
    return isResting || table.running >= settings.concurrency || readyQueue.names.length + table.gated.size === 0;
  }

  /** `signal`: the runner no longer waits. */
  work(message: WorkMessage, signal?: AbortSignal): Promise<WorkAnswer> {
    const now = this.#port.now();
    const request = this.#runners.hear(message, now);
    if (request === undefined) return Promise.resolve(this.#change(() => nothing));
    const { runner } = message;
    // The next job is likely to come soon after an end, and then needs no further poll.
    const parkMs = message.ended.length === 0 ? this.#runners.parkMs : afterEndMs;
    this.#endPoll(runner);
    return parked(signal, (resolve) => {
      const poll: Poll = { request, resolve, until: message.wait ? now.monotonic + parkMs : -Infinity };
      this.#polls.set(runner, poll);
      this.#settle(now);
      return () => this.#polls.get(runner) === poll && this.#endPoll(runner);
    });
  }

  #endPoll(runner: string): void {
    const poll = this.#polls.get(runner);
    this.#polls.delete(runner);
    poll?.resolve({ ...this.#runners.answerOf(poll.request), kill: [] });
  }

  watch({ id, after, ms }: WatchMessage, signal?: AbortSignal): Promise<PackedInfo | undefined> {
    return this.#watch({ ids: [id], after, ms }, (now) => this.#infoOf(id, now), signal);
  }

  #watch<Answer>(
    { ids, after, ms }: Omit<WatchMessage, 'id'> & Pick<Watcher, 'ids'>,
    answer: (now: Now) => Answer,
    signal: AbortSignal | undefined,
  ): Promise<Answer> {
    const now = this.#port.now();
    const job = this.#core.table.open.get(ids[0] ?? '');
    if (job === undefined || ms <= 0 || ids.some((id) => this.#isOver(id, after, now)))
      return Promise.resolve(answer(now));
    // No fact says that a job has come due.
    const dueMs = after !== undefined && isDelayed(job, now.wall) ? job.runAt - now.wall : Infinity;
    const until = now.monotonic + Math.min(ms, watchMs, dueMs);
    return parked(signal, (resolve) => {
      const watcher: Watcher = { ids, after, until, resolve: (at) => resolve(answer(at)) };
      for (const id of ids) this.#watchers.set(id, (this.#watchers.get(id) ?? new Set()).add(watcher));
      return () => this.#release(watcher, this.#port.now());
    });
  }

  #isOver(id: string, after: string | undefined, { wall }: Now): boolean {
    const job = this.#core.table.open.get(id);
    return job === undefined || (after !== undefined && versionOf(job, wall) !== after);
  }

  #release(watcher: Watcher, now: Now): void {
    for (const id of watcher.ids) {
      const others = this.#watchers.get(id);
      others?.delete(watcher);
      if (others?.size === 0) this.#watchers.delete(id);
    }
    watcher.resolve(now);
  }

  #infoOf(id: string, { wall }: Now): PackedInfo | undefined {
    const job = this.#core.table.find(id);
    return job && infoOf(job, wall);
  }

  #change<T>(decide: (now: Now) => T): T {
    const now = this.#port.now();
    const result = decide(now);
    this.#settle(now);
    return result;
  }

  /** Starts what can start, records all facts, and only then answers. */
  #settle(now: Now): void {
    const [core, runners] = [this.#core, this.#runners];
    const polls = [...this.#polls.values()];
    if (polls.some(({ request }) => request.minUrgency === callerUrgency)) this.#hurryAwaited(now.wall);
    runners.serve(
      polls.map(({ request }) => request),
      now,
    );
    const { facts } = core;
    core.facts = [];
    if (facts.length > 0) this.#port.record(facts);
    for (const { request, until, resolve } of polls) {
      const parents = this.#inquire(now);
      if (request.jobs.length + parents.length === 0 && until > now.monotonic && runners.killsOf(request).length === 0)
        continue;
      this.#polls.delete(request.runner);
      resolve({ ...runners.answerOf(request), ...(parents.length > 0 && { parents }) });
    }
    for (const id of this.#changed)
      for (const watcher of this.#watchers.get(id) ?? [])
        if (this.#isOver(id, watcher.after, now)) this.#release(watcher, now);
    this.#changed.clear();
    for (const reader of this.#readers) this.#serveReader(reader, now);
    if (now.monotonic > this.#feedUntil) this.#feed = undefined;
    this.#plan(now);
  }

  /** Lets a runner whose service shuts down tell the jobs that callers wait for from the others. */
  #hurryAwaited(now: number): void {
    for (const id of this.#polled) this.#core.hurry(id, callerUrgency, now);
    this.#polled.clear();
    for (const [id, watchers] of this.#watchers)
      if ([...watchers].some(({ after }) => after === undefined)) this.#core.hurry(id, callerUrgency, now);
  }

  #inquire({ monotonic }: Now): readonly string[] {
    if (monotonic - this.#inquiredAt < inquiryMs) return [];
    this.#inquiredAt = monotonic;
    return this.#core.children.inquire();
  }

  #plan({ monotonic, wall }: Now): void {
    const ms = Math.min(tickMs, this.#core.nextAt(wall) - wall);
    if (this.#planned !== undefined && this.#planned.at <= monotonic + ms + 1) return;
    this.#planned?.timer.cancel();
    this.#planned = { at: monotonic + ms, timer: this.#port.after(ms, () => this.#tick()) };
  }

  #tick(): void {
    this.#planned = undefined;
    const isTime = this.#change((now) => {
      this.#core.advance(now.wall);
      if (now.monotonic - this.#tickedAt < tickMs / 2) return false;
      this.#tickedAt = now.monotonic;
      this.#runners.expire(now);
      this.#core.tidy(now.wall);
      return true;
    });
    if (!isTime) return;
    const now = this.#port.now();
    for (const watchers of this.#watchers.values())
      for (const watcher of watchers) if (watcher.until <= now.monotonic) this.#release(watcher, now);
  }
}

/** Parks a call until it is resolved. `park` returns a function that answers early if the caller leaves. */
function parked<T>(signal: AbortSignal | undefined, park: (resolve: (answer: T) => void) => () => unknown): Promise<T> {
  let [isAnswered, forget]: [boolean, (() => void) | undefined] = [false, undefined];
  let resolve!: (answer: T) => void;
  const answer = new Promise<T>((settle) => (resolve = settle));
  // Outside of the promise, whose rejection would hide that the table is ahead of the log.
  const leave = park((given) => {
    isAnswered = true;
    forget?.();
    resolve(given);
  });
  if (!isAnswered && signal !== undefined) forget = onAbort(signal, leave);
  return answer;
}
