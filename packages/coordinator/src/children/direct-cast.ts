// Runs the jobs of a queue: casts one job to a named node without a request around it, and reports its end only when
// the job and all its descendants are dead.
import { ClusterError, type Carrier } from '@muster/base';
import type { Exit, Rows } from '@muster/rexi';
import { castTrace, castTraced, droppedResult, isCarrier, rowsName, spanIn } from '@muster/rexi';
import type { Coordinator } from '../hub/coordinator.ts';
import type { Incarnation } from '../hub/incarnation.ts';
import { asClusterError, exitError, givesRows } from '../request/exit-error.ts';
import type { CastHandler } from '../session/casts.ts';
import type { CastJob } from './descendants.ts';
import { Ancestor, isInSession, Descendants, whenDead } from './descendants.ts';

export interface DirectCastSpec {
  readonly node: string;
  readonly job: string;
  /** Packed. They have no owned or borrowed objects. */
  readonly args: Uint8Array;
  /** The facts about itself that the job receives. */
  readonly part: unknown;
  /** Milliseconds, which the node enforces. Undefined: none. */
  readonly timeout: number | undefined;
  /** Bytes of all rows of a generator. With more, it runs to its end, and its rows are dropped. */
  readonly maxBytes: number;
  /** The span below which it runs. */
  readonly carrier?: Carrier | undefined;
}

/** The value of a generator is the list of its rows. Objects that it owns are released afterwards. `unsent`: no node has got the job. */
export type DirectCastEnd =
  | { readonly is: 'value'; readonly value: unknown }
  | { readonly is: 'error' | 'unsent'; readonly error: ClusterError }
  | { readonly is: 'killed' };

export interface DirectCastEvents {
  /** Packed. */
  progress(value: Uint8Array): void;
  /** A line of `ctx.log`. */
  log?(line: unknown): void;
  /** Called once and in a later tick, when neither the job nor any of its descendants runs any more. */
  ended(end: DirectCastEnd): void;
}

/** The coordinators of cluster handles, for runners of queues. */
export const coordinatorOf: WeakMap<object, Coordinator> = new WeakMap();

/**
 * Makes the requests of this handle's jobs use the shard map that nodes have stored. While there is none, `warn` is
 * called for each job that depends on one.
 */
export function warnWithoutMap(cluster: object, warn: (job: string) => void): void {
  (coordinatorOf.get(cluster) as Coordinator).follower.withoutMap = warn;
}

const killed: DirectCastEnd = { is: 'killed' };

/** Runs single jobs on named nodes for the queue runner, and reports when each is certainly dead. It never retries. */
export class DirectCasts {
  readonly #coordinator: Coordinator;

  constructor(cluster: object) {
    this.#coordinator = coordinatorOf.get(cluster) as Coordinator;
  }

  /** The longest time after which a node of this handle has killed the jobs of a session that nobody renews. 0: none is up. */
  get bound(): number {
    return Math.max(0, ...(this.#coordinator.incarnation?.nodes ?? []).map(({ session }) => session.bound));
  }

  /** Takes the shard map of the service in this process. */
  useShards(shards: Coordinator['options']['shards']): void {
    this.#coordinator.useShards(shards);
  }

  /** From now on, requests of jobs use the shard map that nodes have stored. Without one, those that depend on a map are refused (see `needsShardMap`). */
  followShards(): void {
    this.#coordinator.follower.withoutMap = (job) => {
      if (this.#coordinator.nodeOwner.needsShardMap === false) return;
      const why = 'A queued job knows only the shard map that nodes have stored, and no node that is up has one.';
      const remedy = "Store yours with moveShards; without shards, pass over: 'nodes', parts or node.";
      throw new ClusterError('bad_options', `${why} ${remedy}`, { job });
    };
    void this.#coordinator.follower.refresh();
  }

  /** @throws ClusterError `closed` */
  run(spec: DirectCastSpec, events: DirectCastEvents): DirectCast {
    return new DirectCast(this.#coordinator.current(), spec, events);
  }
}

/** One cast without a request around it. A job that returns and has asked for nothing costs its cast and its reply. */
export class DirectCast extends Ancestor implements CastHandler {
  readonly #incarnation: Incarnation;
  readonly #spec: DirectCastSpec;
  readonly #events: DirectCastEvents;
  /** Undefined: the job itself does not run. */
  #job: CastJob | undefined;
  #descendants: Descendants | undefined;
  #rows: unknown[] | undefined;
  #bytes = 0;
  #count = 0;
  #isEnding = false;

  constructor(incarnation: Incarnation, spec: DirectCastSpec, events: DirectCastEvents) {
    super();
    this.#incarnation = incarnation;
    this.#spec = spec;
    this.#events = events;
    this.#cast(spec.job);
  }

  /** The job gets its signal and the usual grace. */
  kill(): void {
    this.#end(killed);
  }

  /** Gives up the sessions in which a kill is not confirmed yet. Nobody renews them then, so their nodes' leases end the jobs. */
  abandon(): void {
    for (const job of [this.#job, ...(this.#descendants?.open ?? [])])
      if (job !== undefined && isInSession(job)) job.node.giveUp('It has not confirmed a kill in time.');
  }

  descendants(): Descendants {
    return (this.#descendants ??= new Descendants(this.#incarnation, this.#spec.part));
  }

  #cast(job: string): void {
    const { guardian, codec, clock, entropy } = this.#incarnation;
    const { args, part, timeout = Infinity, carrier } = this.#spec;
    const node = this.#incarnation.node(this.#spec.node);
    const unsent = (error: unknown): void => this.#end({ is: 'unsent', error: asClusterError(error, job) });
    if (this.#isEnding) return;
    if (node?.takesJobs !== true) return unsent(this.#incarnation.unreachable(this.#spec.node, job));
    // No job is cast before the guardian knows of it.
    if (!guardian.has(1)) return void guardian.reserve(1).then(() => this.#cast(job), unsent);
    try {
      const cast = { job, args, priority: 128, deadline: clock.now() + timeout };
      if (carrier !== undefined && isCarrier(carrier))
        Object.assign(cast, { trace: castTrace(carrier, entropy), traced: castTraced(carrier, [spanIn(carrier)]) });
      const [counter = 0] = node.session.cast(cast, [{ shard: codec.pack(part), handler: this }]);
      this.#job = { node, session: node.session.number, counter };
    } catch (error) {
      this.#end({ is: 'error', error: asClusterError(error, job) });
    }
  }

  progress(value: Uint8Array): void {
    this.#events.progress(value);
  }

  log(line: Uint8Array): void {
    this.#events.log?.(this.#incarnation.codec.unpack(line));
  }

  value(bytes: Uint8Array): void {
    this.#returned(this.#incarnation.codec.large().unpack(bytes));
  }

  init(): void {
    const { windowRows: rows, windowBytes: bytes } = this.#incarnation.constants;
    this.#rows = [];
    this.#job?.node.session.send({ type: 'stream-start', counter: this.#job.counter, rows, bytes });
  }

  rows({ count, batch }: Rows): void {
    const rows = (this.#rows ??= []);
    this.#bytes += batch.length;
    this.#count += count;
    for (const row of this.#incarnation.codec.unpackRows(batch, count)) rows.push(row);
    if (this.#bytes > this.#spec.maxBytes) this.#incarnation.release(rows.splice(0));
    this.#job?.node.session.send({ type: 'ack', counter: this.#job.counter, rows: this.#count, bytes: this.#bytes });
  }

  last(): void {
    const { maxBytes } = this.#spec;
    if (this.#bytes <= maxBytes) return this.#returned(this.#rows ?? []);
    this.#returned({ [droppedResult]: `Its rows exceed ${maxBytes} bytes; store them, and yield their key.` });
  }

  exit(exit: Exit): void {
    const { job, node } = this.#spec;
    const error = exitError(exit, { job, node }, { codec: this.#incarnation.codec, known: [] });
    if (this.#rows !== undefined || this.#descendants !== undefined || !givesRows(error))
      return this.#end({ is: 'error', error });
    // Its function did not show that it gives rows. None was computed.
    this.#rows = [];
    this.#cast(rowsName(job));
  }

  down(error: ClusterError): void {
    this.#end({ is: 'error', error });
  }

  /**
   * Handles the job's value. Its node holds that back until the job's leftovers are dead, so only descendants are
   * awaited.
   */
  #returned(value: unknown): void {
    this.#job = undefined;
    if (this.#descendants !== undefined) return this.#end({ is: 'value', value });
    this.#isEnding = true;
    this.#report({ is: 'value', value });
  }

  #end(end: DirectCastEnd): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    void this.#killAndWait().then(() => this.#report(end));
  }

  #report(end: DirectCastEnd): void {
    this.#events.ended(end);
    if (end.is === 'value') this.#incarnation.release([end.value]);
  }

  /** Kills the job if it still runs, and waits until it and its descendants are dead. */
  async #killAndWait(): Promise<void> {
    if (this.#job !== undefined) await whenDead(this.#job, this.#incarnation, true);
    this.#job = undefined;
    if (this.#descendants === undefined) return;
    // Its open requests are cancelled within this tick, and cast nothing afterwards.
    await new Promise<void>((resolve) => this.#incarnation.clock.soon(resolve));
    await this.#descendants.whenDead();
  }
}
