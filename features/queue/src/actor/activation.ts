// Sets up one lifetime of a queue's actor: wires `QueueOwner` to its surroundings, and logs failed jobs and jobs that
// no node has.
import type { LoggedValues } from '@muster/actor/builtin';
import { systemClock, systemEntropy, wallClock, type Timer } from '@muster/base';
import { hasAttachments, temporaryMark } from '@muster/rexi';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { openRows } from '../inbox/prepare.ts';
import { InboxReader } from '../inbox/reader.ts';
import type {
  AddAnswer,
  AddMessage,
  Ended,
  Handlers,
  QueueStats,
  Refusal,
  Start,
  WorkAnswer,
  WorkMessage,
} from '../protocol.ts';
import { inlineBytes } from '../protocol.ts';
import { QueueOwner, type InboxJob } from '../state/queue-owner.ts';
import type { Fact } from '../state/facts.ts';
import type { Settings } from '../state/settings.ts';
import type { Table } from '../state/table.ts';
import { packWholeFailure } from '../values.ts';
import type { QueueOptions } from './declaration.ts';
import { QueueMetrics } from './metrics.ts';
import { Handover } from './handover.ts';
import { LargeValues } from './large-values.ts';

/** The part of its actor's context that a queue uses. */
export interface ActorContext {
  readonly key: string;
  readonly dataDir?: string;
  readonly signal: AbortSignal;
  /** Absent on a node of 0.6, where all values are in memory. */
  readonly logged?: LoggedValues;
  after(ms: number, run: () => unknown): Timer;
  record(event: readonly Fact[]): void;
  saved(): Promise<void>;
  /** Writes to the node's log. */
  warn(what: 'failed' | 'trouble', facts: Readonly<Record<string, string | undefined>>): void;
}

/** A queue as its module has exported it. */
export interface Declared {
  readonly options: QueueOptions;
  readonly settings: Settings;
  /** The queue that takes over its jobs. */
  readonly renamedTo?: string | undefined;
  name: string;
  /** The jobs of that module. */
  jobs: readonly string[];
}

const sweepMs = 1_000;
/** Longer than runners take to find a new activation of the queue. */
const orphansMs = 5_000;
/** Longer than a runner delays a job whose arguments it was refused. */
const passOverMs = 3_000;
const leftoversMs = 5_000;
const warnMs = 60_000;
const maxReasonLength = 1_000;
/**
 * Exceeds the jobs that a queue can start in 1 ms, so fences derived from the clock always grow. They stay safe
 * integers for a thousand years.
 */
const fencesPerMs = 256;

/**
 * One activation of a queue's actor. It connects the `QueueOwner` to this process's clocks, the store of large values, the inbox and
 * the metrics. It begins after the log has been replayed.
 */
export class QueueActivation {
  readonly owner: QueueOwner;
  readonly handover: Handover;
  readonly #notes: Pick<QueueStats, 'isTemporary' | 'renamedTo'>;
  readonly #table: Table;
  readonly #ctx: ActorContext;
  readonly #values: LargeValues;
  readonly #inbox: InboxReader | undefined;
  readonly #name: string;
  readonly #metrics: QueueMetrics;
  /** The ids of the jobs with `wasReported` that are being taken over. */
  readonly #reported: Set<unknown> = new Set();
  readonly #passedOver: Set<string | undefined> = new Set();
  #warnedAt = -Infinity;

  constructor(table: Table, { name, options, settings, jobs, renamedTo }: Declared, ctx: ActorContext) {
    this.#table = table;
    this.#ctx = ctx;
    this.#name = name;
    const mark = ctx.dataDir && join(ctx.dataDir, temporaryMark);
    this.#notes = { ...(mark && existsSync(mark) && { isTemporary: true }), ...(renamedTo && { renamedTo }) };
    const metrics = (this.#metrics = new QueueMetrics(name, table));
    const owner = (this.owner = new QueueOwner(table, settings, {
      entropy: systemEntropy,
      names: jobs,
      minFence: wallClock() * fencesPerMs,
      now: () => ({ monotonic: systemClock.now(), wall: wallClock() }),
      after: (ms, run) => ctx.after(ms, run),
      record: (facts) => {
        ctx.record(facts);
        const news = this.#reported.size === 0 ? facts : facts.filter(([, id]) => !this.#reported.has(id));
        this.#reported.clear();
        metrics.count(news);
        for (const fact of news) this.#notice(fact);
      },
    }));
    metrics.show(owner);
    if (renamedTo === undefined) this.#reportOrphans([]);
    // An activation that crashes is not closed.
    ctx.signal.addEventListener('abort', () => metrics.hide());
    const warn = (text: string): void => this.#warn(text);
    this.#values = new LargeValues({ store: options.store, table, owner, saved: () => ctx.saved(), warn });
    if (options.store !== undefined) this.#sweep();
    this.#dropLeftovers();
    this.handover = new Handover(table, owner, this.#values, systemClock);
    const { inbox } = options;
    this.#inbox =
      inbox &&
      new InboxReader({
        open: () => openRows(name, inbox),
        owner,
        take: (rows) => this.#take(rows, settings.maxBytes),
        isUnfinished: this.#notes.isTemporary && ((id) => table.open.has(id)),
        saved: () => ctx.saved(),
        crash: (error) => ctx.after(0, () => Promise.reject(error)),
        warn,
        clock: systemClock,
        signal: ctx.signal,
      });
  }

  /** Answers a question about a job, which may still be in the inbox. */
  about<T>(id: string | undefined, answer: () => T): T | Promise<T | Refusal> {
    const isKnown = (): boolean => id === undefined || this.#table.find(id) !== undefined;
    if (this.#inbox === undefined || id === undefined || isKnown()) return answer();
    return this.#inbox.catchUp(id, isKnown).then((refusal) => refusal ?? answer());
  }

  /**
   * Adds inbox rows as jobs. A job that would not fit into an empty queue fails, so that it does not block later rows.
   */
  #take(jobs: readonly InboxJob[], maxBytes: number): Promise<readonly string[]> {
    const fitted = (job: InboxJob): InboxJob =>
      job.args.length <= maxBytes
        ? job
        : { ...job, problem: `Its arguments have ${job.args.length} bytes; the queue's maxBytes is ${maxBytes}.` };
    return this.#values.storing(
      jobs.map(({ args }) => args),
      (values) => this.owner.fromInbox(jobs.map((job, at) => fitted({ ...job, args: values[at] ?? job.args }))),
    );
  }

  takeOver(jobs: readonly InboxJob[]): Promise<readonly string[]> {
    return this.#values.storing(
      jobs.map(({ args }) => args),
      (values) => {
        for (const { id, wasReported } of jobs) if (wasReported === true) this.#reported.add(id);
        return this.owner.takeOver(jobs.map((job, at) => ({ ...job, args: values[at] ?? job.args })));
      },
    );
  }

  stats(): QueueStats {
    return this.#withHealth({ ...this.owner.stats(), ...this.#notes });
  }

  async work(message: WorkMessage, signal: AbortSignal): Promise<WorkAnswer> {
    const admitted = this.handover.admit(this.#passedOver.has(message.runner) ? { ...message, jobs: [] } : message);
    const answer = this.#withHealth(await this.owner.work(admitted, signal));
    if (answer.start.every(({ args }) => args !== true)) return answer;
    return { ...answer, start: await Promise.all(answer.start.map((start) => this.#withSmallArgs(start))) };
  }

  /** Saves the runner a message for each job whose arguments are small, but only in the log. */
  async #withSmallArgs(start: Start): Promise<Start> {
    const { id } = start;
    const kept = this.#table.find(id)?.args;
    const args =
      typeof kept === 'object' && kept.length <= inlineBytes ? await this.value({ id, of: 'args' }) : undefined;
    return args instanceof Uint8Array ? { ...start, args } : start;
  }

  #withHealth<Answer>(answer: Answer): Answer {
    const inboxError = this.#inbox?.trouble;
    return inboxError === undefined ? answer : { ...answer, inboxError };
  }

  add(message: AddMessage): AddAnswer | Promise<AddAnswer> {
    const { jobs } = message;
    if (!jobs.some(({ args }) => this.#values.wants(args))) return this.owner.add(message);
    return this.#values.storing(
      jobs.map(({ args }) => args),
      (values) =>
        this.owner.add({ ...message, jobs: jobs.map((job, at) => ({ ...job, args: values[at] ?? job.args })) }),
    );
  }

  async end(ended: Ended): Promise<void> {
    const { outcome } = ended;
    if (outcome.is !== 'completed') return this.owner.end(ended);
    return this.#values.storing([outcome.result], ([result = outcome.result]) =>
      this.owner.end({ ...ended, outcome: { ...outcome, result } }),
    );
  }

  async value({ id, of, takesBlobs }: Parameters<Handlers['value']>[0]): Promise<Uint8Array | Refusal> {
    const job = this.#table.find(id);
    const value = of === 'args' ? job?.args : job?.history?.result;
    if (value === undefined) return { refused: 'not_found', detail: 'it has just been removed' };
    const bytes = await this.#values.read(value);
    const failure = of === 'args' ? job?.retrying?.failure : undefined;
    if ('refused' in bytes) return bytes;
    // A runner of 0.6 answers this refusal with a delay, after which another node can take the job.
    if (hasAttachments(bytes) && takesBlobs !== true) {
      this.#passOver(job?.history?.run?.runner);
      return { refused: 'storage', detail: 'the arguments have a blob or stream, which needs a version after 0.6' };
    }
    return failure === undefined ? bytes : packWholeFailure(failure, bytes);
  }

  /** Gives a runner no jobs for a while. It could otherwise be the first to ask each time that its refused job comes due. */
  #passOver(runner: string | undefined): void {
    this.#passedOver.add(runner);
    this.#ctx.after(passOverMs, () => this.#passedOver.delete(runner));
  }

  async close(): Promise<void> {
    this.#metrics.hide();
    await Promise.all([this.#inbox?.close(), this.#values.close()]);
  }

  #sweep(ms = sweepMs): void {
    // A timer of the actor must not wait for the store. If the log fails, the actor has crashed already.
    const next = (isMore: boolean): void => void (this.#ctx.signal.aborted || this.#sweep(isMore ? 0 : sweepMs));
    this.#ctx.after(ms, () => void this.#values.sweep().then(next, () => undefined));
  }

  /**
   * Only a snapshot takes values out of the log. One that is not worth its cost is taken all the same for the values of removed
   * jobs, after a millisecond for each job of its weight: an hour for a gigabyte.
   */
  #dropLeftovers(waitedMs = 0): void {
    this.#ctx.after(leftoversMs, () => {
      const table = this.#table;
      const isDue = table.hasLeftovers && waitedMs + leftoversMs >= table.weight;
      if (isDue) {
        table.logged = Infinity;
        // An actor that has recorded nothing is not asked for a snapshot.
        this.owner.note(['evicted', []]);
      }
      this.#dropLeftovers(table.hasLeftovers && !isDue ? waitedMs + leftoversMs : 0);
    });
  }

  #reportOrphans(told: readonly string[], seen: readonly string[] = []): void {
    this.#ctx.after(orphansMs, () => {
      const found = this.owner.orphans;
      // In a deployment, a new job can come through the inbox before the runners that have it.
      const orphans = found.filter((name) => this.#table.names.has(name) || seen.includes(name));
      for (const job of orphans.filter((name) => !told.includes(name))) {
        const why = `Jobs named "${job}" are waiting, but no node has that job. Deploy it, take them over with queue({ renamedJobs: { ${job}: 'NEW_NAME' } }), or drop them with removeAll({ state: 'waiting', job: '${job}' }).`;
        this.#ctx.warn('trouble', { queue: this.#name, why });
      }
      this.#reportOrphans(orphans, found);
    });
  }

  /** Logs a job that has used up its attempts, since no caller may be waiting for it. */
  #reportFailure(fact: Fact): void {
    if (!((fact[0] === 'end' && fact[4] === 'failed') || (fact[0] === 'finish' && fact[3] === 'failed'))) return;
    const [id, error] = [fact[1], fact[0] === 'end' ? fact[6] : fact[4]];
    const why = error?.message.slice(0, maxReasonLength);
    this.#ctx.warn('failed', {
      queue: this.#name,
      job: this.#table.find(id)?.name,
      id,
      why,
      stack: error?.stack?.slice(0, maxReasonLength),
    });
  }

  #notice(fact: Fact): void {
    this.#reportFailure(fact);
    if (fact[0] === 'end' || fact[0] === 'finish') this.#inbox?.ended(fact[1]);
  }

  #warn(text: string): void {
    if (systemClock.now() - this.#warnedAt < warnMs) return;
    this.#warnedAt = systemClock.now();
    this.#ctx.warn('trouble', { queue: this.#name, why: text });
  }
}
