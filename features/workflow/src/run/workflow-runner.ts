/**
 * Executes a workflow: starts and commits the steps (checkpoints) that `Execution` chooses, and reports to the run's
 * owner, the durable actor that stores it.
 *
 * `run` first rolls back as the plan says (`Compensation`). Then `#take` passes each event to `Execution`, and
 * `#perform` carries out its effects: `#start` runs an attempt through `JobCalls`, and `#commit` stores its result with
 * the owner. Log lines go to `RunLog`, and progress to the listeners and the owner.
 */
import { shared } from '@muster/metrics';
import { ClusterError, messageOf, onAbort, pause, wallClock, warn, type Clock, type Timer } from '@muster/base';
import { defaults, surelyDeadAfter } from '@muster/rexi';
import { EngineError, type RunResult } from '../errors.ts';
import type { CodePrint, Completed } from '../plan/changes.ts';
import { fingerprintOf, followersOf, outdatedBy } from '../plan/changes.ts';
import type { Effect, ExecutionEvent, Failure, RunStatus } from '../plan/execution.ts';
import { Execution, maxRepetitions } from '../plan/execution.ts';
import type { Plan } from '../plan/plan.ts';
import { Progress } from '../plan/progress.ts';
import type { Checkpoint } from '../plan/registration.ts';
import type { Outcome, RunRequest } from './attempt.ts';
import { adviceForQueue, textOf, type FailureText } from './failure.ts';
import type { Ended, EngineCluster, JobCall } from './job-calls.ts';
import { JobCalls } from './job-calls.ts';
import type { LogLine } from './lines.ts';
import { repeated } from './lines.ts';
import type { RunView, StepView, Taken } from './live-run.ts';
import { formsOf } from './mask.ts';
import type { Ownership } from './ownership.ts';
import { jobsEndAfter } from './presence.ts';
import { RunLog } from './run-log.ts';
import type { ListedRun, Command, ResourceOptions, RunEvent } from './records.ts';
import { Compensation } from './compensation.ts';

export interface WorkflowRunnerOptions {
  readonly run: string;
  readonly cluster: EngineCluster;
  readonly clock: Clock;
  readonly owner: Ownership;
  readonly taken: Taken;
  readonly plan: Plan;
  readonly checkpoints: ReadonlyMap<string, Checkpoint>;
  readonly codeOf: (job: string) => CodePrint;
  /** New fingerprints of checkpoints that have not changed. */
  readonly renewed: readonly Completed[];
  /** The completed checkpoints whose read sets are not known. */
  readonly mayHaveRead: ReadonlySet<string>;
  /** Recorded compensations that no node has. */
  readonly missing: ReadonlySet<string>;
  /** The jobs that have not seen their arguments yet. */
  readonly unchecked: ReadonlySet<string>;
  readonly resources: ReadonlyMap<string, ResourceOptions>;
  readonly secrets: RunRequest['secrets'];
  readonly isDryRun: boolean;
  readonly stopOnError: boolean;
  readonly keepsChanged: boolean;
  readonly concurrency: number;
  readonly onStep: (step: StepView, percent: number) => void;
  readonly onLine: (line: LogLine) => void;
  /** An attempt has failed. `error`: what its function has thrown, if that is why. */
  readonly onFailure: (name: string, error: FailureText | undefined) => void;
}

/** The run's entry in the list of runs, which the run records with each status. */
export interface Listing {
  entry(status: RunStatus): ListedRun;
  send(entry: ListedRun): Promise<void>;
}

/** The minimum milliseconds between two reports for people who watch. */
const reportMs = 200;

const undoneAtOnce = 'Its resources are restored now; to look at them first, register it with `deferUndo: true`.';

export class WorkflowRunner {
  readonly #options: WorkflowRunnerOptions;
  readonly #log: RunLog;
  readonly #jobs: JobCalls;
  readonly #compensation: Compensation;
  readonly #execution: Execution;
  readonly #progress: Progress;
  readonly #steps: Map<string, StepView>;
  /** Ends all jobs: the run is cancelled, or lost. */
  readonly #cancel: AbortController = new AbortController();
  /** Ends the delays between attempts: nothing may start any more. */
  readonly #stopDelays: AbortController = new AbortController();
  /** Commands that arrived before the rollback ended. `undefined` after the rollback. */
  #early: ExecutionEvent[] | undefined = [];
  readonly #outcomes: Map<string, Outcome> = new Map();
  /** Until when a job may still run on a node that does not answer. */
  #mayRunUntil: number;
  #timer: Timer | undefined;
  /** The error that `run` throws if a checkpoint has invalidated others that were already completed. */
  #refusal: EngineError | undefined;
  #listing: Listing | undefined;
  /** The run's entry in the list, if its end was recorded with its last checkpoint. */
  #ended: ListedRun | undefined;
  #hasFailure: boolean = false;
  #hasListenerFailed: boolean = false;
  readonly #end: Promise<RunResult>;
  #resolve: (result: RunResult) => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;

  /** @throws EngineError `bad_options` if something is missing that the rollback needs */
  constructor(options: WorkflowRunnerOptions) {
    const { plan, checkpoints, clock, cluster, owner, taken, stopOnError, concurrency } = options;
    this.#options = options;
    this.#log = new RunLog(clock, (lines) => owner.write(lines));
    const advised = (line: LogLine): LogLine =>
      line.todo && this.#undoesAtOnce(line.checkpoint) ? { ...line, todo: `${line.todo} ${undoneAtOnce}` } : line;
    this.#jobs = new JobCalls(cluster, (lines) => this.#write(lines.map(advised)));
    this.#compensation = new Compensation({ ...options, call: (...call) => this.#runRequiredJob(...call) });
    this.#compensation.check(taken, plan.kept);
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
    this.#mayRunUntil = clock.now() + jobsEndAfter(taken);
    this.#end = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // It may fail while nobody waits for the end yet.
    this.#end.catch(() => undefined);
  }

  /** Records that the execution has begun. */
  async begin(listed: ListedRun): Promise<void> {
    const { owner, taken, isDryRun, plan, renewed, resources, onStep } = this.#options;
    for (const step of this.#steps.values()) this.#notify(step.name, () => onStep(step, this.#progress.percent));
    if (taken.isOpened === true) return;
    const recorded = { mayRun: this.#mayRun, renewed, resources: [...resources], steps: [...this.#steps.keys()] };
    if (isDryRun) await owner.rehearse(plan.kept);
    else await owner.note([{ is: 'status', status: 'running', ...recorded, listed }]);
  }

  /**
   * Cleans up what earlier executions have left, goes back as far as the plan says, and runs the rest.
   * @throws EngineError `failed` if it cannot go back; `changed`, `taken_over`
   */
  async run(listing: Listing): Promise<RunResult> {
    const { isDryRun, taken, plan } = this.#options;
    this.#listing = listing;
    try {
      if (!isDryRun) await this.#compensation.goBack(taken, plan.kept);
    } catch (error) {
      if (!(error instanceof EngineError && ['failed', 'cancelled'].includes(error.code))) throw error;
      await this.#close(error.code === 'failed' ? 'failed' : 'cancelled', listing);
      if (error.code === 'failed') throw error;
      return { status: 'cancelled', failed: [] };
    }
    const early = this.#early ?? [];
    this.#early = undefined;
    // A cancel counts more than a pause, and the first event may end the execution.
    this.#take(early.find(({ is }) => is === 'cancel') ?? early[0] ?? { is: 'begin' });
    const result = await this.#end;
    await this.#close(this.#refusal ? 'failed' : result.status, listing);
    if (this.#refusal) throw this.#refusal;
    return result;
  }

  async #close(status: RunStatus, listing: Listing): Promise<void> {
    const { owner, isDryRun } = this.#options;
    shared.counter('muster_runs_ended_total').of(status).add();
    await this.#log.flush();
    if (isDryRun) return this.#report();
    const listed = this.#ended ?? listing.entry(status);
    if (this.#ended === undefined) await Promise.all([this.#report(), owner.note([this.#statusOf(listed)])]);
    else this.#dropReport();
    await listing.send(listed);
  }

  #statusOf(listed: ListedRun): RunEvent {
    return { is: 'status', status: listed.status, mayRun: this.#mayRun, listed };
  }

  /** Handles a command from the user of the engine, or from another process. */
  command(command: Command): void {
    if (command.is === 'level') return this.#log.level(command.checkpoint, command.level);
    if (this.#early === undefined) this.#take({ is: command.is });
    else this.#early.push({ is: command.is });
    if (command.is === 'cancel') this.#cancel.abort(new EngineError('cancelled'));
  }

  /** The run belongs to another process now, or nobody knows what its owner has recorded: nothing of this one may go on. */
  abandon(error: unknown): void {
    this.#reject(error);
    this.#cancel.abort(error);
    this.#take({ is: 'cancel' });
  }

  get #mayRun(): boolean {
    return this.#mayRunUntil > this.#options.clock.now();
  }

  /** Runs a job without which the run cannot go on. @throws EngineError `failed`, `cancelled` */
  async #runRequiredJob(job: string, checkpoint: string, args: unknown, needsValue: boolean = false): Promise<unknown> {
    const { clock, owner } = this.#options;
    const { signal } = this.#cancel;
    for (let attempt = 1; ; attempt += 1) {
      // Two jobs must never change the same thing.
      const left = this.#mayRunUntil - clock.now();
      if (left > 0) await pause(left, { clock, signal, holdsProcess: true });
      await owner.confirm(signal);
      signal.throwIfAborted();
      const ended = await this.#call(job, checkpoint, { args, attempt, signal, dropsValue: !needsValue });
      if (ended.is === 'done') return ended.outcome.value;
      signal.throwIfAborted();
      if (ended.isLost && attempt <= maxRepetitions) continue;
      const error = new EngineError('failed', { detail: `${checkpoint}: ${ended.message}` });
      throw Object.assign(error, adviceForQueue([ended.error]));
    }
  }

  async #call(
    job: string,
    checkpoint: string,
    call: {
      readonly args: unknown;
      readonly attempt: number;
      readonly signal: AbortSignal;
      readonly dropsValue: boolean;
    },
  ): Promise<Ended> {
    const { run, isDryRun, checkpoints, owner, taken, secrets, clock } = this.#options;
    const { args, attempt, signal, dropsValue } = call;
    const { reads, writes, timeout = Infinity } = checkpoints.get(checkpoint) ?? {};
    const isUndoing = !checkpoints.has(checkpoint) && checkpoint.endsWith(':undo');
    const copy = { ...(isDryRun && { isDryRun }), ...(isUndoing && { isUndoing }) };
    const scope = { ...(reads && { reads }), ...(writes && { writes }), ...copy };
    const where = { run, id: taken.id, checkpoint, fence: owner.fence, attempt };
    const isOutside = !checkpoints.has(checkpoint) || this.#compensation.begunOf(checkpoint) !== undefined;
    const jobCall: JobCall = {
      job,
      request: {
        do: 'run',
        attempt: where,
        args,
        scope,
        isDryRun,
        before: [],
        dropsValue,
        awaitsKill: isOutside,
        ...(checkpoints.get(checkpoint)?.job === job && this.#options.unchecked.has(job) && { isUnchecked: true }),
        ...(timeout < Infinity && { timeout }),
        ...(secrets && { secrets }),
      },
      signal,
      repeatsConflict: () => this.#execution.repeatsConflict(checkpoint),
      onNotice: ({ percent, text }, node) =>
        this.#show(checkpoint, {
          node,
          ...(percent !== undefined && { percent }),
          ...(text !== undefined && { text }),
        }),
    };
    const ended = await (isOutside ? this.#whileHeld(jobCall) : this.#jobs.run(jobCall));
    if (ended.is === 'failed' && ended.mayRun === true) this.#mayRunUntil = clock.now() + surelyDeadAfter(defaults);
    return ended;
  }

  /** Runs a job that must not go on while another process undoes it. */
  async #whileHeld(call: JobCall): Promise<Ended> {
    const contact = await this.#options.owner.contact(call.signal);
    if (call.signal.aborted) return { is: 'failed', isLost: false, message: 'it was cancelled', node: '' };
    const stop = new AbortController();
    const forgets = [call.signal, contact].map((signal) => onAbort(signal, () => stop.abort(signal.reason)));
    const ended = await this.#jobs.run({ ...call, signal: stop.signal });
    for (const forget of forgets) forget();
    // Only an error of its own says whether it is final.
    if (ended.is === 'done' || ended.isFinal !== undefined || !contact.aborted || call.signal.aborted) return ended;
    const message = 'The attempt was killed, since the node that keeps the run is out of reach';
    const todo = 'Check that node, and the way to it. The run goes on when it answers.';
    this.#logProblem(call.request.attempt.checkpoint, { node: ended.node, message, todo, fields: { code: 'down' } });
    return { ...ended, isLost: true, message };
  }

  #take(event: ExecutionEvent): void {
    const effects = this.#execution.take(event);
    if ('name' in event) this.#show(event.name, event.is === 'committed' ? { percent: 100 } : {});
    // Without a reason, each abort would make an error with its stack.
    if (!this.#execution.mayStart) this.#stopDelays.abort('stopped');
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    if (effect.do === 'end') return this.#resolve({ status: effect.status, failed: effect.failed });
    const { name, attempt } = effect;
    this.#show(name, { attempt });
    if (effect.do === 'stop') return;
    const work = effect.do === 'start' ? this.#start(name, attempt) : this.#commit(name);
    work.catch((error: unknown) => this.#refused(name, error)).catch((error: unknown) => this.abandon(error));
  }

  async #start(name: string, attempt: number): Promise<void> {
    const { clock, isDryRun, owner } = this.#options;
    const checkpoint = this.#checkpoint(name);
    // Without a failure, the owner has just answered: a checkpoint starts when the execution has begun, or another one is completed.
    if (this.#hasFailure) {
      const { signal } = this.#stopDelays;
      if (attempt > 1 && checkpoint.retryDelay > 0)
        await pause(checkpoint.retryDelay, { clock, signal, holdsProcess: true });
      await owner.confirm(signal);
      if (!this.#execution.mayStart) return this.#take({ is: 'stopped', name });
    }
    this.#cancel.signal.throwIfAborted();
    if (!isDryRun) await this.#compensation.begin(checkpoint);
    this.#cancel.signal.throwIfAborted();
    const began = clock.now();
    const ended = await this.#attempt(checkpoint, attempt);
    if (ended.node !== '') this.#show(name, { node: ended.node });
    this.#cancel.signal.throwIfAborted();
    shared
      .histogram('muster_run_checkpoint_duration_seconds')
      .of(name)
      .observe(clock.now() - began);
    const failures = shared.counter('muster_run_checkpoint_failures_total').of(name);
    if (ended.is === 'done') {
      this.#outcomes.set(name, ended.outcome);
      return this.#take({ is: 'returned', name });
    }
    failures.add();
    await this.#failed(
      name,
      { again: ended.isLost, isConflict: ended.isConflict, isFinal: ended.isFinal },
      ended.error,
    );
  }

  async #attempt({ name, job, args, timeout }: Checkpoint, attempt: number): Promise<Ended> {
    if (timeout === Infinity)
      return this.#call(job, name, { args, attempt, signal: this.#cancel.signal, dropsValue: true });
    const stop = new AbortController();
    const forget = onAbort(this.#cancel.signal, () => stop.abort(this.#cancel.signal.reason));
    // With this reason, the node counts the attempt as failed.
    const expire = (): void => stop.abort(new ClusterError('deadline', `The time limit of ${timeout} ms is over.`));
    const timer = this.#options.clock.after(timeout, expire);
    try {
      const ended = await this.#call(job, name, { args, attempt, signal: stop.signal, dropsValue: true });
      if (ended.is === 'failed' && stop.signal.aborted && !this.#cancel.signal.aborted)
        this.#logProblem(name, {
          node: ended.node,
          message: `The attempt was killed at its time limit of ${timeout} ms`,
          fields: { code: 'timeout' },
          todo: 'Raise `timeout`, or find out why the checkpoint takes so long.',
        });
      return ended;
    } finally {
      timer.cancel();
      forget();
    }
  }

  async #commit(name: string): Promise<void> {
    const { draft, ran, read } = this.#outcomes.get(name) ?? {};
    this.#outcomes.delete(name);
    const { owner, codeOf, isDryRun } = this.#options;
    if (draft === undefined) throw new Error(`The checkpoint ${name} has no result.`);
    if (isDryRun) await owner.commit(draft);
    else {
      const checkpoint = this.#checkpoint(name);
      const code = { ...codeOf(checkpoint.job), ...(ran?.parsed !== undefined && ran) };
      const undo = this.#compensation.begunOf(name);
      const step = { name, fingerprint: fingerprintOf(checkpoint, code), tokens: undo?.before ?? {}, undo };
      const lines = await this.#log.drain();
      try {
        const followers = this.#completedBehind(name);
        const isLast = this.#execution.isLast && followers === undefined && this.#refusal === undefined;
        const listed = isLast ? this.#listing?.entry('completed') : undefined;
        const end = listed && { event: this.#statusOf(listed), view: this.#finalView() };
        const answer = await owner.complete({ draft, step: { ...step, read, followers }, lines, end });
        if (answer === 'ended') this.#ended = listed;
        else this.#refuseOutdated(name, answer);
        if (draft.operations.length > 0) this.#warnOfDoubted(name, followers ?? []);
      } catch (error) {
        this.#log.giveBack(lines);
        throw error;
      }
    }
    this.#take({ is: 'committed', name });
  }

  /** The last report. No earlier one may follow it. */
  #finalView(): RunView {
    this.#dropReport();
    return { percent: 100, steps: [...this.#steps.values()].map((step) => ({ ...step, state: 'done', percent: 100 })) };
  }

  #completedBehind(name: string): string[] | undefined {
    const { steps, kept } = this.#options.plan;
    if (kept === 0 || steps.findLast((step) => step.does === 'keep' || step.name === name)?.name === name)
      return undefined;
    return [...followersOf(name, steps)].filter((each) => this.#execution.stateOf(each) === 'done');
  }

  #warnOfDoubted(name: string, followers: readonly string[]): void {
    const doubted = followers.filter((each) => this.#options.mayHaveRead.has(each));
    if (doubted.length === 0) return;
    const message = `The checkpoint ${name} has changed the document. These later ones stay completed, since there is no record of what they have read: ${doubted.join(', ')}.`;
    const todo = `If they depend on the change, repeat them with execute({ from: '${name}' }).`;
    this.#logProblem(name, { level: 'warn', message, todo });
    warn(`${message} ${todo}`);
  }

  /**
   * Stops the execution if a checkpoint has outdated completed ones. Repeating them would undo work and run `name`
   * again, which the plan has not announced.
   */
  #refuseOutdated(name: string, outdated: readonly string[]): void {
    if (outdated.length === 0 || this.#options.keepsChanged) return;
    const todo = `To repeat the run from ${outdated[0]}, with ${name} first, pass \`changed: 'again'\` or \`--changed again\`. Or accept each of them.`;
    const detail = outdated.map((each) => `${each} ${outdatedBy(name)}`).join('; ');
    this.#refusal = new EngineError('changed', { detail, todo });
    this.#logProblem(name, { message: this.#refusal.text, todo });
    this.#take({ is: 'pause' });
  }

  /** A checkpoint could not be prepared or committed. */
  async #refused(name: string, error: unknown): Promise<void> {
    if (!this.#explain(name, error)) return;
    const isConflict = error instanceof EngineError && error.code === 'conflict';
    await this.#failed(name, { again: isConflict, isConflict });
  }

  /**
   * Handles a failed attempt. Its resources are restored at once, since others may write to them before the next
   * execution.
   */
  async #failed(name: string, failure: Failure, thrown?: FailureText): Promise<void> {
    this.#hasFailure = true;
    this.#options.onFailure(name, thrown);
    if (this.#undoesAtOnce(name) && !this.#cancel.signal.aborted)
      await this.#compensation.clean(name).catch((error: unknown) => this.#explain(name, error));
    this.#take({ is: 'failed', name, ...failure });
  }

  #undoesAtOnce(name: string): boolean {
    return (this.#compensation.begunOf(name)?.resources.length ?? 0) > 0 && !this.#checkpoint(name).deferUndo;
  }

  /** Logs why a checkpoint cannot go on. False: the execution cannot either. */
  #explain(name: string, error: unknown): boolean {
    const isSure = error instanceof EngineError ? error.code !== 'taken_over' : !isUnanswered(error);
    if (!isSure) this.abandon(error);
    else if (!(error instanceof EngineError)) this.#logProblem(name, { message: messageOf(error) });
    else if (error.code !== 'cancelled') {
      const { text: message, todo, conflicts } = error;
      const isRepeated = error.code === 'conflict' && this.#execution.repeatsConflict(name);
      const fields = conflicts.length > 0 && { fields: { conflicts } };
      this.#logProblem(name, { message, todo, ...fields, ...(isRepeated && repeated) });
    }
    return isSure;
  }

  #logProblem(checkpoint: string, line: Pick<LogLine, 'message'> & Partial<LogLine>): void {
    const { attempt = 0, node = '' } = this.#steps.get(checkpoint) ?? {};
    const todo = 'Remove the cause, and execute the run again: it continues here.';
    const whole: LogLine = { checkpoint, attempt, node, number: 0, time: wallClock(), level: 'error', todo, ...line };
    this.#write([whole]);
  }

  #write(lines: readonly LogLine[]): void {
    const { onLine, isDryRun } = this.#options;
    const kept = this.#log.add(isDryRun ? lines.map((line) => ({ ...line, isDryRun })) : lines);
    for (const line of kept) this.#notify(line.checkpoint, () => onLine(line));
  }

  /** Calls a listener. Its error must not count as one of the checkpoint, which may be completed. */
  #notify(checkpoint: string, tell: () => void): void {
    try {
      tell();
    } catch (error) {
      if (this.#hasListenerFailed) return;
      this.#hasListenerFailed = true;
      const { message, stack } = textOf(error, formsOf(this.#options.secrets));
      this.#logProblem(checkpoint, {
        level: 'warn',
        message: `A listener of the execution has thrown: ${message}`,
        fields: { stack },
        todo: 'Correct the listener. The run goes on.',
      });
    }
  }

  #show(name: string, change: Partial<StepView>): void {
    const step = this.#steps.get(name);
    if (step === undefined) return;
    const state = this.#execution.stateOf(name);
    if (state === step.state && Object.keys(change).length === 0) return;
    const next = { ...step, ...change, state };
    this.#steps.set(name, next);
    this.#notify(name, () => this.#options.onStep(next, this.#progress.take(name, next.percent)));
    // A report lists all steps, so its share of the time would grow with their number.
    this.#timer ??= this.#options.clock.after(Math.max(reportMs, this.#steps.size), () => void this.#report());
  }

  /** Sends the progress to the owner, for observers. A lost report does no harm, since the next one is complete. */
  async #report(): Promise<void> {
    this.#dropReport();
    const view: RunView = { percent: this.#progress.percent, steps: [...this.#steps.values()] };
    await this.#options.owner.report(view).catch(() => undefined);
  }

  #dropReport(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #checkpoint(name: string): Checkpoint {
    const checkpoint = this.#options.checkpoints.get(name);
    if (checkpoint === undefined) throw new Error(`The run has no checkpoint ${name}.`);
    return checkpoint;
  }
}

/** The owner may have recorded a message that has failed like this. A checkpoint that is completed must not be undone as failed. */
function isUnanswered(error: unknown): boolean {
  return error instanceof ClusterError && error.code !== 'not_serializable';
}
