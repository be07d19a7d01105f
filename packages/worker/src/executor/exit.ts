/* oxlint-disable no-restricted-globals -- a part of the shell of an executor */
import type { EventEmitter } from 'node:events';
import { flushSpans, hasTracer, holdProcess, within } from '@muster/base';
import type { Clock } from '@muster/rexi';
import { exitHookEvent } from '../job/exit-hook.ts';
import { asNoJob, outside } from './job-contexts.ts';
import { described } from './tasks/failure.ts';
import type { RunningTask } from './tasks/running-task.ts';

export interface ExitOptions {
  readonly clock: Clock;
  /** Ends this process and its descendants. */
  readonly kill: () => void;
  readonly warn: (text: string) => void;
  /** The executor's own listener of `exit`. */
  readonly exiting: () => void;
}

const events: EventEmitter = process;

/** The share of the exit time for asynchronous work. The rest is for the listeners of `exit`. */
const asyncShare = 0.8;

/** Hooks wait for this share of their time if a job can see its abort: its `finally` may need what hooks close. */
const cleanUpShare = 2 / 3;

/**
 * Work counts as done after `quiet` polls in a row, `ms` apart, find nothing. Node does not list work in its thread
 * pool.
 */
const polls = { quiet: 3, ms: 4 };

/**
 * Shuts an executor down in order: exports spans, runs exit hooks and the listeners of `beforeExit` and `exit`, then
 * kills its processes. Node never emits `beforeExit` here by itself, since the executor's sockets keep the event loop
 * alive.
 */
export class Exit {
  readonly #options: ExitOptions;
  #hasBegun = false;
  #hasExported = false;
  /** Hooks run only once. */
  #hooks: Promise<unknown> | undefined;

  constructor(options: ExitOptions) {
    this.#options = options;
  }

  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /**
   * Calls `tell` once, as soon as there is a tracer, an exit hook or an exit listener. Until then, a kill is as good as
   * an exit, and quicker.
   */
  whenAwaited(tell: () => void): void {
    const own = this.#options.exiting;
    const names = [exitHookEvent, 'beforeExit', 'exit'];
    const isHeard = names.some((name) => events.listeners(name).some((listener) => listener !== own));
    if (isHeard || hasTracer()) return tell();
    const added = (name: string): void => void (names.includes(name) && (events.off('newListener', added), tell()));
    events.on('newListener', added);
  }

  /** Exports the spans that a kill would lose. That harms no job. */
  flushSpans(): void {
    void asNoJob(() => this.#call([flushSpans]));
  }

  /**
   * Runs the exit hooks while aborted tasks still run, unless they end first. They will be killed after `ms`. `spoil`
   * marks the process as unfit for other jobs.
   */
  flushBeside(tasks: readonly RunningTask[], ms: number, spoil: () => void): void {
    const mayCleanUp = tasks.some(({ job, context }) => job.stream || context.hasSignal());
    const begin = (): void => {
      if (events.listenerCount(exitHookEvent) === 0 || tasks.every(({ isOver }) => isOver)) return;
      spoil();
      void asNoJob(() => this.#runHooks());
    };
    outside(() => this.#options.clock.after(mayCleanUp ? cleanUpShare * ms : 0, begin));
  }

  /**
   * Runs hooks and listeners, and ends the process. It is killed from outside after `ms`. `isReady`: whether its jobs
   * have ended.
   */
  async run(ms: number, isReady: () => boolean = () => true): Promise<void> {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    const { clock, kill, warn } = this.#options;
    // Also if a hook calls `process.exit`: the agent may not be there to end what is left.
    events.on('exit', kill);
    outside(holdProcess); // Its socket may be closed.
    const until = clock.now() + ms;
    while (!isReady()) await this.#pause();
    const left = asyncShare * (until - clock.now());
    const isDone = await within(
      asNoJob(() => this.#finish()),
      { ms: Math.max(0, left), clock },
    );
    const what = this.#hasExported ? 'Exit hooks and listeners of beforeExit were' : 'The export of spans was';
    if (isDone !== true) warn(`${what} cut off after ${Math.round(left)} ms.`);
    try {
      events.off('exit', kill).on('exit', kill); // Behind those that were added meanwhile.
      process.exit(0);
    } finally {
      kill();
    }
  }

  /**
   * Waits for the promises of hooks and listeners, and for work that listeners have begun without returning a promise.
   */
  async #finish(): Promise<true> {
    const before = process.getActiveResourcesInfo();
    const listeners = events.rawListeners('beforeExit');
    events.removeAllListeners('beforeExit');
    const exportSpans = (): Promise<void> => flushSpans().finally(() => (this.#hasExported = true));
    await Promise.all([this.#call([exportSpans]), this.#runHooks(), this.#call(listeners)]);
    for (let quiet = 0; listeners.length > 0 && quiet < polls.quiet; quiet = hasMoreThan(before) ? 0 : quiet + 1)
      await this.#pause();
    return true;
  }

  #runHooks(): Promise<unknown> {
    return (this.#hooks ??= this.#call(events.rawListeners(exitHookEvent)));
  }

  #call(listeners: ReturnType<EventEmitter['rawListeners']>): Promise<unknown> {
    const calls = listeners.map(async (listener) => {
      try {
        await Reflect.apply(listener, process, [0]);
      } catch (error) {
        this.failed(error);
      }
    });
    return Promise.all(calls);
  }

  failed(error: unknown): void {
    this.#options.warn(`An executor got an error while it exited: ${described(error).stack}`);
  }

  /** The check that follows is outside the timer, which would count as work. */
  #pause(): Promise<void> {
    const { clock } = this.#options;
    return new Promise((go) => void outside(() => clock.after(polls.ms, () => clock.soon(go))));
  }
}

/** Whether more resources of any kind keep the process alive than before. */
function hasMoreThan(before: readonly string[]): boolean {
  const [now, earlier] = [process.getActiveResourcesInfo(), before];
  const count = (all: readonly string[], kind: string): number => all.filter((each) => each === kind).length;
  return [...new Set(now)].some((kind) => count(now, kind) > count(earlier, kind));
}
