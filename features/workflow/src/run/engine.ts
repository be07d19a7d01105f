/**
 * `Engine`, with which a service registers the checkpoints (steps) of a workflow, and plans or executes it.
 *
 * `execute` locks the run (`Ownership`), asks the nodes for the steps' code (`#survey`), makes a plan (`planOf`), and
 * passes it to a `WorkflowRunner`. `accept` and `markDone` correct the record without running anything. The base class
 * `Run` has the methods that need no registered steps.
 */
import { untracedActor } from '@muster/actor/builtin';
import {
  aFunction,
  anInteger,
  aSwitch,
  aText,
  checkOptions,
  isDoneWithin,
  isObject,
  oneOf,
  wallClock,
  refuseUnknown,
  within,
  type Rules,
} from '@muster/base';
import { EngineError, type RunResult } from '../errors.ts';
import type { Changes } from '../plan/changes.ts';
import { changesOf, hashOf } from '../plan/changes.ts';
import type { RunStatus } from '../plan/execution.ts';
import type { Plan, Planning, PlanOptions, StartingPoint } from '../plan/plan.ts';
import { planOf, startingPoints } from '../plan/plan.ts';
import type { CheckpointOptions } from '../plan/registration.ts';
import { aName, bad, copyOf, Registrations } from '../plan/registration.ts';
import type { Amendment } from './amendment.ts';
import { amendment } from './amendment.ts';
import { WorkflowRunner } from './workflow-runner.ts';
import type { Described, DescriptionCache } from './describe.ts';
import { cacheOf, checkAgreement, checkRecord, describe } from './describe.ts';
import type { EngineCluster } from './job-calls.ts';
import type { Facts, Taken } from './live-run.ts';
import { runsKind, type ActorLike } from './owner-client.ts';
import type { WaitOptions } from './ownership.ts';
import { Ownership } from './ownership.ts';
import { jobsEndAfter, newRunId, thisProcess, waiting } from './presence.ts';
import type { RunOptions } from './run.ts';
import { listKey, listMs, listRuns, Run } from './run.ts';
import { RunHandle } from './run-handle.ts';
import type { ListedRun, Command, ResourceOptions, Resources } from './records.ts';
import type { Opening } from './runs.ts';

/** Options of `new Engine`. */
export interface EngineOptions extends RunOptions {
  /** The command line with which `muster runs resume` continues the run. Default: none. */
  readonly command?: readonly string[] | undefined;
}

/** Options of `engine.execute`. */
export interface ExecuteOptions extends PlanOptions {
  /** Run the checkpoints with `ctx.isDryRun`, and keep nothing of what they do to the document. Default: false. */
  readonly dryRun?: boolean | undefined;
  /** Start nothing more after a failure. Otherwise, all checkpoints run that do not wait for a failed one. Default: true. */
  readonly stopOnError?: boolean | undefined;
  /** Checkpoints that run at the same time. Default 8. */
  readonly concurrency?: number | undefined;
  /** Take the run from a process that still has it. A dry run never does. Default: false. */
  readonly takeOver?: boolean | undefined;
  /** Asked before anything is undone. Unless it answers true, the execution fails with `cancelled`, and nothing has changed. */
  readonly confirm?: ((plan: Plan) => boolean | Promise<boolean>) | undefined;
}

const rules: Rules<ExecuteOptions> = {
  from: aText,
  pauseBefore: aText,
  backTo: aText,
  changed: oneOf('again', 'keep', 'refuse'),
  dryRun: aSwitch,
  stopOnError: aSwitch,
  concurrency: anInteger(1),
  takeOver: aSwitch,
  confirm: aFunction,
};

const resourceRules: Rules<ResourceOptions> = {
  snapshot: aText,
  restore: aText,
  discard: aText,
  args: { holds: isObject, is: 'an object' },
  moved: aSwitch,
};

/**
 * Like `listMs`, inside a job, whose end would cancel the message. Another copy of the service has taken over the list
 * by then.
 */
const jobListMs = 15_000;
/** Milliseconds for which the cancel of a run that is opening waits for its owner, and then for the list. */
const withdrawMs = 500;

/** Holds the commands for an execution until it has a runner. */
interface Commands {
  readonly early: Command[];
  readonly cancel: AbortController;
  runner?: WorkflowRunner;
}

/** The job in which the engine runs. */
interface HostJob {
  readonly isQueued: boolean;
  /** Its `ctx.queued`. Nodes of 0.6 do not say that. */
  readonly queued?: () => ListedRun['job'];
}

type Survey = Planning & Described & { readonly changes: Changes };

/** The beginning of a new run, and what its plan is made from. */
interface Prepared {
  readonly survey: Survey;
  readonly opening: Opening;
}

/**
 * A run of checkpoints over a document. Stop it, look at it, and continue where it was, in this process or another one.
 * @example
 * const engine = new Engine(cluster, { run: 'release-42' });
 * engine.register('build', { args: { version: 42 } });
 * engine.register('publish');
 * await engine.execute().done;
 */
export class Engine extends Run {
  readonly #cluster: EngineCluster;
  readonly #command: readonly string[] | undefined;
  readonly #registrations: Registrations = new Registrations();
  readonly #resources: Map<string, ResourceOptions> = new Map();
  #isRunning: boolean = false;

  constructor(cluster: EngineCluster, options: EngineOptions) {
    super(cluster, options);
    this.#cluster = cluster;
    this.#command = options.command;
  }

  /**
   * Adds a checkpoint: an export of the jobs module that `checkpoint()` has made.
   * @example
   * engine.register('install', { args: { machine: 'a' }, writes: ['/machines/a'], retry: 2 });
   * @throws EngineError `bad_options`
   */
  register(name: string, options: CheckpointOptions = {}): this {
    this.#assertIdle();
    for (const resource of Array.isArray(options.resources) ? options.resources : [])
      if (!this.#resources.has(resource)) throw bad(`"${name}" names the resource "${resource}", which is not there`);
    this.#registrations.add(name, options);
    return this;
  }

  /**
   * Adds something outside of the document that goes back with it. Checkpoints that change it name it in `resources`.
   * @example
   * engine.resource('site', { snapshot: 'keepFolder', restore: 'restoreFolder', args: { folder } });
   * @throws EngineError `bad_options`
   */
  resource(name: string, options: ResourceOptions): this {
    this.#assertIdle();
    if (!aName.holds(name)) throw bad(`the name of a resource must be ${aName.is}`);
    checkOptions(options, resourceRules, { of: `the resource "${name}"` });
    for (const job of ['snapshot', 'restore'] as const)
      if (!aText.holds(options[job])) throw bad(`the resource "${name}" needs \`${job}\`, the name of a checkpoint`);
    const resource = copyOf({ ...options });
    if (hashOf(this.#resources.get(name) ?? resource) !== hashOf(resource))
      throw bad(`there is a resource "${name}" already, with other options; give each resource a name of its own`);
    this.#resources.set(name, resource);
    return this;
  }

  /**
   * Returns what `execute` would do, and why. It runs nothing.
   * @example
   * console.log(String(await engine.plan({ from: 'install' })));
   * @throws EngineError `bad_options`, `changed`, `unknown_run`
   */
  async plan(options: PlanOptions = {}): Promise<Plan> {
    checkOptions(options, rules, { of: 'plan' });
    if (options.backTo !== undefined) await this.#checkKnown();
    return this.#plan(await this.#survey(await this.facts()), options);
  }

  /**
   * Checks that the run exists. This must precede taking it, which would create it. @throws EngineError `unknown_run`
   */
  async #checkKnown(): Promise<void> {
    const { status, completed } = await this.overview();
    if (status === 'unknown' && completed.length === 0) throw new EngineError('unknown_run', { detail: this.run });
  }

  async #plan(survey: Survey, options: PlanOptions, signal?: AbortSignal): Promise<Plan> {
    await checkAgreement(this.#cluster, survey, options.changed, signal);
    return planOf(survey, options, survey.changes);
  }

  /** Each checkpoint, and whether the run can start there. */
  async resumable(): Promise<StartingPoint[]> {
    return startingPoints(await this.#survey(await this.facts()));
  }

  /**
   * Lets a completed checkpoint stay completed as it is registered now, or although it is not registered any more.
   * @throws EngineError `bad_options` if it is not completed, `busy`, `changed` while nodes have different code, `unknown_run`
   */
  async accept(name: string, options: WaitOptions = {}): Promise<void> {
    refuseUnknown(options, ['signal', 'onWait'], 'accept');
    await this.#amend(name, false, options);
  }

  /**
   * Completes a checkpoint without running it, since its work was done by hand. Nothing that it has half done is undone.
   * @throws EngineError `bad_options` if it waits for one that is not completed, `busy`, `changed` while nodes have different code
   */
  async markDone(name: string, options: WaitOptions = {}): Promise<void> {
    refuseUnknown(options, ['signal', 'onWait'], 'markDone');
    await this.#amend(name, true, options);
  }

  async #amend(name: string, completes: boolean, { signal, onWait }: WaitOptions): Promise<void> {
    this.#assertIdle();
    if (completes) await this.#checkFirst(name, signal);
    else await this.#checkKnown();
    const common = { run: this.run, cluster: this.#cluster, clock: this.clock };
    const { owner, taken } = await Ownership.take({ ...common, signal, onWait });
    try {
      const { step, renewed, status } = await this.#amendment(taken, name, completes, signal);
      if (step !== undefined) {
        // Later checkpoints would not know of its last attempt.
        await owner.outlive(taken, signal);
        if (signal?.aborted === true) throw new EngineError('cancelled', { todo: 'Nothing was changed.' });
        await owner.complete({ draft: { id: `done ${name}`, from: 0, operations: [] }, step, lines: [] });
        // The report of the last execution shows it as failed or waiting.
        await owner.report(undefined);
      }
      // A resume with the earlier command would find changed what was accepted with this one.
      const isNew = status !== taken.status || this.#command !== undefined;
      const listed = isNew ? this.#entry(status, await this.#pauseAhead(taken, step?.name)) : taken.listed;
      await owner.note([{ is: 'status', status, mayRun: taken.mayRun === true, renewed, listed }]);
      if (listed !== undefined) await this.#list(listed);
    } finally {
      await owner.close();
    }
  }

  async #amendment(taken: Taken, name: string, completes: boolean, signal?: AbortSignal): Promise<Amendment> {
    const survey = await this.#survey(taken);
    const made = amendment(survey, taken, name, completes);
    for (const step of made.step ? [made.step] : made.renewed) await checkRecord(this.#cluster, survey, step, signal);
    return made;
  }

  /** Whether a run may begin with this checkpoint marked as done. Taking the run would store it. @throws as `amendment` */
  async #checkFirst(name: string, signal?: AbortSignal): Promise<void> {
    const facts = await this.facts();
    if (facts.fence === 0) await this.#amendment(facts as Taken, name, true, signal);
  }

  /** The pause that the last execution has not reached, unless it is before the checkpoint that is `done` now. */
  async #pauseAhead({ listed }: Taken, done?: string): Promise<string | undefined> {
    const { pauseBefore } =
      listed ?? (await this.#soon(listRuns(this.#cluster)))?.find(({ name }) => name === this.run) ?? {};
    return pauseBefore === done ? undefined : pauseBefore;
  }

  /**
   * Runs what is not completed.
   * @example
   * const handle = engine.execute({ pauseBefore: 'publish' });
   * handle.on('progress', (percent) => console.log(percent));
   * const { status } = await handle.done;
   * @throws EngineError `bad_options` for wrong options, `busy` if this engine executes the run already
   */
  execute(options: ExecuteOptions = {}): RunHandle {
    checkOptions(options, rules, { of: 'execute' });
    this.#assertIdle();
    this.#isRunning = true;
    const commands: Commands = { early: [], cancel: new AbortController() };
    const start = async (handle: RunHandle, accept: () => void): Promise<RunResult> => {
      let prepared: Prepared | undefined;
      try {
        prepared = await this.#prepare(options, commands.cancel.signal);
        return await this.#execute(options, prepared, handle, commands, accept);
      } catch (error) {
        if (commands.runner !== undefined || !commands.cancel.signal.aborted) throw error;
        if (prepared !== undefined) await this.#withdraw(prepared.opening);
        return { status: 'cancelled', failed: [] };
      } finally {
        this.#isRunning = false;
      }
    };
    return new RunHandle(start, (command) => pass(command, commands));
  }

  async #execute(
    options: ExecuteOptions,
    prepared: Prepared | undefined,
    handle: RunHandle,
    commands: Commands,
    accept: () => void,
  ): Promise<RunResult> {
    const { dryRun: isDryRun = false, stopOnError = true, concurrency = 8, takeOver = false, confirm } = options;
    const { signal } = commands.cancel;
    const common = { run: this.run, cluster: this.#cluster, clock: this.clock, isDryRun };
    if (options.backTo !== undefined) await this.#checkKnown();
    const lost = new AbortController();
    const { owner, taken } = await Ownership.take({
      ...{ ...common, isForced: takeOver && !isDryRun, signal },
      opening: prepared?.opening,
      onCommand: (command) => pass(command, commands),
      onWait: (message) => tell(handle, message),
      onLoss: (error) => (lost.abort(error), commands.runner?.abandon(error)),
    });
    try {
      const opened = taken.isOpened === true ? prepared : undefined;
      const survey = opened?.survey ?? (await this.#survey(taken, signal));
      const plan = await this.#plan(survey, options, signal);
      const runner = new WorkflowRunner({
        ...common,
        owner,
        taken,
        plan,
        stopOnError,
        keepsChanged: options.changed === 'keep',
        concurrency,
        resources: this.#resources,
        secrets: this.secrets,
        codeOf: survey.codeOf,
        missing: survey.missing,
        unchecked: survey.unchecked,
        renewed: survey.changes.renewed,
        mayHaveRead: new Set(survey.completed.flatMap(({ name, mayHaveRead }) => (mayHaveRead ? name : []))),
        checkpoints: new Map(survey.checkpoints.map((checkpoint) => [checkpoint.name, checkpoint])),
        onStep: (step, percent) => handle.tell(step, percent),
        onLine: (line) => void handle.emit('line', line),
        onFailure: (name, error) => handle.noteFailure(name, error),
      });
      if (confirm !== undefined && !isDryRun && plan.undo.length + plan.clean.length > 0) {
        const answer: unknown = await within(Promise.resolve(confirm(plan)), { signal });
        if (answer !== true) commands.cancel.abort();
      }
      // Going back comes no nearer to an earlier pause.
      const isBack = options.backTo !== undefined && !isDryRun;
      const ahead = isBack ? await this.#pauseAhead(taken) : options.pauseBefore;
      signal.throwIfAborted();
      // The owner would still take its messages, but would give the run to the next process that asks.
      lost.signal.throwIfAborted();
      if (options.changed === undefined) tellOfKept(handle, plan, survey.changes);
      commands.runner = runner;
      for (const command of commands.early) runner.command(command);
      const running = opened?.opening.event.listed ?? this.#entry('running', ahead);
      await runner.begin(running);
      if (!isDryRun && jobsEndAfter(taken) > 0) tell(handle, waiting(jobsEndAfter(taken)));
      const listed = (isDryRun ? Promise.resolve() : this.#list(running)).then(accept);
      const result = await runner.run({
        entry: (status) => {
          const isThere = status === 'paused' && handle.view.steps.every(({ state }) => state !== 'waiting');
          return this.#entry(status, isThere && !isBack ? undefined : ahead);
        },
        send: (entry) => listed.then(() => this.#list(entry)),
      });
      await listed;
      return result;
    } finally {
      await owner.close();
    }
  }

  /**
   * Prepares the execution as if the run were new, so that its owner can record the beginning together with the lock.
   * Undefined: the options need the run's record, or this process has described nothing yet, as one that only resumes.
   */
  async #prepare(options: ExecuteOptions, signal: AbortSignal): Promise<Prepared | undefined> {
    const { dryRun, from, backTo, pauseBefore } = options;
    if (dryRun === true || (from ?? backTo ?? pauseBefore) !== undefined || !this.#cache?.size) return undefined;
    const survey = await this.#survey({ completed: [] }, signal);
    const listed = this.#entry('running', undefined);
    const resources = this.registered;
    const steps = survey.checkpoints.map(({ name }) => name);
    const event = { is: 'status', status: 'running', mayRun: false, resources, steps, listed } as const;
    return { survey, opening: { id: newRunId(), event } };
  }

  /**
   * Records the cancel of a run whose opening may be stored, now or when a stalled store answers again. The owner
   * finishes that even if the wait for it ends first.
   */
  async #withdraw(opening: Opening): Promise<void> {
    const bounds = { ms: withdrawMs, clock: this.clock };
    const withdraw = async (): Promise<void> => {
      const entry = await this.client.value('withdraw', opening);
      if (entry !== undefined) await this.#list(entry as ListedRun);
    };
    if (await isDoneWithin(withdraw(), bounds).catch(() => false)) return;
    // This process may end before the answer, and `removeRuns` finds only listed runs.
    const to: ListedRun = { ...opening.event.listed, status: 'cancelled' };
    await within(this.#lister.call('relist', { to }, { timeout: Infinity }), bounds).catch(() => undefined);
  }

  get #cache(): DescriptionCache | undefined {
    return cacheOf(this.#cluster, this.#job !== undefined);
  }

  /** Undefined: the cluster handle is not that of a job. */
  get #job(): HostJob | undefined {
    return Reflect.get(this.#cluster.actor(runsKind, this.run), Symbol.for('muster.job')) as HostJob | undefined;
  }

  #entry(status: RunStatus, pauseBefore: string | undefined): ListedRun {
    const command = this.#command && { command: this.#command };
    const host = this.#job;
    const queued = status === 'running' && { isQueued: host?.isQueued === true };
    const job = host?.queued?.();
    const origin = {
      ...command,
      ...queued,
      ...(job && { job: { queue: job.queue, id: job.id, addedAt: job.addedAt } }),
    };
    const run: ListedRun = { name: this.run, status, by: thisProcess(), time: wallClock(), ...origin };
    return pauseBefore === undefined ? run : { ...run, pauseBefore };
  }

  async #list(entry: ListedRun): Promise<void> {
    await this.#soon(this.#lister.call('list', entry, { timeout: Infinity }));
  }

  get #lister(): ActorLike {
    return untracedActor(this.#cluster.actor(runsKind, listKey));
  }

  /** Bounds the wait for the list of runs, which may be on an unavailable node. */
  #soon<T>(answer: Promise<T>): Promise<T | undefined> {
    const ms = this.#job === undefined ? listMs : jobListMs;
    return within(answer, { ms, clock: this.clock }).catch(() => undefined);
  }

  /** @throws EngineError `bad_options` with what is wrong with a checkpoint; then nothing runs */
  async #survey(facts: Omit<Facts, 'node'>, signal?: AbortSignal): Promise<Survey> {
    if (facts.isRemoved === true) throw bad(`the run "${this.run}" is partly removed; remove it again`);
    const checkpoints = this.#registrations.checkpoints();
    const described = await describe({
      cluster: this.#cluster,
      checkpoints,
      resources: this.#resources,
      facts,
      cache: this.#cache,
      signal,
    });
    const { begun, undone } = facts.leftovers ?? {};
    const known = { checkpoints, completed: facts.completed, begun, undone, ...described };
    return { ...known, changes: changesOf(known) };
  }

  protected override get registered(): Resources {
    return [...this.#resources];
  }

  protected override get isDefined(): boolean {
    return this.#registrations.size > 0;
  }

  #assertIdle(): void {
    if (this.#isRunning) throw new EngineError('busy', { detail: 'this engine executes the run now' });
  }
}

/** Tells the user which changed checkpoints are kept, since the user may expect them to run again. */
function tellOfKept(handle: RunHandle, { steps }: Plan, { changed }: Changes): void {
  for (const { name, does, why } of steps) if (does === 'keep' && changed.has(name)) tell(handle, `${name}: ${why}`);
}

/**
 * Emits a line to the handle's listeners. It is not stored, since only the process that has the run can write its log.
 */
function tell(handle: RunHandle, message: string): void {
  try {
    handle.emit('line', { number: 1, time: wallClock(), level: 'info', message, checkpoint: '', attempt: 0, node: '' });
  } catch {
    // The run goes on if a listener throws.
  }
}

function pass(command: Command, { runner, early, cancel }: Commands): void {
  if (runner !== undefined) runner.command(command);
  else if (command.is === 'cancel') cancel.abort(new EngineError('cancelled'));
  else early.push(command);
}
