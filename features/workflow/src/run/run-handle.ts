/**
 * `RunHandle`, which `Engine.execute` returns: the progress events and result of one execution, and its pause and
 * cancel.
 */
import { EventEmitter } from 'node:events';
import { EngineError, type RunResult } from '../errors.ts';
import { adviceForQueue, type FailureText } from './failure.ts';
import type { Level, LogLine } from './lines.ts';
import type { RunView, StepView } from './live-run.ts';
import type { Command } from './records.ts';

interface RunEvents {
  /** Percent of the whole run; never goes back. */
  progress: [number];
  step: [StepView];
  line: [LogLine];
}

/** One execution of a run. */
export class RunHandle extends EventEmitter<RunEvents> {
  /**
   * Resolves when the run is completed or paused.
   * @throws EngineError `failed` or `cancelled` with `result`; `failed` without one if it cannot go back; `busy`, `taken_over`,
   * `bad_options`, `changed`; ClusterError
   */
  readonly done: Promise<RunResult>;
  readonly #send: (command: Command) => void;
  #percent: number = 0;
  readonly #steps: Map<string, StepView> = new Map();
  /** The last error of each checkpoint. */
  readonly #errors: Map<string, string> = new Map();
  /** The error that each checkpoint has thrown in its last failed attempt. */
  readonly #thrown: Map<string, FailureText | undefined> = new Map();
  readonly #begun: Promise<void>;

  constructor(
    start: (handle: RunHandle, accept: () => void) => Promise<RunResult>,
    command: (command: Command) => void,
  ) {
    super();
    this.#send = command;
    let accept = (): void => undefined;
    this.#begun = new Promise((resolve) => (accept = resolve));
    this.on('line', ({ level, checkpoint, message }) => {
      if (level === 'error') this.#errors.set(checkpoint, message);
    });
    this.done = start(this, accept).then((result) => this.#end(result));
  }

  #end(result: RunResult): RunResult {
    const { status, failed } = result;
    if (status === 'completed' || status === 'paused') return result;
    // The run has recorded this end. It must not crash a service that awaits `done` later, or never.
    this.done.catch(() => undefined);
    // A queue that tried its job again would continue what somebody has cancelled.
    if (status === 'cancelled') throw Object.assign(new EngineError(status, { result }), { final: true });
    const detail = failed.map((name) => [name, this.#errors.get(name)].filter(Boolean).join(': ').replace(/\.$/, ''));
    const thrown = failed.map((name) => this.#thrown.get(name));
    const reason = thrown.find((one) => one?.isFinal) ?? thrown.find(Boolean);
    const error = new EngineError(status, { result, detail: detail.join('; '), cause: reason && errorOf(reason) });
    throw Object.assign(error, adviceForQueue(thrown));
  }

  /**
   * Resolves when this process has the run, the plan is made, and others can find the run.
   * @throws what `done` throws before that; EngineError `cancelled`
   */
  get accepted(): Promise<void> {
    return Promise.race([this.#begun, this.done.then(() => Promise.reject(new EngineError('cancelled')))]);
  }

  /** 0 to 100; never goes back. */
  get percent(): number {
    return this.#percent;
  }

  /** All checkpoints as they are now. */
  get view(): RunView {
    return { percent: this.#percent, steps: [...this.#steps.values()] };
  }

  /** Kills what runs, and resolves when it has ended. Nothing of what it did to the document is kept. */
  async cancel(): Promise<RunResult> {
    this.#send({ is: 'cancel' });
    return this.done.catch(resultOf);
  }

  /** Starts nothing more, and resolves when everything that runs has ended, also if it has failed. */
  async pause(): Promise<RunResult> {
    this.#send({ is: 'pause' });
    return this.done.catch(resultOf);
  }

  /** Sets the level of the lines that are kept, of one checkpoint or of all. Default `info`. */
  level(level: Level, checkpoint?: string): void {
    this.#send({ is: 'level', checkpoint, level });
  }

  /** For the engine: a checkpoint has changed. */
  tell(step: StepView, percent: number): void {
    this.#steps.set(step.name, step);
    const isNew = percent !== this.#percent;
    this.#percent = percent;
    this.emit('step', step);
    if (isNew) this.emit('progress', this.#percent);
  }

  /** For the engine: an attempt has failed. */
  noteFailure(name: string, error: FailureText | undefined): void {
    this.#thrown.set(name, error);
  }
}

/** Rebuilds an error from its masked text. The original stays on its node, since it may hold secrets. */
function errorOf({ message, code, stack }: FailureText): Error {
  return Object.assign(new Error(message), code !== undefined && { code }, stack !== '' && { stack });
}

/** How an execution has ended whose `done` has rejected. @throws the error if it has no result */
export function resultOf(error: unknown): RunResult {
  if (error instanceof EngineError && error.result !== undefined) return error.result;
  throw error;
}
