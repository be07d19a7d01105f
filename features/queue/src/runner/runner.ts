// The shell around `RunnerCore`: sends its messages to the queue, starts and kills attempts, and keeps its timer.
import type { Clock, Timer } from '@muster/base';
import { messageOf } from '@muster/base';
import { QueueError } from '../errors.ts';
import type { Handlers, LogLine, Outcome, Start } from '../protocol.ts';
import { workHandler } from '../protocol.ts';
import { refusedMs } from './outcomes.ts';
import type { RunnerCoreOptions, RunnerEffect } from './runner-core.ts';
import { RunnerCore } from './runner-core.ts';

/** An attempt that was started. */
export interface RunningAttempt {
  kill(): void;
  /** See the effect of that name. */
  abandon(): void;
}

export interface AttemptEvents {
  progress(value: Uint8Array): void;
  log(line: LogLine): void;
  /** Called once, when nothing of the attempt runs any more. After a kill, the outcome is usually `interrupted`. */
  ended(outcome: Outcome): void;
}

/** The environment of a runner: its node and a cluster, or a simulation. */
export interface RunnerPort {
  readonly clock: Clock;
  /** See `WorkMessage.dying`. */
  dying(): number;
  /** Sends a message to the queue. It settles within `timeout`. */
  call<Name extends 'value' | 'end' | typeof workHandler>(
    handler: Name,
    message: Parameters<Handlers[Name]>[0],
    timeout: number,
  ): Promise<ReturnType<Handlers[Name]>>;
  run(start: Start, args: Uint8Array, events: AttemptEvents): RunningAttempt;
  /** Lets an attempt begin that its node holds back. */
  permit(fence: number): void;
  /** `hasLeft` has become true. */
  left?(): void;
}

/** For large arguments and results. */
const transferMs = 30_000;
/** How long a job waits if the queue's store could not provide its arguments. */
const storeAwayMs = 2_000;

/** Runs the jobs of one queue on one node. It performs the effects that its `RunnerCore` returns. */
export class Runner {
  readonly #port: RunnerPort;
  readonly #core: RunnerCore;
  readonly #attempts: Map<number, RunningAttempt> = new Map();
  #wake: { readonly at: number; readonly timer: Timer } | undefined;
  #isDue = false;
  #isStopped = false;

  /** It does nothing before `serve`. */
  constructor(options: RunnerCoreOptions, port: RunnerPort) {
    this.#port = port;
    this.#core = new RunnerCore(options);
  }

  get trouble(): RunnerCore['trouble'] {
    return this.#core.trouble;
  }

  get hasLeft(): boolean {
    return this.#core.hasLeft;
  }

  /** Whether no attempt may run. */
  get isIdle(): boolean {
    return this.#attempts.size === 0;
  }

  serve(jobs: readonly string[]): void {
    this.#core.serve(jobs);
    this.#stepSoon();
  }

  /** Takes no more jobs, and kills those that still run after `ms`. See `RunnerCore.leave`. */
  leave(ms: number, isOrphan = false): void {
    this.#core.leave(this.#port.clock.now() + ms, isOrphan);
    this.#stepSoon();
  }

  /** See `RunnerCore.limit`. */
  limit(minUrgency: number): void {
    this.#core.limit(minUrgency);
    this.#stepSoon();
  }

  /** Returns a function that says whether the attempts that run now have ended. */
  watchRunning(): () => boolean {
    const fences = [...this.#attempts.keys()];
    return () => !fences.some((fence) => this.#attempts.has(fence));
  }

  hold(fence: number, isReady: boolean): void {
    this.#core.hold(fence, isReady);
    this.#stepSoon();
  }

  bury(runners: readonly string[], exited?: readonly string[]): void {
    this.#core.bury(runners, exited);
    this.#stepSoon();
  }

  /** It does nothing more, not even kill. */
  stop(): void {
    this.#isStopped = true;
    this.#wake?.timer.cancel();
  }

  /** The events of one tick share a message. */
  #stepSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#port.clock.soon(() => {
      this.#isDue = false;
      this.#step();
    });
  }

  #step(): void {
    if (this.#isStopped) return;
    const [core, { clock }] = [this.#core, this.#port];
    core.dying = this.#port.dying();
    for (const effect of core.step(clock.now())) this.#perform(effect);
    if (core.hasLeft) this.#port.left?.();
    const at = core.wakeAt;
    if (at >= (this.#wake?.at ?? Infinity)) return;
    this.#wake?.timer.cancel();
    const timer = clock.after(Math.max(1, at - clock.now()), () => {
      this.#wake = undefined;
      this.#step();
    });
    this.#wake = { at, timer };
  }

  #perform(effect: RunnerEffect): void {
    if (effect.do === 'start') this.#start(effect.start);
    else if (effect.do === 'send') void this.#send(effect);
    else if (effect.do === 'deliver') void this.#deliver(effect);
    else if (effect.do === 'permit') this.#port.permit(effect.fence);
    else this.#attempts.get(effect.fence)?.[effect.do]();
  }

  async #send({ message, timeout }: Extract<RunnerEffect, { do: 'send' }>): Promise<void> {
    const { clock } = this.#port;
    await this.#port.call(workHandler, message, Math.ceil(timeout)).then(
      (answer) => this.#core.answered(message.serial, answer, clock.now()),
      (error: unknown) => this.#core.failed(message.serial, messageOf(error), clock.now()),
    );
    // At once: the lease that allows these jobs was checked now.
    this.#step();
  }

  async #deliver({ ended }: Extract<RunnerEffect, { do: 'deliver' }>): Promise<void> {
    const isConfirmed = await this.#port.call('end', ended, transferMs).then(
      () => true,
      () => false,
    );
    this.#core.delivered(isConfirmed, this.#port.clock.now());
    this.#stepSoon();
  }

  #start(start: Start): void {
    if (start.args === true) void this.#fetchAndRun(start);
    else this.#run(start, start.args);
  }

  #run(start: Start, args: Uint8Array): void {
    const { fence } = start;
    const progress = (value: Uint8Array): void => {
      this.#core.progressed(fence, value);
      this.#stepSoon();
    };
    const log = (line: LogLine): void => {
      this.#core.logged(fence, line);
      this.#stepSoon();
    };
    this.#attempts.set(fence, this.#port.run(start, args, { progress, log, ended: (end) => this.#ended(fence, end) }));
  }

  async #fetchAndRun(start: Start): Promise<void> {
    const { id, fence } = start;
    const waiting = { kill: () => this.#ended(fence, { is: 'refused', ms: 0 }), abandon: () => undefined };
    this.#attempts.set(fence, waiting);
    const args = await this.#port
      .call('value', { id, of: 'args', takesBlobs: true }, transferMs)
      .catch(() => undefined);
    this.#step(); // The lease may have ended while this process stood still.
    if (this.#attempts.get(fence) !== waiting || this.#isStopped) return;
    if (args instanceof Uint8Array) return this.#run(start, args);
    if (args === undefined) return this.#ended(fence, { is: 'refused', ms: refusedMs });
    // An unavailable store is no fault of the job, and no reason for the node to take no others.
    if (args.refused === 'storage') return this.#ended(fence, { is: 'later', ms: storeAwayMs });
    const { name, code, message } = new QueueError(args.refused, args.detail);
    this.#ended(fence, { is: 'failed', error: { name, code, message } });
  }

  #ended(fence: number, outcome: Outcome): void {
    this.#attempts.delete(fence);
    this.#core.ended(fence, outcome, this.#port.clock.now());
    this.#stepSoon();
  }
}
