import { wallClock } from '@muster/base';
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
  traceOfPart,
} from '@muster/rexi';
import type { Executor, JobEntry } from '../../contract/executor.ts';
import { isOwn, isProbe } from '../../contract/own-jobs.ts';
import type { Session } from '../sessions.ts';
import type { SessionJobs } from './job-table.ts';
import type { Job, JobKind } from './job.ts';
import { newJob } from './job.ts';
import type { JobsContext } from './context.ts';
import type { Limiter } from './limiter.ts';
import { LateCasts } from './late-casts.ts';
import { Limits } from './limits.ts';

export type AdmissionContext = JobsContext & { readonly limiter: Limiter };

type Part = Cast['parts'][number];

const plain: JobKind = {};
const noPart = new Uint8Array(0);

/** A cast, with the facts that apply to all of its parts. One cast may have thousands of parts. */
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
    const { clock, executors, extensions, lanes, table } = this.#jobs;
    const entry = executors.jobs.get(cast.job) ?? extensions.flatMap((each) => each.entryOf?.(cast.job) ?? [])[0];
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
    const kind = this.kindOf(entry, shard, cast);
    if (this.draining && !(entry && kind.host?.isAdmitted(entry, shard, 'drain')))
      return this.#refuse(arrival, part, 'maintenance', 'The node is draining.');
    if (entry === undefined) return this.#refuse(arrival, part, 'unknown_job', `The node has no job "${name}".`);
    // Muster's own callers split their messages when one is refused, and keep only what they can read back in pages.
    if (isOwn(entry) && isLarge(args))
      return this.#refuse(
        arrival,
        part,
        'not_serializable',
        `"${name}" takes no ${largeValues}; send a reference.`,
        'args',
      );
    const moved = kind.host === undefined ? this.#jobs.replicas.refusal(shard, entry.writes) : undefined;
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
    const overload = kind.host?.isAdmitted(entry, shard, 'overload') ? undefined : this.#overload(arrival, entry, kind);
    if (overload !== undefined) return this.#refuse(arrival, part, 'overloaded', overload);

    const ref = formatRef({ incarnation: session.incarnation, counter });
    const timeLeft = cast.timeLeft > 0 ? cast.timeLeft : undefined;
    const trace = traceOfPart(cast, part);
    const limits = this.#limits.of(entry);
    const task = {
      id: this.nextTask(),
      job: name,
      trace,
      traced: cast.traced && { baggage: cast.traced.baggage, arrivedAt: wallClock() },
      ref,
      args,
      shard,
      inlineUpTo,
      memory: limits.memory,
      timeLeft,
      ofQueue: cast.ofQueue,
      overShards: cast.overShards,
      attaches: session.supports('attachments'),
      actor: undefined, // V8 is slow to add a field to a copy.
    };
    const job = newJob({ session, counter, kind, entry, task, priority: cast.priority, limits, since: arrival.now });
    job.release = cast.release?.name ?? this.#jobs.executors.jobsRelease;
    job.isPinned = cast.release?.isPinned === true;
    arrival.table.jobs.set(counter, job);
    return job;
  }

  /** Why a job that has waited for its executor must not run after all. */
  recheck({ entry: { name, stream }, task, release, isPinned }: Job, executor: Executor): ClusterError | undefined {
    if (isPinned && executor.jobsRelease !== release) {
      const text = `The request needs release ${release}, but the node has loaded ${executor.jobsRelease ?? 'another one'} before the job could begin. Send it again.`;
      return new ClusterError('unavailable', text, { detail: 'release' });
    }
    if (this.#jobs.executors.jobs.get(name)?.stream !== stream)
      return new ClusterError(
        'unknown_job',
        `The jobs module that was loaded meanwhile has no matching job "${name}".`,
      );
    const poison = this.#jobs.limiter.refusal(task);
    return poison === undefined ? undefined : new ClusterError('poisoned', poison);
  }

  kindOf(entry: JobEntry | undefined, part: Uint8Array = noPart, cast?: Cast): JobKind {
    for (const extension of this.#jobs.extensions) {
      const kind = extension.kindOf(entry, part, cast);
      if (kind !== undefined) return kind;
    }
    return plain;
  }

  #overload({ session, table, shortage }: Arrival, { name, lane }: JobEntry, { host }: JobKind): string | undefined {
    const { constants, lanes, parents } = this.#jobs;
    if (table.jobs.size >= constants.jobs) return `The session already has ${constants.jobs} jobs, which is the limit.`;
    if (shortage !== undefined || host !== undefined) return shortage;
    return lanes.full(lane, session.incarnation, parents.admission.heldOf(name, session.incarnation));
  }

  #refuse(arrival: Arrival, part: Part, code: ErrorCode, message: string, detail = ''): undefined {
    const { executors, exits, metrics } = this.#jobs;
    const { session, cast, entry } = arrival;
    const [{ job, trace }, { counter }, reason] = [cast, part, { code, detail, message }];
    const own = entry === undefined ? isProbe(job, executors.jobs.values()) : isOwn(entry);
    const ref = formatRef({ incarnation: session.incarnation, counter });
    if (!own) metrics.refused(entry, code);
    exits.add({ ref, job, trace: trace && traceOf(trace, counter) }, reason, {
      isOwn: own,
      isQueued: this.kindOf(entry, part.shard, cast).isBackground === true,
    });
    exits.send(session, counter, reason);
  }
}
