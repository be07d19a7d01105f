import type { Clock } from '@muster/rexi';
import type { ReuseReport, FromExecutor, RunMessage, ToExecutor } from '../wire/messages.ts';
import type { TickScheduler } from './tick-scheduler.ts';

export interface BacklogOptions {
  readonly clock: Clock;
  readonly tick: TickScheduler;
  /** Passes a message on to the runtime. */
  readonly handle: (
    message: Exclude<ToExecutor, { readonly type: 'init' | 'exit' | 'flush' | 'hold' | 'drop' }>,
  ) => void;
  readonly send: (message: FromExecutor) => void;
  /** Whether the kernel has not taken all output yet. Then `again` is called when it has. */
  readonly isWriting: (again: () => void) => boolean;
  /** The processor time of this process in ms. Absent: the agent measures it. */
  readonly cpuMs?: (() => number) | undefined;
}

interface Waiting {
  readonly run: RunMessage;
  readonly since: number;
}

/**
 * Queues the tasks that the agent has prefetched to this executor, and begins one after the other. It stands between the socket and the runtime.
 *
 * A task begins after three steps, in this order: the task before it is found clean, the kernel has that verdict, and a poll of the socket
 * finds no `hold`. `PrefetchedTasks` in the agent relies on that order to take tasks back while a job blocks this process.
 *
 * Without prefetching, short jobs take about 1.5 times the processor time
 * (`npm run bench -- executors --only exclusive/dispatch`).
 */
export class Backlog {
  readonly #options: BacklogOptions;
  readonly #tasks: Waiting[] = [];
  /** The progress of the latest task: running, found clean, or that verdict written to the kernel. */
  #state: 'busy' | 'clean' | 'written' = 'busy';
  #isHeld = false;
  #isSpoiled = false;
  /** Counts the calls of `#schedule`. Only the latest one is sure to be followed by a poll of the socket. */
  #schedules = 0;
  #beganAt = 0;
  #beganInTick = 0;
  #cpuMsBefore = 0;

  constructor(options: BacklogOptions) {
    this.#options = options;
  }

  /** A message from the agent. */
  handle(message: Exclude<ToExecutor, { readonly type: 'init' | 'exit' | 'flush' }>): void {
    if (message.type === 'run') return message.ahead === true ? this.#add(message) : this.#begin(message);
    if (message.type === 'hold') return void (this.#isHeld = true);
    if (message.type === 'drop') return this.#drop(message.count);
    if (message.type === 'abort' && message.task === this.#tasks[0]?.run.task) return this.#skip(message.task);
    this.#options.handle(message);
  }

  /** A message from the runtime. */
  send(message: FromExecutor): void {
    const { clock, tick, send, cpuMs } = this.#options;
    if (message.type !== 'fit') return send(message);
    const { verdict, why } = message;
    const took = this.#state === 'busy' && verdict !== 'spoiled' ? clock.now() - this.#beganAt : undefined;
    const computed = cpuMs && cpuMs() - this.#cpuMsBefore;
    this.#report({ type: 'fit', verdict, why, took, waited: tick.count !== this.#beganInTick, computed });
  }

  #add(task: RunMessage): void {
    if (this.#tasks.push({ run: task, since: this.#options.clock.now() }) === 1) this.#schedule();
  }

  #drop(count: number): void {
    this.#tasks.splice(-count, count);
    this.#isHeld = false;
    this.#schedule();
  }

  /** The agent aborts only a task whose turn has come. */
  #skip(task: number): void {
    this.#tasks.shift();
    this.#state = 'busy';
    this.#options.send({ type: 'stopped', task });
    this.#report({ type: 'fit', verdict: 'clean', why: '' });
  }

  #report(fit: ReuseReport): void {
    this.#options.send(fit);
    this.#isSpoiled ||= fit.verdict === 'spoiled';
    if (fit.verdict !== 'clean' || this.#isSpoiled) return;
    this.#state = 'clean';
    this.#awaitOutput();
  }

  readonly #awaitOutput = (): void => this.#options.tick.afterOutput(this.#afterOutput);

  readonly #afterOutput = (): void => {
    if (this.#state !== 'clean' || this.#options.isWriting(this.#awaitOutput)) return;
    this.#state = 'written';
    this.#schedule();
  };

  #schedule(): void {
    const serial = (this.#schedules += 1);
    if (this.#state !== 'written' || this.#tasks.length === 0) return;
    this.#options.clock.soon(() => {
      if (serial === this.#schedules && this.#state === 'written' && !this.#isHeld)
        this.#begin(afterWait(this.#tasks.shift() as Waiting, this.#options.clock.now()));
    });
  }

  #begin(task: RunMessage): void {
    const { clock, tick, handle, cpuMs } = this.#options;
    if (task.alone) {
      this.#state = 'busy';
      this.#beganAt = clock.now();
      this.#beganInTick = tick.count;
      this.#cpuMsBefore = cpuMs?.() ?? 0;
    }
    handle(task);
  }
}

/** The task with the time that it has left. The timeout of a queued job counts from its run. */
function afterWait({ run, since }: Waiting, now: number): RunMessage {
  if (run.timeLeft < 0 || run.timedFromRun === true || now - since < 1) return run;
  return { ...run, timeLeft: Math.max(1, run.timeLeft - Math.floor(now - since)) };
}
