/** Executes a run: performs what `Execution` decides, and keeps the owner of the run up to date. */
import { shared } from '@muster/metrics';
import { pause, wallClock, type Clock, type Timer } from '@muster/base';
import { defaults, surelyDeadAfter } from '@muster/rexi';
import type { Operation } from '../document/operations.ts';
import { EngineError } from '../errors.ts';
import type { Effect, ExecutionEvent, RunStatus } from '../plan/execution.ts';
import { Execution } from '../plan/execution.ts';
import type { Plan } from '../plan/plan.ts';
import { fingerprintOf } from '../plan/plan.ts';
import { Progress } from '../plan/progress.ts';
import type { Checkpoint } from '../plan/registration.ts';
import type { Notice, Outcome } from './attempt.ts';
import type { Ended } from './job-calls.ts';
import { JobCalls } from './job-calls.ts';
import type { EngineCluster } from './job-calls.ts';
import type { LogLine } from './lines.ts';
import type { Order, RunView, StepView, Taken } from './live-run.ts';
import type { Ownership } from './ownership.ts';
import { RunLog } from './run-log.ts';
import type { Begun, RunEvent, Tokens } from './run-state.ts';

/** Something outside of the document that a run changes: a directory, a dataset, a database. */
export interface ResourceOptions {
  /** A job that keeps the present state, and returns what `restore` needs. It gets `args`. */
  readonly snapshot: string;
  /** A job that brings the state back. It gets `args` and `token`, which `snapshot` has returned. */
  readonly restore: string;
  readonly args?: Readonly<Record<string, unknown>> | undefined;
}

export interface ConductorOptions {
  readonly run: string;
  readonly cluster: EngineCluster;
  readonly clock: Clock;
  readonly owner: Ownership;
  readonly taken: Taken;
  readonly plan: Plan;
  readonly checkpoints: ReadonlyMap<string, Checkpoint>;
  readonly codeOf: (job: string) => string;
  readonly resources: ReadonlyMap<string, ResourceOptions>;
  readonly isDryRun: boolean;
  readonly stopOnError: boolean;
  readonly concurrency: number;
  readonly onStep: (step: StepView, percent: number) => void;
  readonly onLines: (lines: readonly LogLine[]) => void;
}

export interface RunResult {
  readonly status: Exclude<RunStatus, 'running'>;
  /** Checkpoints that failed, in the order in which they did. */
  readonly failed: readonly string[];
}

/** Milliseconds between two reports for people who watch. */
const reportMs = 200;

/** Adds runs and their checkpoints to the metrics of this process. */
const runFigures: {
  attempted(checkpoint: string, ms: number, isDone: boolean): void;
  ended(status: RunStatus): void;
} = {
  attempted: (checkpoint, ms, isDone) => {
    shared.histogram('muster_run_checkpoint_duration_seconds').of(checkpoint).observe(ms);
    const failures = shared.counter('muster_run_checkpoint_failures_total').of(checkpoint);
    if (!isDone) failures.add();
  },
  ended: (status) => shared.counter('muster_runs_ended_total').of(status).add(),
};

export class Conductor {
  readonly #options: ConductorOptions;
  readonly #log: RunLog;
  readonly #jobs: JobCalls;
  readonly #execution: Execution;
  readonly #progress: Progress;
  readonly #steps: Map<string, StepView>;
  readonly #stops: Map<string, AbortController> = new Map();
  readonly #outcomes: Map<string, Outcome> = new Map();
  /** The changes that the checkpoints of a dry run have made. */
  #dry: readonly Operation[] = [];
  /** Number of those changes that each of them has seen. */
  readonly #seen: Map<string, number> = new Map();
  /** Checkpoints whose attempt may still run on a node that does not answer, and until when. */
  readonly #mayRun: Map<string, number> = new Map();
  /** Resources whose state is known. */
  readonly #known: Set<string>;
  #tokens: Tokens;
  #timer: Timer | undefined;
  readonly #end: Promise<RunResult>;
  #resolve: (result: RunResult) => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;

  constructor(options: ConductorOptions) {
    const { plan, checkpoints, clock, cluster, owner, taken, onLines, stopOnError, concurrency } = options;
    this.#options = options;
    this.#log = new RunLog(clock, (lines) => owner.write(lines));
    this.#jobs = new JobCalls(cluster, (lines) => onLines(this.#log.add(lines)));
    const retries = new Map([...checkpoints.values()].map(({ name, retry }) => [name, retry]));
    this.#execution = new Execution({ plan, retries, stopOnError, concurrency });
    this.#progress = new Progress(checkpoints.values());
    this.#steps = new Map(
      plan.steps.map(({ name, after, does }) => {
        const state = this.#execution.stateOf(name);
        const percent = does === 'keep' ? 100 : 0;
        this.#progress.take(name, percent);
        return [name, { name, state, percent, attempt: 0, node: '', after, text: '' }];
      }),
    );
    for (const step of this.#steps.values()) options.onStep(step, this.#progress.percent);
    this.#tokens = taken.tokens;
    this.#known = new Set(Object.keys(taken.tokens));
    this.#end = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // It may fail while nobody waits for the end yet.
    this.#end.catch(() => undefined);
  }

  /** Cleans up what earlier executions have left, goes back as far as the plan says, and runs the rest. */
  async run(): Promise<RunResult> {
    const { owner, isDryRun } = this.#options;
    if (!isDryRun) {
      await this.#goBack();
      await owner.note([{ is: 'status', status: 'running' }]);
    }
    this.#take({ is: 'begin' });
    const result = await this.#end;
    runFigures.ended(result.status);
    await this.#log.flush();
    await this.#report();
    if (!isDryRun) await owner.note([{ is: 'status', status: result.status }]);
    return result;
  }

  /** Somebody asks for something: the user of the engine, or another process. */
  order(order: Order): void {
    if (order.is === 'level') this.#log.level(order.checkpoint, order.level);
    else this.#take({ is: order.is });
  }

  /** The run belongs to another process now: nothing of this one may go on. */
  abandon(error: unknown): void {
    for (const stop of this.#stops.values()) stop.abort(error);
    this.#reject(error);
  }

  /** Each step can be repeated, so a process that dies here leaves no more work than there was. */
  async #goBack(): Promise<void> {
    const { owner, plan, taken } = this.#options;
    const { begun, resources, isAhead } = taken.leftovers;
    for (const step of begun.toReversed()) await this.#clean(step);
    const undone = taken.completed.slice(plan.kept).toReversed();
    for (const { name, undo } of undone) {
      if (undo !== undefined) await this.#compensate(undo);
      await owner.note([{ is: 'undone', name }]);
    }
    // A resource that was changed later has the state from before its first change.
    this.#tokens = { ...taken.first, ...taken.completed[plan.kept - 1]?.tokens };
    const changed = new Set([...resources, ...undone.flatMap(({ undo }) => undo?.resources ?? [])]);
    for (const name of changed) await this.#restore(name);
    if (undone.length > 0 || isAhead) await owner.note([{ is: 'returned' }]);
  }

  async #clean(step: Begun): Promise<void> {
    await this.#compensate(step);
    for (const name of step.resources) await this.#restore(name);
    await this.#options.owner.note([{ is: 'cleaned', name: step.name }]);
  }

  async #compensate({ name, compensate, args }: Begun): Promise<void> {
    if (compensate !== undefined) await this.#must(compensate, `${name}:undo`, args);
  }

  async #restore(name: string): Promise<void> {
    if (!(name in this.#tokens)) return; // It has no snapshot, so no checkpoint has begun to change it.
    const resource = this.#options.resources.get(name);
    if (resource === undefined)
      throw new EngineError('bad_options', {
        detail: `the run has changed the resource "${name}", which is not registered now`,
      });
    await this.#must(resource.restore, `${name}:restore`, { ...resource.args, token: this.#tokens[name] });
    await this.#options.owner.note([{ is: 'restored', resource: name }]);
  }

  async #snapshot(name: string): Promise<unknown> {
    const resource = this.#options.resources.get(name);
    if (resource === undefined) throw new EngineError('bad_options', { detail: `there is no resource "${name}"` });
    return (await this.#must(resource.snapshot, `${name}:snapshot`, resource.args)).value;
  }

  /** Runs a job without which the run cannot go on. @throws EngineError `failed` */
  async #must(job: string, checkpoint: string, args: unknown): Promise<Outcome> {
    const stop = new AbortController();
    this.#stops.set(checkpoint, stop);
    const ended = await this.#call({ job, checkpoint, args, attempt: 1, signal: stop.signal, before: [] });
    this.#stops.delete(checkpoint);
    if (ended.is === 'done') return ended.outcome;
    throw new EngineError('failed', { detail: `${checkpoint}: ${ended.message}` });
  }

  #call(call: {
    readonly job: string;
    readonly checkpoint: string;
    readonly args: unknown;
    readonly attempt: number;
    readonly signal: AbortSignal;
    readonly before: readonly Operation[];
  }): Promise<Ended> {
    const { run, isDryRun, checkpoints, owner } = this.#options;
    const { job, checkpoint, args, attempt, signal, before } = call;
    const { reads, writes } = checkpoints.get(checkpoint) ?? {};
    const scope = { ...(reads && { reads }), ...(writes && { writes }) };
    const where = { run, checkpoint, fence: owner.fence, attempt };
    const onNotice = (notice: Notice, node: string): void => this.#notice(checkpoint, notice, node);
    return this.#jobs.run({
      job,
      order: { do: 'run', attempt: where, args, scope, isDryRun, before },
      signal,
      onNotice,
    });
  }

  #notice(name: string, { percent, text }: Notice, node: string): void {
    if (this.#steps.has(name))
      this.#show(name, { node, ...(percent !== undefined && { percent }), ...(text !== undefined && { text }) });
  }

  #take(event: ExecutionEvent): void {
    for (const effect of this.#execution.take(event)) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    if (effect.do === 'end') return this.#resolve({ status: effect.status, failed: effect.failed });
    const { name, attempt } = effect;
    const work = { start: this.#start, commit: this.#commit, stop: this.#stop }[effect.do];
    this.#show(name, { attempt });
    work.call(this, name, attempt).catch((error: unknown) => this.#fail(name, error));
  }

  async #start(name: string, attempt: number): Promise<void> {
    const stop = new AbortController();
    this.#stops.set(name, stop);
    const checkpoint = this.#checkpoint(name);
    const { job, args } = checkpoint;
    const leaves = this.#leaves(checkpoint);
    if (leaves !== undefined) await this.#prepare(leaves, attempt);
    // It was cancelled while its resources were prepared.
    if (stop.signal.aborted) return this.#take({ is: 'stopped', name });
    const before = this.#dry;
    this.#seen.set(name, before.length);
    const { clock } = this.#options;
    const began = clock.now();
    const ended = await this.#call({ job, checkpoint: name, args, attempt, signal: stop.signal, before });
    if (!stop.signal.aborted) runFigures.attempted(name, clock.now() - began, ended.is === 'done');
    this.#stops.delete(name);
    if (ended.node !== '') this.#show(name, { node: ended.node });
    if (stop.signal.aborted) this.#take({ is: 'stopped', name });
    else if (ended.is === 'done') {
      this.#outcomes.set(name, ended.outcome);
      this.#take({ is: 'returned', name });
    } else {
      if (ended.mayRun === true) this.#mayRun.set(name, clock.now() + surelyDeadAfter(defaults));
      this.#take({ is: 'failed', name, again: ended.isLost });
    }
    this.#show(name, {});
  }

  /** The work that has to be cleaned up if the checkpoint does not complete. `undefined`: it changes the document only. */
  #leaves({ name, job, args, compensate, resources }: Checkpoint): Begun | undefined {
    if (this.#options.isDryRun || (compensate === undefined && resources.length === 0)) return undefined;
    return { name, job, args, compensate, resources };
  }

  /** Before something outside of the document changes, it must be known how that was. */
  async #prepare(step: Begun, attempt: number): Promise<void> {
    if (attempt > 1) {
      // Two attempts must never change the same resource.
      const left = (this.#mayRun.get(step.name) ?? 0) - this.#options.clock.now();
      if (left > 0) await pause(left, { clock: this.#options.clock });
      await this.#clean(step);
    }
    const events: RunEvent[] = [];
    for (const name of step.resources) {
      if (this.#known.has(name)) continue;
      const tokens = { [name]: await this.#snapshot(name) };
      this.#known.add(name);
      this.#tokens = { ...this.#tokens, ...tokens };
      events.push({ is: 'tokens', tokens });
    }
    await this.#options.owner.note([...events, { is: 'begun', step }]);
  }

  async #commit(name: string): Promise<void> {
    const outcome = this.#outcomes.get(name);
    this.#outcomes.delete(name);
    const { owner, codeOf, isDryRun } = this.#options;
    if (outcome?.draft === undefined) throw new Error(`The checkpoint ${name} has no result.`);
    if (isDryRun) {
      this.#dry = [...this.#dry, ...outcome.draft.operations.slice(this.#seen.get(name))];
    } else {
      const checkpoint = this.#checkpoint(name);
      const tokens: Record<string, unknown> = {};
      for (const resource of checkpoint.resources) tokens[resource] = await this.#snapshot(resource);
      const step = {
        name,
        fingerprint: fingerprintOf(checkpoint, codeOf(checkpoint.job)),
        tokens,
        undo: this.#leaves(checkpoint),
      };
      const lines = await this.#log.drain();
      try {
        await owner.complete({ draft: outcome.draft, step, lines });
      } catch (error) {
        this.#log.giveBack(lines);
        throw error;
      }
      this.#tokens = { ...this.#tokens, ...tokens };
    }
    this.#take({ is: 'committed', name });
    this.#show(name, { percent: 100 });
  }

  async #stop(name: string): Promise<void> {
    this.#stops.get(name)?.abort(new EngineError('cancelled'));
    await this.#report();
  }

  /** A checkpoint could not be prepared or committed. */
  #fail(name: string, error: unknown): void {
    if (error instanceof EngineError && error.code === 'taken_over') return this.abandon(error);
    const { attempt = 0, node = '' } = this.#steps.get(name) ?? {};
    const known = error instanceof EngineError ? error : undefined;
    const line: LogLine = {
      ...{ checkpoint: name, attempt, node, number: 0, time: wallClock(), level: 'error' },
      message: known?.text ?? (error instanceof Error ? error.message : String(error)),
      ...(known && known.conflicts.length > 0 && { fields: { conflicts: known.conflicts } }),
      todo: known?.todo ?? 'Remove the cause, and execute the run again: it continues here.',
    };
    this.#options.onLines(this.#log.add([line]));
    this.#stops.delete(name);
    this.#take({ is: 'failed', name, again: known?.code === 'conflict' });
    this.#show(name, {});
  }

  #show(name: string, change: Partial<StepView>): void {
    const step = this.#steps.get(name);
    if (step === undefined) return;
    const state = this.#execution.stateOf(name);
    const next = { ...step, ...change, state };
    this.#steps.set(name, next);
    this.#options.onStep(next, this.#progress.take(name, next.percent));
    this.#timer ??= this.#options.clock.after(reportMs, () => void this.#report());
  }

  /** For people who watch from elsewhere; if it is lost, the next one says all of it. */
  async #report(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    const view: RunView = { percent: this.#progress.percent, steps: [...this.#steps.values()] };
    await this.#options.owner.report(view).catch(() => undefined);
  }

  #checkpoint(name: string): Checkpoint {
    const checkpoint = this.#options.checkpoints.get(name);
    if (checkpoint === undefined) throw new Error(`The run has no checkpoint ${name}.`);
    return checkpoint;
  }
}
