// The `Supervisor` that users get: it calls the children's `start` and `stop`, feeds the results to `SupervisorCore`,
// and performs the effects that come back.

import { CallerContext } from '@muster/base';
import type { Clock, Entropy, Timer } from '@muster/rexi';
import { ClusterError, holdProcess, systemClock, systemEntropy } from '@muster/rexi';
import { checkRules, checkSpec } from './check-rules.ts';
import type { OwnRunning } from './child.ts';
import { forceEnd } from './child.ts';
import type { SupervisorInput, SupervisorEffect } from './supervisor-input.ts';
import type { ChildCount, ChildInfo, ChildSpec, SupervisorEnd, SupervisorEvent, SupervisorRules } from './spec.ts';
import { SupervisorCore } from './supervisor-core.ts';

/**
 * Keeps the process alive while it is set. The clock's timers do not, and between two starts there may be nothing else.
 */
class KeepAlive {
  #release: (() => void) | undefined;

  set(taken: boolean): void {
    if (taken) this.#release ??= holdProcess();
    else {
      this.#release?.();
      this.#release = undefined;
    }
  }
}

/** Options of a supervisor: its rules for restarts, and a listener for its events. */
export interface SupervisorOptions extends SupervisorRules {
  /** Receives the events in order. Errors that it throws are uncaught. Default: none. */
  readonly on?: ((event: SupervisorEvent) => void) | undefined;
  /** For tests and simulation. */
  readonly seams?: { readonly clock?: Clock; readonly entropy?: Entropy } | undefined;
}

/** One start of a child, until it has ended completely. */
interface ChildRun {
  controller: AbortController | undefined;
  running: OwnRunning | undefined;
  asked: boolean;
}

/** A caller that waits for a change of a child. */
interface Waiter {
  /** The run whose end the caller waits for. Undefined: it waits until the child is running. */
  readonly run: number | undefined;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * Starts a supervisor and its children in order. Resolves when all of them are running.
 * @throws ClusterError `bad_options` for invalid rules; `unavailable` if a child could not be started, with its ID as
 * `detail`. The started ones were stopped then.
 */
export async function startSupervisor(options: SupervisorOptions): Promise<Supervisor> {
  checkRules(options);
  const supervisor = new Supervisor(options);
  await supervisor.up;
  return supervisor;
}

/**
 * Keeps its children running by the rules of Erlang/OTP's supervisor. This shell carries out the decisions of
 * `SupervisorCore`. It differs from OTP because code within a process cannot be killed: `kill` is an abort signal,
 * children that ignore it are given up, and starts run in parallel to everything else.
 *
 * The process stays alive while a child starts, stops or waits for its next start. Running children must keep it alive
 * themselves.
 */
export class Supervisor {
  /** Resolves when the first children are running. Rejects if the supervisor ended before. */
  readonly up: Promise<void>;
  /** Resolves with the reason when it has ended and no child is left. Never rejects. */
  readonly ended: Promise<SupervisorEnd>;
  readonly #core: SupervisorCore;
  readonly #clock: Clock;
  readonly #options: SupervisorOptions;
  /** Functions of children and listeners run in the async context of the supervisor's creator, not of another child. */
  readonly #context: CallerContext = new CallerContext();
  readonly #runs: Map<number, ChildRun> = new Map();
  #waiters: Map<string, Waiter[]> | undefined;
  /** The error with which each child has ended last. */
  #exits: Map<string, unknown> | undefined;
  /** Undefined with a simulated clock, whose owner keeps the process alive. */
  readonly #keepAlive: KeepAlive | undefined;
  readonly #effects: SupervisorEffect[] = [];
  #performing = false;
  #timer: { readonly at: number; readonly timer: Timer } | undefined;
  #cameUp: () => void = () => undefined;
  #ended: (end: SupervisorEnd) => void = () => undefined;

  /** @internal Use `startSupervisor`. */
  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#clock = options.seams?.clock ?? systemClock;
    this.#keepAlive = this.#clock === systemClock ? new KeepAlive() : undefined;
    this.#core = new SupervisorCore(options, options.seams?.entropy ?? systemEntropy);
    this.ended = new Promise((resolve) => (this.#ended = resolve));
    this.up = new Promise((resolve, reject) => {
      this.#cameUp = resolve;
      void this.ended.then((end) => reject(errorOf(end)));
    });
    // This promise may be unused.
    this.up.catch(() => undefined);
    this.#perform(this.#core.begin(this.#clock.now()));
  }

  /**
   * Adds a child, last in start order. Resolves when it is running. If its start fails, it is removed.
   * @throws ClusterError `bad_options` for an invalid spec or an existing ID; `unavailable` with the cause if it did
   * not start; `closed` if the supervisor ends.
   */
  async add(spec: ChildSpec): Promise<void> {
    this.#checkOpen();
    checkSpec(spec, this.#options.autoShutdown ?? 'never');
    if (this.#core.child(spec.id) !== undefined) throw bad(spec.id, 'this id exists already; remove that child first.');
    await this.#request({ type: 'add', spec }, spec.id, undefined);
  }

  /**
   * Starts a child that is down, or that waits for its restart. Resolves when it is running. If its start fails, it
   * stays down.
   * @throws ClusterError like `add`; `bad_options` if the child does not exist or is not down.
   */
  async start(id: string): Promise<void> {
    const { state } = this.#known(id);
    if (state !== 'down' && state !== 'waiting') throw bad(id, `it is ${state}; stop it first.`);
    await this.#request({ type: 'start', id }, id, undefined);
  }

  /**
   * Stops only this child, regardless of the strategy. Resolves when it has ended. It stays down until it or its group
   * is started. A temporary child is removed. Like OTP's terminate_child.
   * @throws ClusterError `bad_options` if the child does not exist; `closed` if the supervisor ends.
   */
  async stop(id: string): Promise<void> {
    this.#known(id);
    const run = this.#core.runOf(id);
    if (run !== undefined) return this.#request({ type: 'stop', id }, id, run);
    this.#handleInput({ type: 'stop', id });
    // No run has ended, so there is no event that would inform callers who wait for its start.
    this.#notifyWaiters(id);
  }

  /** Removes a child that is down. @throws ClusterError `bad_options` if it does not exist or is not down. */
  remove(id: string): void {
    const { state } = this.#known(id);
    if (state !== 'down') throw bad(id, `it is ${state}; stop it first.`);
    this.#handleInput({ type: 'remove', id });
    this.#exits?.delete(id);
  }

  /** The children in start order, with their own children. */
  which(): readonly ChildInfo[] {
    return this.#core.which().map((info) => {
      const run = this.#core.runOf(info.id);
      const children = run === undefined ? undefined : this.#runs.get(run)?.running?.which?.();
      const lastError = this.#exits?.get(info.id);
      return { ...info, ...(lastError !== undefined && { lastError }), ...(children && { children }) };
    });
  }

  count(): ChildCount {
    return this.#core.count();
  }

  /** Stops the children in reverse start order, and ends. May be called twice. */
  async close(): Promise<void> {
    this.#handleInput({ type: 'close' });
    await this.ended;
  }

  /** Kills all children at once, and ends. May be called twice, and after `close`. */
  async abort(reason: string): Promise<void> {
    this.#handleInput({ type: 'abort', reason });
    await this.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #checkOpen(): void {
    if (this.#core.ending) throw new ClusterError('closed', 'The supervisor is ending and starts no more children.');
  }

  #known(id: string): ChildInfo {
    this.#checkOpen();
    const child = this.#core.child(id);
    if (child === undefined) throw bad(id, 'this child does not exist; which() lists the known ones.');
    return child;
  }

  async #request(input: SupervisorInput, id: string, run: number | undefined): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#waiters ??= new Map();
      const waiters = this.#waiters.get(id) ?? [];
      this.#waiters.set(id, [...waiters, { run, resolve, reject }]);
      this.#handleInput(input);
      this.#notifyWaiters(id);
    });
  }

  #handleInput(input: SupervisorInput): void {
    this.#perform(this.#core.handle(input, this.#clock.now()));
  }

  /** Carries out effects in order, even if one of them causes more. */
  #perform(effects: readonly SupervisorEffect[]): void {
    this.#scheduleTick();
    this.#keepAlive?.set(!this.#core.settled);
    this.#effects.push(...effects);
    if (this.#performing) return;
    this.#performing = true;
    for (let next = this.#effects.shift(); next !== undefined; next = this.#effects.shift()) this.#do(next);
    this.#performing = false;
  }

  #do(effect: SupervisorEffect): void {
    switch (effect.do) {
      case 'start':
        return void this.#start(effect.spec, effect.run);
      case 'stop':
        return void this.#stop(effect.run);
      case 'kill':
        return this.#kill(effect.run, effect.why);
      case 'tell':
        return this.#tell(effect.event);
      case 'up':
        return this.#cameUp();
      case 'end':
        this.#ended(effect.end);
        for (const id of this.#waiters?.keys() ?? []) this.#notifyWaiters(id);
    }
  }

  async #start(spec: ChildSpec, run: number): Promise<void> {
    const controller = new AbortController();
    const entry: ChildRun = { controller, running: undefined, asked: false };
    this.#runs.set(run, entry);
    try {
      // In a separate tick, so that synchronous and asynchronous starts behave the same.
      await Promise.resolve();
      entry.running = await this.#context.run(() => spec.start(controller.signal));
      if (typeof entry.running?.stop !== 'function')
        throw bad(spec.id, 'start must resolve with an object that has a stop() method.');
    } catch (error) {
      this.#runs.delete(run);
      return this.#handleInput({ type: 'start-failed', run, error });
    }
    if (entry.running[forceEnd] !== undefined) entry.controller = undefined;
    this.#started(run, entry.running);
  }

  #started(run: number, { ended }: OwnRunning): void {
    this.#handleInput({ type: 'started', run });
    ended?.then(
      () => this.#over({ type: 'ended', run, exit: { how: 'normal' } }),
      (error: unknown) => this.#over({ type: 'ended', run, exit: { how: 'failed', error } }),
    );
  }

  #over(input: Extract<SupervisorInput, { run: number }>): void {
    this.#runs.delete(input.run);
    this.#handleInput(input);
  }

  async #stop(run: number): Promise<void> {
    const entry = this.#runs.get(run);
    if (entry?.running === undefined || entry.asked) return;
    entry.asked = true;
    try {
      await Promise.resolve();
      const { running } = entry;
      await this.#context.run(() => running.stop());
      this.#over({ type: 'stopped', run });
    } catch {
      this.#handleInput({ type: 'stop-failed', run });
      this.#runs.delete(run);
    }
  }

  #kill(run: number, why: string): void {
    const entry = this.#runs.get(run);
    const reason = new ClusterError('killed', `The supervisor killed the child: ${why}.`);
    this.#context.run(() => (entry?.controller ? entry.controller.abort(reason) : entry?.running?.[forceEnd]?.()));
    void this.#stop(run);
  }

  #tell(event: SupervisorEvent): void {
    if (event.type === 'exited') {
      const { exit, run } = event;
      // A start that has not answered is kept. If the child still comes up later, it is stopped.
      if (this.#runs.get(run)?.running !== undefined) this.#runs.delete(run);
      this.#exits ??= new Map();
      this.#exits.set(event.id, 'error' in exit ? exit.error : undefined);
    }
    try {
      this.#context.run(() => this.#options.on?.(event));
    } catch (error) {
      // An error of a listener must not affect the children, so it becomes an unhandled rejection.
      void Promise.reject(error);
    }
    this.#notifyWaiters(event.id);
    if (this.#core.child(event.id) === undefined) this.#exits?.delete(event.id);
  }

  /** Resolves or rejects the callers that wait for this child. */
  #notifyWaiters(id: string): void {
    const waiters = this.#waiters?.get(id);
    if (waiters === undefined) return;
    const state = this.#core.child(id)?.state ?? 'down';
    const run = this.#core.runOf(id);
    const left = waiters.filter((waiter) => {
      if (waiter.run !== undefined) {
        if (waiter.run === run) return true;
        waiter.resolve();
      } else if (state === 'running') waiter.resolve();
      else if (state === 'down') waiter.reject(this.#notUp(id));
      else return true;
      return false;
    });
    if (left.length === 0) this.#waiters?.delete(id);
    else this.#waiters?.set(id, left);
  }

  #notUp(id: string): ClusterError {
    if (this.#core.ending)
      return new ClusterError('closed', `Child "${id}" was not started, because the supervisor is ending.`);
    return new ClusterError('unavailable', `Child "${id}" could not be started.`, {
      detail: id,
      cause: this.#exits?.get(id),
    });
  }

  /** Sets one timer for the next tick. */
  #scheduleTick(): void {
    const at = this.#core.nextAt;
    if (this.#timer?.at === at) return;
    this.#timer?.timer.cancel();
    this.#timer = undefined;
    if (at === Infinity) return;
    const timer = this.#clock.after(Math.max(0, at - this.#clock.now()), () => {
      this.#timer = undefined;
      this.#handleInput({ type: 'tick' });
    });
    this.#timer = { at, timer };
  }
}

function bad(id: string, what: string): ClusterError {
  return new ClusterError('bad_options', `Child "${id}": ${what}`, { detail: id });
}

/**
 * The end of a supervisor as an error for callers that need it running: code `closed`, or `unavailable` after a
 * failure.
 */
export function errorOf(end: SupervisorEnd): ClusterError {
  switch (end.why) {
    case 'closed':
      return new ClusterError('closed', 'The supervisor was closed.');
    case 'aborted':
      return new ClusterError('closed', `The supervisor was aborted: ${end.reason}`);
    case 'significant':
      return new ClusterError('closed', `The supervisor ended together with its child "${end.id}".`, {
        detail: end.id,
      });
    case 'gave-up':
    case 'start-failed': {
      const cause = 'error' in end.exit ? end.exit.error : undefined;
      const what = end.why === 'gave-up' ? `was restarted too often (${end.restarts} times)` : 'could not be started';
      return new ClusterError('unavailable', `Child "${end.id}" ${what}: ${describeExit(end.exit.how, cause)}`, {
        detail: end.id,
        cause,
      });
    }
  }
}

function describeExit(how: string, cause: unknown): string {
  if (how === 'start-timeout') return `${how}, it took longer than its startMs`;
  return cause instanceof Error ? `${how}, ${cause.message}` : how;
}
