/**
 * Schedules the steps of one execution of a workflow. It is a pure state machine, which takes events and returns effects. A step's states:
 *
 *     waiting ──> running ──> committing ──> done
 *        ^           │  └──> stopping ──> cancelled
 *        └─ again ───┴──────────────────> failed
 */
import type { Plan } from './plan.ts';

/** The state of a step in an execution. */
export type StepState = 'waiting' | 'running' | 'committing' | 'stopping' | 'done' | 'failed' | 'cancelled' | 'held';

/** The status of a workflow. */
export type RunStatus = 'running' | 'completed' | 'failed' | 'cancelled' | 'paused';

export interface Failure {
  /** It failed through no fault of its own, so another attempt does not count. */
  readonly again: boolean;
  /** Others have changed what it has read or written. */
  readonly isConflict?: boolean | undefined;
  /** No other attempt can help. */
  readonly isFinal?: boolean | undefined;
}

export type ExecutionEvent =
  | { readonly is: 'begin' }
  /** The job has returned; its changes are to be committed. */
  | { readonly is: 'returned'; readonly name: string }
  | { readonly is: 'committed'; readonly name: string }
  | ({ readonly is: 'failed'; readonly name: string } & Failure)
  /** It was cancelled, or has not begun since nothing may start any more. */
  | { readonly is: 'stopped'; readonly name: string }
  /** Start nothing more. */
  | { readonly is: 'pause' }
  | { readonly is: 'cancel' };

export type Effect =
  | { readonly do: 'start' | 'commit' | 'stop'; readonly name: string; readonly attempt: number }
  | { readonly do: 'end'; readonly status: Exclude<RunStatus, 'running'>; readonly failed: readonly string[] };

export interface ExecutionOptions {
  readonly plan: Plan;
  /** Further attempts by name. */
  readonly retries: ReadonlyMap<string, number>;
  /** Start nothing more after a failure. */
  readonly stopOnError: boolean;
  /** Checkpoints at a time. */
  readonly concurrency: number;
}

/** Maximum number of repetitions after a lost node, or a conflict with somebody outside of the run. */
export const maxRepetitions: number = 3;

interface Step {
  state: StepState;
  attempt: number;
  retries: number;
  repetitions: number;
  /** The number of checkpoints that had committed when its attempt began. */
  seen: number;
  /** Number of its dependencies that are not done. */
  missing: number;
  readonly next: Step[];
  readonly name: string;
}

export class Execution {
  readonly #steps: ReadonlyMap<string, Step>;
  readonly #options: ExecutionOptions;
  /** In the order of registration. */
  #ready: Step[];
  /** The number of steps that were not done at the beginning. */
  readonly #open: number;
  #active: number = 0;
  #commits: number = 0;
  #failed: string[] = [];
  #command: 'go' | 'pause' | 'cancel' = 'go';
  #status: RunStatus = 'running';

  constructor(options: ExecutionOptions) {
    const { steps } = options.plan;
    this.#options = options;
    this.#steps = new Map(
      steps.map(({ name, does }) => {
        const state = ({ keep: 'done', run: 'waiting', hold: 'held' } as const)[does];
        const retries = options.retries.get(name) ?? 0;
        return [name, { name, state, attempt: 0, retries, repetitions: maxRepetitions, seen: 0, missing: 0, next: [] }];
      }),
    );
    // A checkpoint that was added in the middle may have completed ones behind it. Steps that wait for those wait for it too.
    const awaited = new Map<string, ReadonlySet<Step>>();
    for (const { name, after } of steps) {
      const step = this.#step(name);
      const open = new Set(after.flatMap((each) => [...(awaited.get(each) ?? [this.#step(each)])]));
      if (step.state === 'done') awaited.set(name, open);
      step.missing = open.size;
      for (const other of open) other.next.push(step);
    }
    this.#open = steps.filter(({ does }) => does !== 'keep').length;
    this.#ready = [...this.#steps.values()].filter(({ state, missing }) => state === 'waiting' && missing === 0);
  }

  get status(): RunStatus {
    return this.#status;
  }

  get mayStart(): boolean {
    return this.#command === 'go' && (this.#failed.length === 0 || !this.#options.stopOnError);
  }

  /** Whether all steps but one are done. */
  get isLast(): boolean {
    return this.#open - this.#commits === 1;
  }

  stateOf(name: string): StepState {
    return this.#step(name).state;
  }

  /** Whether a conflict of the present attempt would count as no failure. */
  repeatsConflict(name: string): boolean {
    const step = this.#steps.get(name);
    return step !== undefined && (step.repetitions > 0 || step.seen < this.#commits);
  }

  take(event: ExecutionEvent): Effect[] {
    if (this.#status !== 'running') return [];
    const effects = this.#take(event);
    return [...effects, ...this.#startReadySteps()];
  }

  #take(event: ExecutionEvent): Effect[] {
    if (event.is === 'begin') return [];
    if (event.is === 'pause') {
      if (this.#command === 'go') this.#command = 'pause';
      return [];
    }
    if (event.is === 'cancel') {
      this.#command = 'cancel';
      // A commit that has begun is waited for: whether it is in the document decides whether it is completed.
      const running = [...this.#steps.values()].filter(({ state }) => state === 'running');
      for (const step of running) step.state = 'stopping';
      return running.map(({ name, attempt }) => ({ do: 'stop', name, attempt }));
    }
    const step = this.#step(event.name);
    const { state, name, attempt } = step;
    if (event.is === 'returned' && state === 'running') {
      step.state = 'committing';
      return [{ do: 'commit', name, attempt }];
    }
    if (event.is === 'committed' && state === 'committing') {
      this.#leave(step, 'done');
      this.#commits += 1;
      for (const next of step.next) {
        next.missing -= 1;
        if (next.missing === 0 && next.state === 'waiting') this.#ready.push(next);
      }
    } else if (state === 'stopping' && event.is !== 'committed') {
      this.#leave(step, 'cancelled');
    } else if (event.is === 'failed' && (state === 'running' || state === 'committing')) {
      this.#fail(step, event);
    } else if (event.is === 'stopped' && state === 'running') {
      this.#leave(step, 'waiting');
    }
    return [];
  }

  #fail(step: Step, { again, isConflict = false, isFinal = false }: Failure): void {
    // It has lost against another checkpoint, which each of them can bring about only once.
    if (isConflict && step.seen < this.#commits) step.repetitions += 1;
    const kind = again && step.repetitions > 0 ? 'repetitions' : 'retries';
    if (this.#command === 'cancel') this.#leave(step, 'cancelled');
    else if (step[kind] > 0 && !isFinal) {
      step[kind] -= 1;
      this.#leave(step, 'waiting');
      this.#ready.unshift(step);
    } else {
      this.#leave(step, 'failed');
      this.#failed.push(step.name);
    }
  }

  #leave(step: Step, state: StepState): void {
    step.state = state;
    this.#active -= 1;
  }

  #startReadySteps(): Effect[] {
    const effects: Effect[] = [];
    const max = this.mayStart ? this.#options.concurrency : 0;
    while (this.#active < max) {
      const step = this.#ready.shift();
      if (step === undefined) break;
      step.state = 'running';
      step.attempt += 1;
      step.seen = this.#commits;
      this.#active += 1;
      effects.push({ do: 'start', name: step.name, attempt: step.attempt });
    }
    if (this.#active > 0) return effects;
    this.#status = this.#end();
    return [...effects, { do: 'end', status: this.#status, failed: [...this.#failed] }];
  }

  #end(): Exclude<RunStatus, 'running'> {
    const states = [...this.#steps.values()].map(({ state }) => state);
    if (states.every((state) => state === 'done')) return 'completed';
    if (this.#command === 'cancel') return 'cancelled';
    return this.#failed.length > 0 ? 'failed' : 'paused';
  }

  #step(name: string): Step {
    const step = this.#steps.get(name);
    if (step === undefined) throw new Error(`The execution has no checkpoint ${name}.`);
    return step;
  }
}
