/** Runs jobs of checkpoints, and collects their lines, however they end. */
import { ClusterError, wallClock } from '@muster/base';
import type { CallOptions, NoticeSource, RequestPlan } from '@muster/coordinator';
import type { FailureText, LinesOrder, Notice, Outcome, RunOrder } from './attempt.ts';
import type { JobLine, LogLine } from './lines.ts';
import type { WithActors } from './owner-client.ts';

/** The part of a cluster handle that the engine uses. */
export interface EngineCluster extends WithActors {
  call(job: string, args?: unknown, options?: CallOptions): Promise<unknown>;
}

export interface JobCall {
  readonly job: string;
  readonly order: RunOrder;
  readonly signal: AbortSignal;
  readonly onNotice: (notice: Notice, node: string) => void;
}

/** The end of a job. `isLost`: its node or process was lost. */
export type Ended =
  | { readonly is: 'done'; readonly outcome: Outcome; readonly node: string }
  | {
      readonly is: 'failed';
      readonly isLost: boolean;
      /** Its node does not answer, so it may still run until its lease has expired. */
      readonly mayRun?: boolean;
      /** Its error says that a further attempt is pointless. */
      readonly isFinal?: boolean;
      readonly message: string;
      readonly node: string;
    };

/** The engine itself decides on further attempts, since it may have to clean up before. */
const retry = { down: 0, executor_lost: 0, lease_lost: 0 };

/** Advice for errors that are not the job's own, by code. */
const advice: Readonly<Record<string, string>> = {
  killed: 'Somebody has killed the job. Execute the run again, and it continues here.',
  limit: 'Raise the limit, or let the checkpoint use less.',
  unknown_job: 'Export the job from the jobs module, and reload the nodes.',
  executor_lost: 'If it happens again, find out why the process of the job ends: `muster errors` lists it.',
  down: 'The node is lost. The checkpoint runs elsewhere if it may.',
};

export class JobCalls {
  readonly #cluster: EngineCluster;
  readonly #log: (lines: readonly LogLine[]) => void;

  constructor(cluster: EngineCluster, log: (lines: readonly LogLine[]) => void) {
    this.#cluster = cluster;
    this.#log = log;
  }

  async run({ job, order, signal, onNotice }: JobCall): Promise<Ended> {
    const lines = new LineReader(this.#cluster, job, order.attempt, this.#log);
    const onProgress = (value: unknown, _part: unknown, from: NoticeSource): void => {
      const notice = value as Notice;
      lines.node = from.node;
      if (notice.lines !== undefined) void lines.upTo(notice.lines);
      onNotice(notice, from.node);
    };
    const explain = (plan: RequestPlan): void => {
      lines.node = plan.parts.flatMap(({ copies }) => copies).at(-1)?.node ?? lines.node;
    };
    try {
      const outcome = (await this.#cluster.call(job, order, {
        signal,
        onProgress,
        explain,
        retry,
        timeout: Infinity,
      })) as Outcome;
      await lines.last(outcome.lines);
      if (outcome.error === undefined) return { is: 'done', outcome, node: lines.node };
      this.#complain(lines, outcome.error);
      return { is: 'failed', isLost: false, message: outcome.error.message, node: lines.node };
    } catch (error) {
      const known = error instanceof ClusterError ? error : undefined;
      // A lost node rarely comes back at once, and the checkpoint is to go on elsewhere.
      await lines.rest(known?.code === 'down' ? 1_000 : undefined);
      if (signal.aborted) return { is: 'failed', isLost: false, message: 'it was cancelled', node: lines.node };
      const message = known?.text ?? String(error);
      const todo = advice[known?.code ?? ''];
      this.#complain(lines, { message, code: known?.code, stack: '', todo });
      const mayRun = known?.code === 'down';
      return { is: 'failed', isLost: known?.retryable ?? false, mayRun, message, node: lines.node };
    }
  }

  #complain(from: LineReader, { message, code, stack, todo }: FailureText): void {
    const fields = { ...(code !== undefined && { code }), ...(stack !== '' && { stack }) };
    this.#log([
      from.placed({
        number: from.count + 1,
        time: wallClock(),
        level: 'error',
        message,
        fields,
        todo: todo ?? 'Remove the cause, and execute the run again: it continues here.',
      }),
    ]);
  }
}

/** The lines of one attempt, each of them once and in order. */
class LineReader {
  readonly #cluster: EngineCluster;
  readonly #job: string;
  readonly #attempt: RunOrder['attempt'];
  readonly #log: (lines: readonly LogLine[]) => void;
  node: string = '';
  count: number = 0;
  #reading: Promise<void> = Promise.resolve();

  constructor(
    cluster: EngineCluster,
    job: string,
    attempt: RunOrder['attempt'],
    log: (lines: readonly LogLine[]) => void,
  ) {
    this.#cluster = cluster;
    this.#job = job;
    this.#attempt = attempt;
    this.#log = log;
  }

  /** The job runs, and has written so many lines. */
  upTo(count: number): Promise<void> {
    return (this.#reading = this.#reading.then(async () => {
      while (this.count < count && (await this.#read(false)) > 0);
    }));
  }

  /** The job has returned with its last lines. */
  async last(lines: readonly JobLine[]): Promise<void> {
    await this.#reading;
    if ((lines[0]?.number ?? 0) > this.count + 1) await this.rest();
    this.#take(lines);
  }

  /** The job has ended in whatever way: all that its node still has. */
  async rest(patience?: number): Promise<void> {
    await this.#reading;
    if (this.node !== '') while ((await this.#read(true, patience)) > 0);
  }

  async #read(isLast: boolean, timeout: number = 10_000): Promise<number> {
    const order: LinesOrder = { do: 'lines', attempt: this.#attempt, after: this.count, isLast };
    try {
      const lines = await this.#cluster.call(this.#job, order, { node: this.node, timeout });
      this.#take(lines as readonly JobLine[]);
      return (lines as readonly JobLine[]).length;
    } catch {
      if (isLast) {
        const message = `The last lines of this attempt may be missing, since the node ${this.node} does not answer`;
        this.#log([this.placed({ number: this.count + 1, time: wallClock(), level: 'warn', message })]);
      }
      return 0;
    }
  }

  #take(lines: readonly JobLine[]): void {
    const news = lines.filter(({ number }) => number > this.count);
    this.count = news.at(-1)?.number ?? this.count;
    if (news.length > 0) this.#log(news.map((line) => this.placed(line)));
  }

  placed(line: JobLine & { readonly todo?: string | undefined }): LogLine {
    const { checkpoint, attempt } = this.#attempt;
    return { ...line, checkpoint, attempt, node: this.node };
  }
}
