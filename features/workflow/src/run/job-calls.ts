/**
 * Calls the jobs of a workflow's steps on the cluster, and collects their log lines, however the jobs end.
 *
 * `JobCalls.run` makes one attempt, passes its progress on, classifies a failure, and waits until the job's processes
 * have ended. `LineReader` takes the lines from the job's notices, and fetches missing ones from its node.
 */
import { ClusterError, isDoneWithin, onAbort, pause, systemClock, wallClock, within, type Timer } from '@muster/base';
import type { CallOptions, NoticeSource, RequestPlan } from '@muster/coordinator';
import { defaults, surelyDeadAfter } from '@muster/rexi';
import type { LinesRequest, Notice, Outcome, RunRequest } from './attempt.ts';
import type { FailureText } from './failure.ts';
import { textOf } from './failure.ts';
import type { JobLine, LogLine } from './lines.ts';
import { repeated } from './lines.ts';
import { formsOf, masked } from './mask.ts';
import type { WithActors } from './owner-client.ts';
import { OwnerClient } from './owner-client.ts';
import type { Attempt, Cursor, SpooledLine } from './spool.ts';

/** The part of a cluster handle that the engine uses. */
export interface EngineCluster extends WithActors {
  call(job: string, args?: unknown, options?: CallOptions): Promise<unknown>;
  whenSurelyDead?(ref: string | undefined): Promise<void>;
}

export interface JobCall {
  readonly job: string;
  readonly request: RunRequest;
  readonly signal: AbortSignal;
  readonly onNotice: (notice: Notice, node: string) => void;
  readonly repeatsConflict?: () => boolean;
}

/** The end of a job. `isLost`: its node or process was lost, or what it has read. */
export type Ended =
  | { readonly is: 'done'; readonly outcome: Outcome; readonly node: string }
  | {
      readonly is: 'failed';
      readonly isLost: boolean;
      /** Its node does not answer, so it may still run until its lease has expired. */
      readonly mayRun?: boolean;
      readonly isConflict?: boolean;
      /** Its error says that a further attempt is pointless. */
      readonly isFinal?: boolean;
      /** The error that its function has thrown. */
      readonly error?: FailureText;
      readonly message: string;
      readonly node: string;
    };

/** The engine itself decides on further attempts, since it may have to clean up before. */
const retry = { down: 0, executor_lost: 0, lease_lost: 0, maintenance: 0, protocol_error: 0 };

/** How often a job is sent again, because nodes have begun to drain before it started. */
const maxRefusals = 8;

/** Advice for errors that are not the job's own, by code. */
const advice: Readonly<Record<string, string>> = {
  killed: 'Somebody has killed the job. Execute the run again, and it continues here.',
  limit: 'Raise the limit, or let the checkpoint use less.',
  unknown_job: 'Export the job from the jobs module, and reload the nodes.',
  executor_lost: 'If it happens again, find out why the process of the job ends: `muster errors` lists it.',
  down: 'The node is lost. The checkpoint runs elsewhere if it may.',
  maintenance: 'The checkpoint runs elsewhere if it may. Pause the run before you stop nodes, or raise their `drain`.',
};

/** Why a node that answers does not hand out lines, by code. */
const refusals: Readonly<Record<string, string>> = { maintenance: 'is draining', unavailable: 'refuses jobs' };

/** How a node describes the end of a process that its own code has brought about. */
const ownEnd = /^it (?:exited with code|was ended by SIG(?:ABRT|SEGV|BUS|FPE|ILL|TRAP))/;

/** Milliseconds that the engine waits for the end of a process. */
const dyingMs = surelyDeadAfter(defaults) + 2_000;

/** An option of `ctx.cluster`, which has no `whenSurelyDead`: it is told whether the job of a cancelled call has ended. */
const onCancel = Symbol.for('muster.onCancel');

export class JobCalls {
  readonly #cluster: EngineCluster;
  readonly #log: (lines: readonly LogLine[]) => void;

  constructor(cluster: EngineCluster, log: (lines: readonly LogLine[]) => void) {
    this.#cluster = cluster;
    this.#log = log;
  }

  /** Settles when the job has returned, or when its processes have ended, unless it says `mayRun`. */
  async run({ job, request, signal, onNotice, repeatsConflict }: JobCall): Promise<Ended> {
    const lines = new LineReader(this.#cluster, job, request.attempt, this.#log);
    let told: Notice | undefined;
    /** The error of an attempt that has failed, and waits to be killed. */
    let own: FailureText | undefined;
    const stop = request.awaitsKill === true ? new AbortController() : undefined;
    const forget = stop && onAbort(signal, () => stop.abort(signal.reason));
    const onProgress = (value: unknown, _part: unknown, from: NoticeSource): void => {
      const notice = value as Notice;
      lines.node = from.node;
      lines.hear(notice);
      if (notice.error !== undefined && stop?.signal.aborted === false) {
        own = notice.error;
        stop.abort();
      }
      const progress = progressOf(notice);
      if (told === undefined || told.percent !== progress.percent || told.text !== progress.text)
        onNotice((told = progress), from.node);
    };
    let plan: RequestPlan | undefined;
    const explain = (ended: RequestPlan): void => {
      plan = ended;
      lines.node = plan.parts.flatMap(({ copies }) => copies).at(-1)?.node ?? lines.node;
    };
    const forms = formsOf(request.secrets);
    let isDead: Promise<boolean> | undefined;
    const ofJob = { [onCancel]: (confirmation: Promise<boolean>) => (isDead = confirmation) };
    try {
      const options = { signal: stop?.signal ?? signal, onProgress, explain, retry, timeout: Infinity, ...ofJob };
      const outcome = await this.#call(job, { ...request, takesLeft: !request.isDryRun }, options);
      await lines.last(outcome.lines);
      const { error } = outcome;
      if (error === undefined) return { is: 'done', outcome, node: lines.node };
      return this.#failed(lines, error, false, repeatsConflict?.());
    } catch (error) {
      lines.stop();
      const known = error instanceof ClusterError ? error : undefined;
      // A lost node rarely comes back at once, and the checkpoint is to go on elsewhere.
      const isDown = known?.code === 'down';
      const mayRun = isDown || (known !== undefined && !(await this.#hasEnded(plan, known, isDead)));
      await lines.rest(mayRun ? 1_000 : undefined);
      const { node } = lines;
      if (own !== undefined) return this.#failed(lines, own, mayRun, repeatsConflict?.());
      if (signal.aborted) return { is: 'failed', isLost: false, mayRun, message: 'it was cancelled', node };
      const end = known?.code === 'executor_lost' && ownEnd.test(known.detail ?? '') ? known.detail : undefined;
      const text = end === undefined ? known?.text : `The checkpoint has ended its process: ${end}.`;
      const failure = textOf(error, forms);
      const message = text === undefined ? failure.message : masked(text, forms);
      const todo = end === undefined ? advice[known?.code ?? ''] : undefined;
      this.#logFailure(lines, { ...failure, message, stack: '', todo });
      return { is: 'failed', isLost: end === undefined && (known?.retryable ?? false), mayRun, message, node };
    } finally {
      forget?.();
    }
  }

  /**
   * Calls the job, and again if a draining node refuses it, since nothing has run then. A job that the drain has killed
   * has the detail `drain`.
   */
  async #call(job: string, request: RunRequest, options: CallOptions): Promise<Outcome> {
    for (let refused = 0; ; refused += 1) {
      try {
        return (await this.#cluster.call(job, request, options)) as Outcome;
      } catch (error) {
        const isRefused = error instanceof ClusterError && error.code === 'maintenance' && error.detail !== 'drain';
        if (!isRefused || refused === maxRefusals) throw error;
      }
    }
  }

  /** The function of the checkpoint has thrown. */
  #failed(lines: LineReader, error: FailureText, mayRun: boolean, repeatsConflict: boolean = false): Ended {
    const { isConflict = false, isFinal = false, message } = error;
    this.#logFailure(lines, error, isConflict && repeatsConflict && !isFinal);
    return { is: 'failed', isLost: isConflict, isConflict, isFinal, error, mayRun, message, node: lines.node };
  }

  /** Waits for the processes of a job that has not returned. False: nobody knows whether they have ended. */
  async #hasEnded(plan: RequestPlan | undefined, { code }: ClusterError, isDead?: Promise<boolean>): Promise<boolean> {
    if (code === 'cancelled' && isDead !== undefined)
      return (await within(isDead, { ms: defaults.killGrace + dyingMs, clock: systemClock })) === true;
    const cluster = this.#cluster;
    const refs = plan?.parts.flatMap(({ copies }) => copies).flatMap(({ ref }) => ref ?? []);
    if (refs?.length === 0) return true;
    if (refs === undefined || cluster.whenSurelyDead === undefined) return code !== 'cancelled';
    // The question kills at once, and the job is to have its time to tidy up.
    if (code === 'cancelled') await pause(defaults.killGrace, { clock: systemClock });
    const dead = Promise.all(refs.map(async (ref) => cluster.whenSurelyDead?.(ref)));
    return isDoneWithin(dead, { ms: dyingMs, clock: systemClock }).catch(() => false);
  }

  #logFailure(from: LineReader, error: FailureText, isRepeated: boolean = false): void {
    const { message, code, stack, todo, details, cause, output, later } = error;
    const advice =
      later === undefined
        ? 'Remove the cause, and execute the run again: it continues here.'
        : 'If a queued job executes the run, its next attempt continues here. Otherwise, execute the run again.';
    const fields = Object.entries({ code, details, cause, output, stack }).filter(([, text = '']) => text !== '');
    this.#log([
      from.placed({
        number: from.count + 1,
        time: wallClock(),
        level: 'error',
        message,
        fields: Object.fromEntries(fields),
        todo: todo ?? advice,
        ...(isRepeated && repeated),
      }),
    ]);
  }
}

/** A node of an earlier build passes on whatever the checkpoint has said. */
function progressOf({ percent, text }: Notice): Notice {
  return {
    ...(typeof percent === 'number' && !Number.isNaN(percent) && { percent: Math.min(100, Math.max(0, percent)) }),
    ...(typeof text === 'string' && { text: text.slice(0, 1_000) }),
  };
}

/** The lines of one attempt, each of them once and in order. Notices bring most of them; a job fetches the others. */
class LineReader {
  readonly #cluster: EngineCluster;
  readonly #job: string;
  readonly #attempt: Attempt;
  readonly #log: (lines: readonly LogLine[]) => void;
  node: string = '';
  #cursor: Cursor = { after: 0 };
  /** The number of lines that the job is known to have written. */
  #written: number = 0;
  /** Ends the fetching beside the job, which may wait for the executor that the job has. Undefined: there is none. */
  #fetching: AbortController | undefined;
  #isStopped: boolean = false;
  #silence: Timer | undefined;
  #passing: Promise<void> = Promise.resolve();
  /** The lines that the log has of earlier executions, by checkpoint. */
  readonly #logged: Map<string, ReadonlySet<string>> = new Map();

  constructor(cluster: EngineCluster, job: string, attempt: Attempt, log: (lines: readonly LogLine[]) => void) {
    this.#cluster = cluster;
    this.#job = job;
    this.#attempt = attempt;
    this.#log = log;
  }

  get count(): number {
    return this.#cursor.after;
  }

  /** Takes a notice of the running job, and fetches the lines that it lacks. */
  hear({ lines = 0, news = [], nextMs }: Notice): void {
    if (this.#isStopped) return;
    this.#written = Math.max(this.#written, lines);
    if ((news[0]?.number ?? 0) <= this.count + 1) this.#take(news);
    if (this.count < this.#written) void this.#fetch();
    if (nextMs !== undefined) this.#expect(2 * nextMs);
  }

  /** The job has ended. */
  stop(): void {
    this.#isStopped = true;
    this.#silence?.cancel();
    this.#fetching?.abort();
  }

  /** The job has returned with its last lines. Unless these are all, its node still has a file. */
  async last(lines: readonly SpooledLine[]): Promise<void> {
    this.stop();
    if ((lines[0]?.number ?? 0) > 1) await this.rest();
    this.#take(lines);
    await this.#passing;
  }

  /** The job has ended in whatever way: all that its node still has. */
  async rest(timeout: number = 60_000): Promise<void> {
    try {
      if (this.node !== '') while (await this.#read(true, { timeout }));
    } catch (error) {
      const why = (error instanceof ClusterError && refusals[error.code]) || 'does not answer';
      const message = `Lines of this attempt may be missing, since the node ${this.node} ${why}`;
      this.#pass([{ number: this.count + 1, time: wallClock(), level: 'warn', message }]);
    }
    await this.#passing;
  }

  /**
   * Fetches lines after `ms` without a notice. A process that blocks in `execSync` sends none, while its file grows.
   */
  #expect(ms: number): void {
    this.#silence?.cancel();
    this.#silence = systemClock.after(ms, () => {
      void this.#fetch();
      this.#expect(ms);
    });
  }

  async #fetch(): Promise<void> {
    if (this.#fetching !== undefined) return;
    const { signal } = (this.#fetching = new AbortController());
    try {
      while ((await this.#read(false, { signal, timeout: Infinity })) && this.count < this.#written);
    } catch {
      // The lines stay on the node.
    }
    this.#fetching = undefined;
  }

  /** Resolves with whether there were lines. */
  async #read(isLast: boolean, options: Pick<CallOptions, 'signal' | 'timeout'>): Promise<boolean> {
    const request: LinesRequest = { do: 'lines', attempt: this.#attempt, ...this.#cursor, isLast, asksAgain: true };
    const lines = (await this.#cluster.call(this.#job, request, { ...options, node: this.node })) as SpooledLine[];
    if (options.signal?.aborted !== true) this.#take(lines);
    return lines.length > 0;
  }

  #take(lines: readonly SpooledLine[]): void {
    const news = lines.filter(({ number }) => number > this.count);
    const last = news.at(-1);
    if (last === undefined) return;
    this.#cursor = { after: last.number, offset: last.offset };
    this.#pass(news);
  }

  #pass(lines: readonly SpooledLine[]): void {
    const pass = async (): Promise<void> => {
      const placed: LogLine[] = [];
      for (const { offset: _, of, ...line } of lines) {
        const one = { ...this.placed(line), ...of };
        if (of === undefined || !(await this.#loggedOf(of.checkpoint)).has(keyOf(one))) placed.push(one);
      }
      this.#log(placed);
    };
    // A listener that throws must not end the lines.
    this.#passing = this.#passing.then(pass).catch(() => undefined);
  }

  async #loggedOf(checkpoint: string): Promise<ReadonlySet<string>> {
    let keys = this.#logged.get(checkpoint);
    if (keys === undefined) {
      const run = new OwnerClient(this.#cluster, this.#attempt.run);
      keys = new Set((await run.log({ checkpoint }).catch(() => [])).map(keyOf));
      this.#logged.set(checkpoint, keys);
    }
    return keys;
  }

  placed(line: JobLine & { readonly todo?: string | undefined }): LogLine {
    const { checkpoint, attempt } = this.#attempt;
    return { ...line, checkpoint, attempt, node: this.node };
  }
}

function keyOf({ attempt, number, time }: LogLine): string {
  return `${attempt} ${number} ${time}`;
}
