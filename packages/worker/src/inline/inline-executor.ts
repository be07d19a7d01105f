import { SerialMap } from '@muster/base';
import type { Clock, HoldFacts } from '@muster/rexi';
import { largeMemory } from '@muster/rexi';
import { outside } from '../executor/job-contexts.ts';
import type { Executor, ExecutorEvents, Task, Totals } from '../contract/executor.ts';
import { jobOver } from '../wire/refusal.ts';
import { isEnd, runOf, dispatch } from '../contract/dispatch.ts';
import { TickScheduler } from '../executor/tick-scheduler.ts';
import type { FromExecutor } from '../wire/messages.ts';
import type { LoadedJob } from '../job/load.ts';
import { InlineRuntime } from './inline-runtime.ts';
import type { LoopBlock } from './loop-watch.ts';
import { LoopWatch } from './loop-watch.ts';
import { ExclusiveRefs } from '../contract/exclusive-refs.ts';

export interface InlineOptions {
  readonly node: string;
  readonly dataDir: string;
  /** Receives warnings about jobs. Default: nobody does. */
  readonly warn?: (line: string) => void;
  readonly pid: number;
  readonly clock: Clock;
  readonly jobs: ReadonlyMap<string, LoadedJob>;
  /** Jobs have blocked the event loop. */
  readonly held: (hold: LoopBlock) => void;
  /** The job ignored its abort and cannot be killed. It continues, but its output is dropped. */
  readonly ignored: (task: Task) => void;
}

interface Running {
  readonly task: Task;
  readonly events: ExecutorEvents;
}

/**
 * Runs jobs in the agent itself, if they are so small that another process would cost more than the job. They cannot be
 * killed: a job that ignores its abort is reported and abandoned.
 */
export class InlineExecutor implements Executor {
  readonly id: number = 0; // Processes have IDs from 1.
  readonly pid: number;
  readonly isolation = 'inline';
  readonly ending: boolean = false;
  readonly exclusiveRefs: ExclusiveRefs = new ExclusiveRefs();
  jobsRelease: string | undefined;
  readonly #options: InlineOptions;
  readonly #runtime: InlineRuntime;
  readonly #watch: LoopWatch;
  readonly #running: SerialMap<Running> = new SerialMap();
  #outgoing: FromExecutor[] = [];
  /** Streams that wait until they are read again. Undefined: they are being read. */
  #paused: (() => void)[] | undefined;

  constructor(options: InlineOptions) {
    const { clock, node, dataDir, jobs, pid, held } = options;
    this.pid = pid;
    this.#options = options;
    this.#watch = new LoopWatch({ clock, held, running: () => Array.from(this.#running.values(), ({ task }) => task) });
    this.#runtime = new InlineRuntime({
      node,
      dataDir,
      clock,
      jobs,
      tick: new TickScheduler(clock),
      tell: (task, operation, payload) => this.#send({ type: 'request', task, request: 0, operation, payload }),
      send: (message) => this.#send(message),
      congested: (again) => this.#paused !== undefined && this.#paused.push(again) > 0,
      ran: (task, from, to) => this.#watch.ran(task, from, to),
    });
  }

  run(task: Task, events: ExecutorEvents): void {
    this.#running.set(task.id, { task, events });
    this.#watch.began();
    this.#runtime.handle(runOf(task, false));
  }

  start(task: number, { rows, bytes }: Totals): void {
    this.#runtime.handle({ type: 'start', task, rows, bytes });
  }

  credit(task: number, { rows, bytes }: Totals): void {
    this.#runtime.handle({ type: 'credit', task, rows, bytes });
  }

  drained(task: number): void {
    this.#runtime.handle({ type: 'drained', task });
  }

  abort(task: number, reason: string): void {
    this.#runtime.handle({ type: 'abort', task, reason });
  }

  answer(request: number, ok: boolean, payload: Uint8Array): void {
    // The job keeps views of it, and the agent uses such memory again.
    const own = largeMemory.has(payload) ? Buffer.from(payload) : payload;
    this.#runtime.handle({ type: 'answer', request, ok, payload: own });
  }

  noted(task: number, taken: boolean): void {
    this.#runtime.handle({ type: 'noted', task, taken });
  }

  pause(): void {
    this.#paused ??= [];
  }

  resume(): void {
    const waiting = this.#paused ?? [];
    this.#paused = undefined;
    for (const again of waiting) again();
  }

  /** Abandons the task, or all of them by default. It may continue, but its output is dropped. */
  async kill(why: string, task?: number): Promise<void> {
    const meant = task === undefined ? [...this.#running.keys()] : [task];
    for (const id of meant) {
      const running = this.#forget(id);
      if (running === undefined) continue;
      this.#options.ignored(running.task);
      running.events.exited(`it goes on in the agent: ${why}`, 'killed');
    }
  }

  get holds(): HoldFacts {
    return this.#watch.facts;
  }

  /** The usage of the agent does not count. */
  usage(): undefined {}

  /** Handles an uncaught error of this process. Returns whether it belonged to a job, which then fails. */
  blame(error: unknown): boolean {
    return this.#runtime.blame(error);
  }

  close(): void {
    this.#watch.stop();
  }

  /**
   * Delivers messages in their own microtask, so that the caller of `run` or `abort` gets nothing before that returns.
   */
  #send(message: FromExecutor): void {
    const kept = message.type === 'rows' ? { ...message, batch: Buffer.from(message.batch) } : message;
    if (this.#outgoing.push(kept) === 1) outside(() => queueMicrotask(this.#deliver));
  }

  readonly #deliver = (): void => {
    const outgoing = this.#outgoing;
    this.#outgoing = [];
    const now = this.#options.clock.now();
    for (const message of outgoing) this.#handle(message, now);
  };

  #handle(message: FromExecutor, now: number): void {
    if (message.type === 'warning') return this.#options.warn?.(message.text);
    if (!('task' in message)) return;
    if (message.type === 'request' && this.exclusiveRefs.handle(message))
      return this.answer(message.request, true, Buffer.of());
    const running = isEnd(message) ? this.#forget(message.task, now) : this.#running.get(message.task);
    if (running === undefined) {
      if (message.type === 'request') this.answer(message.request, false, jobOver);
      return;
    }
    try {
      dispatch(running.events, message);
    } catch (error) {
      // A process would be ended for such a message. Here, only the job is.
      this.#forget(message.task);
      running.events.exited(`what it has said cannot be passed on: ${String(error).slice(0, 256)}`, 'killed');
    }
  }

  #forget(task: number, now?: number): Running | undefined {
    const running = this.#running.get(task);
    if (running === undefined) return undefined;
    this.#running.delete(task);
    this.#watch.ended(running.task, now);
    return running;
  }
}
