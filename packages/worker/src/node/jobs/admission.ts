import type { Cast, CastArgs, ErrorCode } from '@muster/rexi';
import {
  ClusterError,
  formatRef,
  isLarge,
  largeValues,
  shardMoved,
  shardMoving,
  shardPartOf,
  traceOf,
} from '@muster/rexi';
import { joinsActor } from '../../actor/agent/address.ts';
import type { Executor, JobEntry } from '../../contract/executor.ts';
import type { Session } from '../sessions.ts';
import type { SessionJobs } from './job-table.ts';
import type { Job } from './job.ts';
import { isOwn, newJob, partKindOf } from './job.ts';
import type { JobsContext } from './context.ts';
import type { Limiter } from './limiter.ts';
import { LateCasts } from './late-casts.ts';
import { Limits } from './limits.ts';

export type AdmissionContext = JobsContext & { readonly limiter: Limiter };

type Part = Cast['parts'][number];

/** A cast, and what holds for all of its parts. One message may contain thousands. */
export interface Arrival {
  readonly session: Session;
  readonly cast: Cast;
  readonly now: number;
  readonly table: SessionJobs;
  /** Undefined: the node has no such job. */
  readonly entry: JobEntry | undefined;
  /** Why its lane is down. */
  readonly down: string | undefined;
  /** Why the node accepts no jobs now. */
  readonly shortage: string | undefined;
}

/** Decides which parts of a cast become jobs, and answers the others with an `exit`. */
export class Admission {
  /** New casts are refused, and the node ends after its running jobs. */
  draining = false;
  readonly late: LateCasts = new LateCasts();
  readonly #jobs: AdmissionContext;
  readonly #limits: Limits;
  readonly #room: (() => string | undefined) | undefined;
  #tasks = 0;

  constructor(jobs: AdmissionContext, limits: Limits = new Limits(), room?: () => string | undefined) {
    this.#jobs = jobs;
    this.#limits = limits;
    this.#room = room;
  }

  nextTask(): number {
    return (this.#tasks += 1);
  }

  arrival(session: Session, cast: Cast): Arrival {
    const { actors, clock, executors, lanes, table } = this.#jobs;
    const entry = executors.jobs.get(cast.job) ?? actors.orderEntry(cast.job);
    const down = entry && lanes.watch?.trouble(entry.lane);
    return { session, cast, now: clock.now(), table: table.open(session), entry, down, shortage: this.#room?.() };
  }

  /** Reads the counter of a part. False: the part is a duplicate, or was killed before it arrived. */
  isWanted(arrival: Arrival, part: Part): boolean {
    const verdict = arrival.table.counters.cast(part.counter);
    if (verdict !== 'killed') return verdict !== 'duplicate';
    this.#refuse(arrival, part, 'killed', 'The job was killed before its cast arrived.', 'coordinator');
    return false;
  }

  /** Keeps a cast whose arguments follow in a message of their own. */
  awaitArgs(arrival: Arrival): void {
    const { session, cast, now } = arrival;
    const parts: Part[] = [];
    for (const part of cast.parts) {
      if (!this.isWanted(arrival, part)) continue;
      if (this.late.count(session) + parts.length < this.#jobs.constants.jobs) parts.push(part);
      else this.#refuse(arrival, part, 'overloaded', 'Too many casts of the session wait for arguments.');
    }
    this.late.add(session, cast, parts, now);
  }

  /** Returns the cast that these arguments complete, with the parts that are still wanted. */
  withArgs(session: Session, { counter, args }: CastArgs): Arrival | undefined {
    const cast = this.late.complete(session, counter, args, this.#jobs.clock.now());
    return cast && this.arrival(session, cast);
  }

  /** Enters the part into the job table. Undefined: it was refused. */
  admit(arrival: Arrival, part: Part): Job | undefined {
    const { session, cast, entry, down } = arrival;
    const { counter, shard } = part;
    const { job: name, args, inlineUpTo } = cast;
    // A draining node still handles requests to move an actor, and messages for which its running ones wait.
    if (this.draining && entry?.actor?.order === undefined && !(entry?.actor !== undefined && joinsActor(shard)))
      return this.#refuse(arrival, part, 'maintenance', 'The node is draining.');
    if (entry === undefined) return this.#refuse(arrival, part, 'unknown_job', `The node has no job "${name}".`);
    // Runs, queues and catalogs split their messages when one is refused, and keep only what they can read back in pages.
    if (isOwn(entry) && isLarge(args))
      return this.#refuse(
        arrival,
        part,
        'not_serializable',
        `"${name}" takes no ${largeValues}; send a reference.`,
        'args',
      );
    const moved = entry.actor === undefined ? this.#jobs.replicas.refusal(shard, entry.writes) : undefined;
    if (moved !== undefined)
      return this.#refuse(
        arrival,
        part,
        'unavailable',
        moved,
        entry.writes && this.#jobs.replicas.isFrozen(shard) ? shardMoving : shardMoved,
      );
    if (entry.writes === true && shardPartOf(shard)?.replicas !== undefined)
      return this.#refuse(
        arrival,
        part,
        'bad_options',
        `"${name}" writes to a shard with several replicas, which may get writes in different orders. If it gives the same result in any order and at any time, declare it with writes: 'commutative'. Otherwise keep one replica.`,
      );
    const poison = this.#jobs.limiter.refusal({ job: name, args, shard });
    if (poison !== undefined) return this.#refuse(arrival, part, 'poisoned', poison);
    if (down !== undefined) return this.#refuse(arrival, part, 'unavailable', down, 'lane');
    const overload = this.#overload(arrival, entry);
    if (overload !== undefined) return this.#refuse(arrival, part, 'overloaded', overload);

    const ref = formatRef({ incarnation: session.incarnation, counter });
    const timeLeft = cast.timeLeft > 0 ? cast.timeLeft : undefined;
    const trace = cast.trace && traceOf(cast.trace, counter);
    const limits = this.#limits.of(entry);
    const task = {
      id: this.nextTask(),
      job: name,
      trace,
      ref,
      args,
      shard,
      inlineUpTo,
      memory: limits.memory,
      timeLeft,
      ofQueue: cast.ofQueue,
      actor: undefined, // V8 is slow to add a field to a copy.
    };
    const job = newJob({ session, counter, entry, task, priority: cast.priority, limits, since: arrival.now });
    arrival.table.jobs.set(counter, job);
    return job;
  }

  /** Why a job that has waited for its executor must not run after all. */
  recheck({ entry: { name, stream }, task, partKind }: Job, executor: Executor): ClusterError | undefined {
    if (this.#jobs.executors.jobs.get(name)?.stream !== stream)
      return new ClusterError(
        'unknown_job',
        `The jobs module that was loaded meanwhile has no matching job "${name}".`,
      );
    const poison = this.#jobs.limiter.refusal(task);
    if (poison !== undefined) return new ClusterError('poisoned', poison);
    if (partKind === 'batch' && executor.understands?.('batches') === false) return oldExecutors('batches');
    return executor.understands?.('large-values') === false && isLarge(task.args)
      ? oldExecutors(largeValues)
      : undefined;
  }

  #overload({ session, table, shortage }: Arrival, { lane, actor }: JobEntry): string | undefined {
    const { constants, lanes } = this.#jobs;
    // It is answered at once, and another job may have to end because of it.
    if (actor?.order === 'exit') return undefined;
    if (table.jobs.size >= constants.jobs) return `The session already has ${constants.jobs} jobs, which is the limit.`;
    // An actor's mailbox has its own limit.
    return shortage ?? (actor === undefined ? lanes.full(lane, session.incarnation) : undefined);
  }

  #refuse(
    { session, cast }: Arrival,
    { counter, shard }: Part,
    code: ErrorCode,
    message: string,
    detail = '',
  ): undefined {
    const { actors, executors, exits, metrics } = this.#jobs;
    const { job, trace } = cast;
    const [entry, reason] = [executors.jobs.get(job) ?? actors.orderEntry(job), { code, detail, message }];
    const own = entry === undefined ? isProbe(job, executors.jobs.values()) : isOwn(entry);
    const ref = formatRef({ incarnation: session.incarnation, counter });
    if (!own) metrics.refused(entry, code);
    exits.add({ ref, job, trace: trace && traceOf(trace, counter) }, reason, {
      isOwn: own,
      isQueued: partKindOf(shard, entry) === 'queued',
    });
    exits.send(session, counter, reason);
  }
}

function oldExecutors(lacked: string): ClusterError {
  const text = `The executors of the node run an older version without ${lacked}; install the version of the node.`;
  return new ClusterError('version_mismatch', text);
}

/** How Muster asks for runs and pipelines. A user's actor may have one of their names. */
const firstQuestions: ReadonlySet<string> = new Set(['runs.runs', 'catalog.ask']);

/** Muster itself finds out by asking whether a node has runs, a catalog or a checkpoint. Other actors get only its orders. */
function isProbe(unknownJob: string, entries: Iterable<JobEntry>): boolean {
  const [kind, handler] = unknownJob.split('.');
  if (firstQuestions.has(unknownJob) || unknownJob.includes('?') || handler?.startsWith('$') === true) return true;
  if (handler === undefined) return false;
  return ![...entries].some((entry) => entry.actor !== undefined && entry.name.startsWith(`${kind}.`) && !isOwn(entry));
}
