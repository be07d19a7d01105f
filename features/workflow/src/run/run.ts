/**
 * `Run`, the handle with which any process inspects, pauses, cancels or removes a workflow run by its name. Also lists
 * and removes the runs of a cluster.
 */
import { ClusterError, isObject, pause, systemClock, wallClock, refuseUnknown, within, type Clock } from '@muster/base';
import { isPassing } from '@muster/actor/builtin';
import { Document } from '../document/document.ts';
import { EngineError } from '../errors.ts';
import { aName, bad } from '../plan/registration.ts';
import { propertyOf } from './failure.ts';
import type { EngineCluster } from './job-calls.ts';
import type { Level, LineFilter, RunLine } from './lines.ts';
import type { Facts, Overview } from './live-run.ts';
import type { WithActors } from './owner-client.ts';
import { OwnerClient } from './owner-client.ts';
import type { WaitOptions } from './ownership.ts';
import { remove } from './removal.ts';
import { valuesIn } from './rows.ts';
import type { ListedRun, Command, Resources } from './records.ts';

/** Options of `new Run`. */
export interface RunOptions {
  /** The name of the run. Another process continues a run by its name. */
  readonly run: string;
  /** Checkpoints get these as `ctx.secrets`. The run stores none of them, and masks the values in its log. */
  readonly secrets?: Readonly<Record<string, string>> | undefined;
  readonly clock?: Clock | undefined;
}

/** The internal methods of a queue's handle with which a run cancels its job. */
interface JobQueue {
  find(job: ListedRun['job']): Promise<{ readonly endedAt: number | undefined } | undefined>;
  requestCancel(id: string): Promise<unknown>;
}

/** The key of the owner that lists all runs. No run can have this name. */
export const listKey = '*';

/** Milliseconds that a run waits for the list of runs. */
export const listMs = 2_000;

/** Milliseconds between two polls of a run whose owner was lost, and how many. */
const pollMs = 100;
const maxPolls = 50;

/** All runs of a cluster, the latest last. It misses executions while its node is unavailable. @throws EngineError, ClusterError */
export async function listRuns(cluster: WithActors): Promise<ListedRun[]> {
  return (await new OwnerClient(cluster, listKey).value('runs')) as ListedRun[];
}

/**
 * Removes all runs that nobody has executed for `olderThan` milliseconds, whatever their status. Resolves with their names.
 * @throws what `remove` throws for the first run that fails, after it has tried all
 */
export async function removeRuns(
  cluster: EngineCluster,
  options: { readonly olderThan: number } & Pick<RunOptions, 'secrets'> & WaitOptions,
): Promise<string[]> {
  refuseUnknown(options, ['olderThan', 'secrets', 'signal', 'onWait'], 'removeRuns');
  const { olderThan, secrets, ...waits } = options;
  if (typeof olderThan !== 'number' || !(olderThan >= 0))
    throw bad(`\`olderThan\` must be 0 or more milliseconds; got ${String(olderThan)}`);
  const old = (await listRuns(cluster)).filter(({ time }) => time <= wallClock() - olderThan);
  const removed: string[] = [];
  const errors: unknown[] = [];
  for (const { name } of old) {
    try {
      const run = new Run(cluster, { run: name, secrets });
      // It may have been executed while others were removed, or while the list was away.
      const last = (await run.overview()).listed ?? (await listRuns(cluster)).find((each) => each.name === name);
      if (last !== undefined && last.time > wallClock() - olderThan) continue;
      await run.remove(waits);
      removed.push(name);
    } catch (error) {
      if (waits.signal?.aborted === true) throw error;
      if (!(error instanceof EngineError && ['busy', 'unknown_run'].includes(error.code))) errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
  return removed;
}

/**
 * A run, whichever process executes it: look at it, pause and cancel it.
 * @example
 * const run = new Run(cluster, { run: 'release-42' });
 * for (const { checkpoint, node, message, todo } of await run.errors()) console.log(checkpoint, node, message, todo);
 */
export class Run {
  readonly run: string;
  /** The document that all checkpoints share. */
  readonly document: Document;
  protected readonly client: OwnerClient;
  protected readonly clock: Clock;
  readonly #secrets: RunOptions['secrets'];
  readonly #cluster: WithActors;

  constructor(cluster: WithActors, options: RunOptions) {
    refuseUnknown(options, ['run', 'secrets', 'clock', 'command'], 'a run');
    const { run, clock = systemClock, secrets } = options;
    if (!aName.holds(run)) throw bad(`the name of a run must be ${aName.is}`);
    if (secrets !== undefined && !isObject(secrets)) throw bad('`secrets` must be an object of texts');
    for (const [name, value] of Object.entries(secrets ?? {}))
      if (typeof value !== 'string')
        throw bad(`the secret "${name}" must be a text; it is of the type ${typeof value}`);
    this.run = run;
    this.clock = clock;
    this.#secrets = secrets && { ...secrets };
    this.#cluster = cluster;
    this.client = new OwnerClient(cluster, run, clock);
    this.document = new Document(this.client);
  }

  /** A getter, so that printing the run shows no secret. */
  protected get secrets(): RunOptions['secrets'] {
    return this.#secrets;
  }

  /** Whether this process defines the run, so that it is known before its first execution. */
  protected get isDefined(): boolean {
    return false;
  }

  /** The resources that this process has registered. */
  protected get registered(): Resources {
    return [];
  }

  protected async facts(): Promise<Facts & { readonly fence?: number }> {
    return (await this.client.records('facts')) as Facts;
  }

  /** The state of the run now. Its status is `unknown` if nobody has executed it. */
  async overview(): Promise<Overview> {
    return (await this.client.records('overview')) as Overview;
  }

  /** Yields the overview each time it changes. */
  async *follow(signal: AbortSignal = new AbortController().signal): AsyncGenerator<Overview> {
    for (let inRows: true | undefined; !signal.aborted;) {
      try {
        return yield* valuesIn(this.client.stream('follow', inRows, signal)) as AsyncGenerator<Overview>;
      } catch (error) {
        if (inRows === undefined && error instanceof ClusterError && error.code === 'not_serializable') inRows = true;
        else if (isPassing(error)) await this.#untilHeldAgain(signal);
        else throw error;
      }
    }
  }

  /** An owner that has started again does not know who executes the run, until that process has found it too. */
  async #untilHeldAgain(signal: AbortSignal): Promise<void> {
    for (let polls = 0; polls < maxPolls && !signal.aborted; polls += 1) {
      await pause(pollMs, { clock: this.clock, signal, holdsProcess: true });
      if (signal.aborted) return;
      // Without any node, the answer takes minutes.
      const seen = await within(this.overview(), { signal });
      if (seen === undefined || seen.isHeld || seen.status !== 'running') return;
    }
  }

  /** Lines of all checkpoints, from all nodes: all, or the first `count`. @throws EngineError `unknown_run` */
  async log(filter: LineFilter = {}): Promise<RunLine[]> {
    refuseUnknown(filter, ['after', 'count', 'checkpoint', 'level'], 'the log of a run');
    const lines = await this.client.log(filter);
    const isDoubtful = lines.length === 0 && (filter.after ?? 0) === 0 && !this.isDefined;
    if (isDoubtful && (await this.#isUnknown())) throw new EngineError('unknown_run', { detail: this.run });
    return lines;
  }

  /** An execution that was refused has held the run, and has left nothing in it. */
  async #isUnknown(): Promise<boolean> {
    const { status, isHeld } = await this.overview();
    return status === 'unknown' && !isHeld && (await this.client.log({ count: 1 })).length === 0;
  }

  /**
   * Yields the lines of `log`, and then new ones, until no process executes the run. @throws EngineError `unknown_run`
   */
  async *tail(filter: Omit<LineFilter, 'count'> = {}, signal?: AbortSignal): AsyncGenerator<RunLine> {
    let { after } = filter;
    for await (const { isHeld } of this.follow(signal)) {
      const lines = await this.log({ ...filter, after });
      yield* lines;
      after = lines.at(-1)?.position ?? after;
      if (!isHeld) return;
    }
  }

  /**
   * Removes the run: its document, its log, and through each resource's `discard` its snapshots. Nothing is undone, and a run of the
   * same name begins anew. The signal also ends a `discard`. @throws EngineError `unknown_run`, `busy`, `failed`, `cancelled`
   */
  async remove(options: WaitOptions = {}): Promise<void> {
    refuseUnknown(options, ['signal', 'onWait'], 'remove');
    const { signal, onWait } = options;
    const cluster = this.#cluster as EngineCluster;
    const isStored = (await this.facts()).fence !== 0 || (await this.document.children()).length > 1;
    const { run, clock, secrets, registered } = this;
    if (isStored) await remove({ cluster, run, clock, secrets, registered, signal, onWait });
    const wasListed = await new OwnerClient(cluster, listKey, clock).value('unlist', run);
    if (!isStored && wasListed !== true) throw new EngineError('unknown_run', { detail: this.run });
  }

  /** The errors of the run: who, where, and what to do. */
  errors(filter: LineFilter = {}): Promise<RunLine[]> {
    return this.log({ ...filter, level: 'error' });
  }

  /**
   * Asks the process that executes the run to cancel it. A run that is interrupted, or waits for the next attempt of its
   * queued job, is cancelled at once, and so is that job. @throws EngineError `bad_options` if there is nothing to cancel
   */
  async cancel(): Promise<void> {
    const { isHeld, status, listed } = await this.overview();
    // The job comes first, since it could begin the run again.
    const hadJob = !isHeld && status !== 'completed' && (await this.#cancelJob(listed?.job));
    const entry = await (hadJob
      ? this.client.value('jobCancelled', listed)
      : this.client.value('order', { is: 'cancel' } satisfies Command));
    if (entry === undefined) return;
    const relisted = new OwnerClient(this.#cluster, listKey, this.clock).value('list', entry);
    await within(relisted, { ms: listMs, clock: this.clock }).catch(() => undefined);
  }

  /** Returns whether the job was unfinished. Does not wait for its end, which takes a whole lease if its node is dead. */
  async #cancelJob(job: ListedRun['job']): Promise<boolean> {
    if (job === undefined) return false;
    try {
      const queue = this.#cluster.queue?.(job.queue) as JobQueue | undefined;
      const found = await queue?.find(job);
      if (found === undefined || found.endedAt !== undefined) return false;
      await queue?.requestCancel(job.id);
      return true;
    } catch (error) {
      if (propertyOf(error, 'code') !== 'unknown_queue') throw error;
      return false;
    }
  }

  /** Asks the process that executes the run to start nothing more. @throws EngineError `bad_options` */
  pause(): Promise<void> {
    return this.#send({ is: 'pause' });
  }

  /** Sets the level of the lines that are kept, of one checkpoint or of all. @throws EngineError `bad_options` */
  level(level: Level, checkpoint?: string): Promise<void> {
    return this.#send({ is: 'level', checkpoint, level });
  }

  async #send(command: Command): Promise<void> {
    await this.client.value('order', command);
  }
}
