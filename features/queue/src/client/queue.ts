// `Queue`, the handle through which users add, await, inspect and manage background jobs, and the options of its
// methods. Each method validates its arguments and sends messages through `Link`. `Sender` batches new jobs, and
// `Waits` shares one poll among many callers that wait for results.
import {
  activeContext,
  anInteger,
  aSwitch,
  aText,
  carrierOf,
  checkOptions,
  ClusterError,
  messageOf,
  oneOf,
  pause,
  queueAttributes,
  reportInterruption,
  shown,
  Span,
  whenAborted,
  type Rule,
  type Rules,
  type TraceContext,
} from '@muster/base';
import { isReservedName } from '@muster/rexi';
import { types } from 'node:util';
import { QueueError } from '../errors.ts';
import { insertJob, rowOf } from '../inbox/insert.ts';
import { aTransaction, type Transaction } from '../inbox/transaction.ts';
import {
  aKey,
  aName,
  checkWithin,
  fieldsOf,
  jobRules,
  milliseconds,
  orInfinity,
  type JobOptions,
} from '../job-options.ts';
import type {
  Attempt,
  Cursor,
  EventsPage,
  JobState,
  JobSummary,
  ListFilter,
  ListPage,
  LogLine,
  NewJob,
  PackedInfo,
  Question,
  QueueStats,
} from '../protocol.ts';
import { checkedName, specOf, type ScheduleOptions } from '../schedule-options.ts';
import { packArgs } from '../values.ts';
import type { Bounds, Link } from './link.ts';
import type { Kin } from './parent.ts';
import { Sender } from './sender.ts';
import { SharedPolls } from './shared-polls.ts';
import { notFound, Waits } from './waits.ts';
import { cancelWorkflows } from './workflows.ts';

/** Options of `cluster.queue`. */
export interface QueueHandleOptions {
  /** Milliseconds for which a call tries to reach the queue, before it fails with `unavailable`. Default 30,000. */
  readonly timeout?: number | undefined;
  /** For `transaction`: the `schema` of the queue's `inbox`. Default `muster`. */
  readonly schema?: string | undefined;
}

/** A number stands for its string. */
type JobId = string | number | bigint;

/** `addedAt` tells a job from a later one with its id. */
type JobRef = Pick<JobSummary, 'id' | 'addedAt'>;

/** Options of `add`. */
export interface AddOptions extends JobOptions {
  /** The job's id. While the queue keeps a job with it, none is added. A number stands for its string. Default: a random one. */
  readonly id?: JobId | undefined;
  /** Milliseconds before the job may start. A negative number counts as 0, the default. */
  readonly delay?: number | undefined;
  /** The same as a time. */
  readonly at?: Date | undefined;
  /**
   * A transaction of `pg`, Drizzle, Kysely, Knex, postgres.js, Prisma or TypeORM.
   * The job exists if and only if that commits, also while no node runs. The queue needs the option
   * `inbox`. `isNew` is always true: a job that `unique` drops is found cancelled, and an `id` that the queue has adds nothing.
   */
  readonly transaction?: Transaction | undefined;
}

export interface WaitOptions {
  /** Ends the wait, not the job. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds after which the wait fails with `timeout`. Default: none. */
  readonly timeout?: number | undefined;
}

/** Selects the jobs that match all given fields. */
interface Filter extends Omit<ListFilter, 'key'>, Pick<JobOptions, 'key'> {}

interface EventsOptions extends Filter {
  /** Ends the events, without an error. */
  readonly signal?: AbortSignal | undefined;
}

interface RemoveFilter extends Filter {
  readonly state: Exclude<JobState, 'running'>;
  /** Only jobs that have finished before this time, or unfinished ones that were added before it. */
  readonly before?: Date | undefined;
}

export interface ListOptions extends Filter {
  /** The maximum number of jobs. Default: all. */
  readonly limit?: number | undefined;
  /** Begin with the job that was added last, or has finished last. Default: false. */
  readonly newest?: boolean | undefined;
}

/** A job that the queue has accepted. */
export interface Added<Result = unknown> {
  readonly id: string;
  /** False: an earlier job stands for it, and `id` is that job's. It has the same `unique` name or `id`, or an earlier attempt of the parent has added it. */
  readonly isNew: boolean;
  /** The same as `queue.result(id)`. */
  result(options?: WaitOptions): Promise<Result>;
}

/** A job with its arguments, attempts, progress and result. */
export interface JobInfo extends JobSummary {
  readonly args: unknown;
  /** The latest 20, oldest first. */
  readonly attempts: readonly Attempt[];
  /** The last value of `ctx.progress` that had at most 64 KiB. */
  readonly progress: unknown;
  /** The latest 100 lines of `ctx.log` from all attempts, up to 32 KiB, oldest first. */
  readonly logs: readonly LogLine[];
  readonly result: unknown;
}

/** One job of the module, as in `queue.jobs.NAME`. */
export interface QueuedJob<Args = unknown, Result = unknown> {
  /**
   * Adds the job. When this resolves, the queue's log has it, with the bytes of its blobs and streams: at most 16 MB together.
   * @example
   * const { id } = await queue.jobs.thumbnail.add({ file }, { key: customer, attempts: 5 });
   * @throws QueueError `full`, `unknown_job`, `id_taken`, `unavailable`; ClusterError `bad_options`, `not_serializable`
   */
  add(
    ...given: [undefined] extends [Args] ? [args?: Args, options?: AddOptions] : [args: Args, options?: AddOptions]
  ): Promise<Added<Result>>;
}

const aSignal: Rule = { holds: (value) => typeof (value as AbortSignal)?.aborted === 'boolean', is: 'an AbortSignal' };
const addRules: Rules<AddOptions> = {
  ...jobRules,
  id: aKey,
  delay: { ...milliseconds(-Number.MAX_SAFE_INTEGER), is: 'milliseconds' },
  at: { holds: (value) => types.isDate(value) && !Number.isNaN(value.getTime()), is: 'a valid Date' },
  transaction: aTransaction,
};
const waitRules: Rules<WaitOptions> = { signal: aSignal, timeout: orInfinity(milliseconds(0)) };
const filterRules: Rules<Filter> = {
  state: oneOf('waiting', 'delayed', 'running', 'completed', 'failed', 'cancelled'),
  job: aText,
  key: aKey,
};
const listRules: Rules<ListOptions> = { ...filterRules, limit: orInfinity(anInteger(0)), newest: aSwitch };
const removable = oneOf('waiting', 'delayed', 'completed', 'failed', 'cancelled');

/**
 * Up to `maxPolls` waits ask for their own jobs, which answers one round trip sooner. So does a short wait, which must not
 * time out before it has asked.
 */
const [maxPolls, shortWaitMs] = [64, 1_000];
/** By then, a job that a node has claimed has begun, has gone back, or must ask the queue again. */
const claimedMs = 300;

/** A handle on a queue of background jobs, from `cluster.queue(name)`. Its calls wait for a queue that is briefly unavailable. */
export class Queue<Jobs = Readonly<Record<string, QueuedJob>>> {
  readonly name: string;
  /** The jobs of `typeof jobs`, by name. */
  readonly jobs: Jobs;
  readonly #link: Link;
  readonly #sender: Sender;
  readonly #waits: Waits;
  readonly #sharedPolls: SharedPolls;
  #polls = 0;
  readonly #schema: string | undefined;
  readonly #parent: Kin | undefined;

  /** @internal */
  constructor(link: Link, schema?: string, parent?: Kin) {
    this.#parent = parent;
    this.#schema = schema;
    this.name = link.name;
    this.#link = link;
    this.#sender = new Sender(link);
    this.#waits = new Waits(link);
    this.#sharedPolls = new SharedPolls(link);
    const plain = Object.freeze({});
    this.jobs = new Proxy(plain, {
      get: (_, job) =>
        typeof job !== 'string' || isReservedName(job)
          ? (Reflect.get(plain, job) as unknown)
          : { add: (args?: unknown, options?: AddOptions) => this.add(job, args, options) },
    }) as Jobs;
  }

  /** Adds a job by its name. `queue.jobs.thumbnail.add(…)` does the same, with types. */
  async add(job: string, args?: unknown, options: AddOptions = {}): Promise<Added> {
    const fields = this.#fieldsOf(job, options);
    const packed = packArgs(args);
    // Without a stream, nothing is awaited, so jobs are sent in the order of the calls.
    const own = { ...fields, args: packed instanceof Promise ? await packed : packed };
    // A transaction decides for itself whether its job exists.
    const child = this.#parent === undefined || options.transaction ? own : this.#parent.childOf(this.name, own);
    const made = child instanceof Promise ? await child : child;
    const parent = activeContext();
    const carrier = parent ? undefined : this.#link.host.carrier?.();
    const instead = await (parent
      ? this.#sendInSpan(made, options, parent)
      : this.#send(carrier ? { ...made, carrier } : made, options));
    const id = instead ?? made.id;
    const result = (wait?: WaitOptions): Promise<unknown> => this.result(id, wait);
    // The rest is plain data, which a job or a request handler can return.
    return Object.defineProperty({ id, isNew: instead === undefined }, 'result', { value: result }) as Added;
  }

  /** Resolves with the id of an existing job that stands for this one, if any. */
  #send(job: NewJob, { transaction }: AddOptions): Promise<string | undefined> {
    if (!transaction) return this.#sender.add(job);
    const row = job.isOwnId ? rowOf(job.id, this.#sender.newId()) : job.id;
    return insertJob(transaction, this.name, job, this.#schema, row).then(() => undefined);
  }

  async #sendInSpan(job: NewJob, options: AddOptions, parent: TraceContext): Promise<string | undefined> {
    const span = new Span(`send ${this.name}`, 'producer', parent, queueAttributes('send', this.name, job.job, job.id));
    try {
      const id = await span.run(() => this.#send({ ...job, carrier: carrierOf(span.context) }, options));
      span.set({ 'messaging.message.id': id ?? job.id });
      return id;
    } catch (error) {
      span.fail((error as QueueError).code, messageOf(error), error);
      throw error;
    } finally {
      span.end();
    }
  }

  #fieldsOf(job: string, options: AddOptions): Omit<NewJob, 'args'> {
    if (!aName.holds(job)) throw new ClusterError('bad_options', `The name of a job is a string; got ${shown(job)}.`);
    checkOptions(options, addRules, { of: 'add' });
    const [delay, at] = [options.delay && Math.max(0, options.delay), options.at];
    const fields = fieldsOf(options, 'add');
    const { id } = options;
    const ids = id === undefined ? { id: this.#sender.newId() } : { id: String(id), isOwnId: true as const };
    return { ...ids, job, delay, at: at?.getTime(), ...fields };
  }

  /** The job with its state, progress, attempts and result. Undefined: it was never added, or has been removed. */
  async get(id: JobId): Promise<JobInfo | undefined> {
    const packed = await this.#ask<PackedInfo | undefined>({ op: 'get', id: checkedId(id) });
    return packed && this.#unpacked(packed).catch(unlessRemoved);
  }

  /**
   * Waits until the job has finished, through all its attempts, and returns its result. A queued job lends its slot meanwhile.
   * @throws QueueError `failed` with the job's last error as its cause, `cancelled`, `not_found`, `timeout`, `deadlock`, `unavailable`;
   * ClusterError `not_serializable` if the job has completed, but its result could not be stored
   */
  async result(given: JobId, options: WaitOptions = {}): Promise<unknown> {
    const id = checkedId(given);
    checkOptions(options, waitRules, { of: 'a wait for a job' });
    const wait = (): Promise<PackedInfo> => this.#finished(id, options);
    const { state, result, error } = await (this.#parent?.waiting(this.#link, id, wait) ?? wait());
    if (state === 'completed' && error !== undefined) throw new ClusterError('not_serializable', error.message);
    if (state === 'completed') return this.#value(id, 'result', result);
    if (state === 'cancelled') throw new QueueError('cancelled', error?.message ?? '', { id });
    const cause = Object.assign(new Error(error?.message), error);
    throw new QueueError('failed', cause.message, { id, cause });
  }

  /**
   * Yields the job now and after each change of its state or progress, until it has finished or `cluster.shutdown` begins. A slow reader gets the newest.
   * @example
   * for await (const { state, progress } of queue.watch(id)) console.log(state, progress);
   * @throws QueueError `not_found`, `timeout`, `unavailable`
   */
  async *watch(id: JobId, options: WaitOptions = {}): AsyncGenerator<JobInfo, void, undefined> {
    checkOptions(options, waitRules, { of: 'a wait for a job' });
    using reader = this.#reader(options.signal);
    const next = this.#watcher(checkedId(id), { ...options, signal: reader.signal });
    // Large arguments are not fetched for each progress. Until the job starts, `unique` can replace them, also within one millisecond.
    let started: JobInfo | undefined;
    for (let after = ''; ;) {
      const packed = await next(after).catch((error: unknown) => {
        if (this.#link.host.leaving?.aborted !== true) throw error;
      });
      if (packed === undefined) return reportInterruption();
      if (packed.version !== after) {
        const info = await this.#unpacked(packed, started?.addedAt === packed.addedAt ? started : undefined);
        if (info.state === 'running') started = { ...info };
        yield info;
      }
      if (packed.endedAt !== undefined) return;
      after = packed.version;
    }
  }

  /** The signal of a reader: the caller's own, and the beginning of a shutdown, which no reader may hold up. */
  #reader(own: AbortSignal | undefined): Disposable & { readonly signal: AbortSignal } {
    const end = new AbortController();
    const signals = [own, this.#link.host.leaving].filter((one) => one !== undefined);
    const listeners = signals.map((one) => whenAborted(one, () => end.abort(one.reason)));
    return { signal: end.signal, [Symbol.dispose]: () => listeners.forEach((forget) => forget()) };
  }

  /**
   * Cancels a job and its workflows. A running one is killed, and this resolves when it and its child processes are dead.
   * Returns whether the job is cancelled: false if it is unknown, or has completed or failed first.
   */
  async cancel(id: JobId): Promise<boolean> {
    const job = await this.requestCancel(checkedId(id));
    if (job?.state !== 'running') return job?.state === 'cancelled';
    const { state } = await this.#finished(job.id, {});
    if (state === 'cancelled') await this.#cancelWorkflows([job]);
    return state === 'cancelled';
  }

  /**
   * Like `cancel`, but resolves with the job as soon as the queue has recorded the request. The runner of a running job
   * cancels its workflows. With `state`: only if the job still has it. @internal
   */
  async requestCancel(id: string, state?: JobState): Promise<PackedInfo | undefined> {
    const job = await this.#ask<PackedInfo | undefined>({ op: 'cancel', id, ...(state && { state }) });
    if (job?.state === 'cancelled' && job.attempts.length > 0) await this.#cancelWorkflows([job]);
    return job;
  }

  async #cancelWorkflows(jobs: readonly JobRef[]): Promise<void> {
    const { host } = this.#link;
    if (host.hasWorkflows?.() === true) await cancelWorkflows(host, this.name, jobs);
  }

  /** Undefined: this very job is gone. @internal */
  async find({ id, addedAt }: JobRef): Promise<JobSummary | undefined> {
    const job = await this.#ask<PackedInfo | undefined>({ op: 'get', id });
    return job?.addedAt === addedAt ? job : undefined;
  }

  /** Gives a failed or cancelled job all its attempts again. Returns false if there is no such job. */
  async retry(id: JobId): Promise<boolean> {
    const { state, endedAt } = (await this.#ask<PackedInfo | undefined>({ op: 'get', id: checkedId(id) })) ?? {};
    if (endedAt === undefined || state === 'completed') return false;
    await this.#ask({ op: 'retry', jobs: [[String(id), endedAt]] });
    return true;
  }

  /** Retries all jobs that have failed so far, or those of one `job` or `key`. Returns how many. */
  async retryAll(filter: Pick<ListOptions, 'job' | 'key'> = {}): Promise<number> {
    checkOptions(filter, { job: aText, key: aKey }, { of: 'retryAll' });
    // The whole list first, since a job that fails again would join it.
    const jobs: (readonly [string, number])[] = [];
    for await (const { id, endedAt = 0 } of this.list({ ...filter, state: 'failed', newest: true }))
      jobs.push([id, endedAt]);
    jobs.reverse();
    for (let at = 0; at < jobs.length; at += 1_000) await this.#ask({ op: 'retry', jobs: jobs.slice(at, at + 1_000) });
    return jobs.length;
  }

  /** Removes a finished job. Returns false for one that waits or runs: cancel it first. */
  async remove(id: JobId): Promise<boolean> {
    return this.#ask({ op: 'remove', id: checkedId(id) });
  }

  /**
   * Removes all jobs of a state, or only those of one `job` or `key`, or from `before` a time. Returns how many.
   * The workflows of unfinished jobs are cancelled.
   * @example
   * await queue.removeAll({ state: 'delayed', key: customer });
   */
  async removeAll(filter: RemoveFilter): Promise<number> {
    const rules = { ...filterRules, state: removable, before: addRules.at };
    checkWithin(filter ?? {}, rules, { of: 'removeAll', within: '', needed: ['state'] });
    const { before, ...listed } = filter;
    const jobs: JobRef[] = [];
    // From the newest, so that the list ends although further jobs come.
    for await (const { id, addedAt, endedAt = addedAt } of this.list({ ...listed, newest: true }))
      if (endedAt < (before?.getTime() ?? Infinity)) jobs.push({ id, addedAt });
    let count = 0;
    while (jobs.length > 0) count += await this.removeIf(jobs.splice(-1_000), filter.state);
    return count;
  }

  /** Removes those of the jobs that still have `state`. Returns how many are gone. @internal */
  async removeIf(jobs: readonly JobRef[], state: JobState): Promise<number> {
    const count = await this.#ask<number>({ op: 'remove-all', ids: jobs.map(({ id }) => id), state });
    if (state === 'waiting' || state === 'delayed') await this.#cancelWorkflows(jobs);
    return count;
  }

  /** Ends the delay or backoff of a job. Limits and a pause still apply. Returns false if the job is not delayed. */
  async runNow(id: JobId): Promise<boolean> {
    const job = await this.#ask<PackedInfo | undefined>({ op: 'get', id: checkedId(id) });
    if (job?.state === 'delayed') await this.#ask({ op: 'run-now', id: job.id, runAt: job.runAt });
    return job?.state === 'delayed';
  }

  /**
   * Creates or replaces a schedule, which the queue stores. It takes 20,000 of them, with arguments of up to 16 KiB.
   * @example
   * await queue.schedule(`digest:${customer}`, { job: 'digest', args: { customer }, cron: '0 8 * * *', zone });
   * @throws QueueError `unknown_job`, `unavailable`; ClusterError `bad_options`, also if the jobs module declares this name
   */
  async schedule(name: string, options: ScheduleOptions): Promise<void> {
    const spec = specOf(name, options);
    // A queue of 0.6 would ignore the option, and refuses this question.
    if (options.onFailed !== undefined) await this.#ask({ op: 'release', parents: [] });
    throwIfAny(await this.#ask({ op: 'schedule', name, spec }));
  }

  /** Removes a schedule that `schedule` has created, if it exists. The jobs that it has added stay. */
  async unschedule(name: string): Promise<void> {
    throwIfAny(await this.#ask({ op: 'schedule', name: checkedName(name), spec: undefined }));
  }

  /**
   * Yields each job when it is added, begins, goes back to wait, or finishes: from this call on, until the cluster handle closes or begins to shut down.
   * It outlasts outages. After one, or when far behind, it yields the present state of the kept jobs that were added or have finished meanwhile.
   * @example
   * for await (const { id, error } of queue.events({ state: 'failed' })) console.error(id, error.message);
   */
  events(options: EventsOptions = {}): AsyncGenerator<JobSummary, void, undefined> {
    checkOptions(options, { ...filterRules, signal: aSignal }, { of: 'events' });
    const { state, job, key, signal } = options;
    const question = { op: 'events', state, job, key: key?.toString(), ms: Infinity } as const;
    const read = async (after?: Cursor): Promise<EventsPage> => {
      using reader = this.#reader(signal);
      const bounds = { signal: reader.signal, until: after && Infinity };
      return (await this.#link.send('ask', { ...question, after }, bounds)) as EventsPage;
    };
    const { leaving } = this.#link.host;
    const isOver = (): boolean => signal?.aborted === true || leaving?.aborted === true;
    const first = read();
    first.catch(() => undefined);
    return (async function* () {
      try {
        for (let page = await first; !isOver(); page = await read(page.next)) yield* page.jobs;
      } catch (error) {
        if (!isOver() && (error as ClusterError).code !== 'closed') throw error;
      }
      if (leaving?.aborted === true) reportInterruption();
    })();
  }

  /**
   * The jobs without their values, oldest first. One that changes meanwhile may come twice, or with `newest` or `state`, not at all.
   * @example
   * for await (const { id, error } of queue.list({ state: 'failed' })) console.log(id, error.message);
   */
  async *list(options: ListOptions = {}): AsyncGenerator<JobSummary, void, undefined> {
    checkOptions(options, listRules, { of: 'list' });
    const { state, job, newest = false } = options;
    const key = options.key?.toString();
    let { limit = Infinity } = options;
    for (let from: { after?: number } = {}; limit > 0;) {
      const { jobs, next } = await this.#ask<ListPage>({ op: 'list', state, job, key, newest, limit, ...from });
      yield* jobs;
      limit = next === undefined ? 0 : limit - jobs.length;
      from = { after: next ?? 0 };
    }
  }

  /** No job starts until `resume`, also after a restart. Running jobs go on, and new ones are accepted. */
  async pause(): Promise<void> {
    const mayBegin = await this.#ask({ op: 'pause', isPaused: true });
    if (mayBegin === true) await pause(claimedMs, { clock: this.#link.host.clock, holdsProcess: true });
  }

  /** Ends a pause, and the holds of `later`. */
  async resume(): Promise<void> {
    await this.#ask({ op: 'pause', isPaused: false });
  }

  /** How many jobs are in each state, which nodes process them, and when the schedules are due. */
  async stats(): Promise<QueueStats> {
    return this.#ask({ op: 'stats' });
  }

  /** For the dashboard, whose questions users have no method for. @internal */
  ask<Answer>(question: Question): Promise<Answer> {
    return this.#ask(question);
  }

  async #ask<Answer>(question: Question): Promise<Answer> {
    return (await this.#link.send('ask', question, 'id' in question ? { id: question.id } : {})) as Answer;
  }

  async #finished(id: string, options: WaitOptions): Promise<PackedInfo> {
    const next = this.#watcher(id, options);
    const { signal, timeout = Infinity } = options;
    let packed =
      this.#polls >= maxPolls && timeout > shortWaitMs ? await this.#waits.finished(id, timeout, signal) : undefined;
    this.#polls += 1;
    try {
      // A wait that can be given up must take its message with it.
      if (signal === undefined && timeout === Infinity) packed ??= await this.#sharedPolls.finished(id);
      while (packed?.endedAt === undefined) packed = await next();
      return packed;
    } finally {
      this.#polls -= 1;
    }
  }

  /** Returns a function that waits for a change of the job, or for some seconds. */
  #watcher(id: string, options: WaitOptions): (after?: string) => Promise<PackedInfo> {
    const { signal, timeout = Infinity } = options;
    const { host, timeout: patience } = this.#link;
    const end = host.clock.now() + timeout;
    let isFirst = true;
    return async (after) => {
      const now = host.clock.now();
      // It asks once in any case, so that a short timeout still finds a job that has finished.
      if (!isFirst && now >= end) throw new QueueError('timeout', `${timeout} ms`, { id });
      isFirst = false;
      const wait = Math.min(end - now, patience / 2);
      const bounds: Bounds = { signal, id, until: Math.min(now + patience, Math.max(end, now) + 1_000) };
      const packed = await this.#link.send('watch', { id, after, ms: wait }, bounds);
      if (packed === undefined) throw notFound(id);
      return packed;
    };
  }

  async #unpacked(info: PackedInfo, known?: Pick<JobInfo, 'args'>): Promise<JobInfo> {
    const { version: _, ...packed } = info;
    const { id } = packed;
    // If a job has failed because its arguments were lost, its error says so, and its attempts must still be shown.
    const unlessLost = (error: unknown): undefined => {
      if (!(error instanceof QueueError && error.code === 'lost' && packed.error?.code === 'lost')) throw error;
    };
    const args = known ? known.args : await this.#value(id, 'args', packed.args).catch(unlessLost);
    const progress = packed.progress && this.#link.host.unpack(packed.progress);
    return {
      ...packed,
      args,
      progress,
      logs: packed.logs ?? [],
      result: await this.#value(id, 'result', packed.result),
    };
  }

  async #value(id: string, of: 'args' | 'result', packed: Uint8Array | true | undefined): Promise<unknown> {
    if (packed === undefined) return undefined;
    return this.#link.host.unpack(
      packed === true ? await this.#link.send('value', { id, of, takesBlobs: true }, { id }) : packed,
    );
  }
}

function checkedId(id: JobId): string {
  if (typeof id === 'string' || aKey.holds(id)) return String(id);
  throw new ClusterError('bad_options', `The id of a job is a string or a number; got ${shown(id)}.`);
}

function throwIfAny(problem: string | undefined): void {
  if (problem !== undefined) throw new ClusterError('bad_options', problem);
}

function unlessRemoved(error: unknown): undefined {
  if (error instanceof QueueError && error.code === 'not_found') return undefined;
  throw error;
}
