// The casts of a session, which are the messages that start jobs on a node. The functions build a cast and decide what
// fits into it. `Casts` tracks the handlers of the running ones.
import { SerialMap, type CallerContext, type ClusterError } from '@muster/base';
import type { Cast, CastTrace, Exit, Rows } from '@muster/rexi';
import type { JobStreams } from './job-streams.ts';
import type { ReleasePin } from './release-pin.ts';

export interface CastSpec {
  readonly job: string;
  readonly args: Uint8Array;
  readonly inlineUpTo?: number | undefined;
  /** See `Cast`. */
  readonly ofQueue?: boolean | undefined;
  readonly isNested?: boolean | undefined;
  readonly ofMap?: number | undefined;
  readonly overShards?: boolean | undefined;
  readonly trace?: CastTrace | undefined;
  readonly traced?: Cast['traced'] | undefined;
  readonly release?: Cast['release'] | undefined;
  readonly priority: number;
  /** On the coordinator's clock. Infinity: none. */
  readonly deadline: number;
}

const nothing = new Uint8Array();

/** The highest timeout that a cast can carry, in ms. */
const maxTimeLeft = 2 ** 32 - 1;

/** Arguments above this size follow their cast, so that they keep no other cast waiting. */
export const maxArgs = 16_384;

/** Messages to an actor run in the order in which they were sent, so none of them may overtake another. */
export function staysInOrder({ job }: Pick<CastSpec, 'job'>): boolean {
  return job.includes('.');
}

/**
 * Whether the requests of this job are nested. An actor holds its process anyway, so its requests are nested only if
 * its message was.
 */
export function leadsToNested(spec: Pick<CastSpec, 'job' | 'isNested'>): boolean {
  return spec.isNested === true || !staysInOrder(spec);
}

/** The maximum size in bytes of a cast without its arguments, parts and `traced` data. */
const castBytes = 2_048;

/** Whether the arguments travel in a message of their own. `message`: the maximum message size. */
export function argsFollow(spec: CastSpec, message: number): boolean {
  const { length } = spec.args;
  // A cast that no message can carry is sent whole, which throws before anything was registered.
  const isLong = length > maxArgs && length <= message - castBytes;
  return isLong && !staysInOrder(spec);
}

/** Bytes that the parts of one cast may have together. `largest`: the channel's message size limit, if any. */
export function roomForParts(spec: CastSpec, largest: number | undefined, message: number): number {
  const args = argsFollow(spec, largest ?? message) ? 0 : spec.args.length;
  return (
    message - castBytes - args - (spec.traced === undefined ? 0 : spec.traced.spans.length + spec.traced.baggage.length)
  );
}

/** Bytes that a part takes in a cast. */
export function partBytes({ shard }: { readonly shard: Uint8Array }): number {
  return shard.length + 10;
}

/** Builds the cast message. `now`: when its first byte is written to the socket. `follow`: without its arguments. */
export function castMessage(spec: CastSpec, parts: Cast['parts'], now: number, follow = false): Cast {
  const { job, inlineUpTo, trace, priority, deadline, ofMap, traced, release } = spec;
  const timeLeft = deadline === Infinity ? 0 : Math.min(maxTimeLeft, Math.max(1, Math.ceil(deadline - now)));
  const args = follow ? nothing : spec.args;
  const plain: Cast = { type: 'cast', job, timeLeft, priority, inlineUpTo, trace, args, parts };
  if (ofMap !== undefined) Object.assign(plain, { ofMap }); // V8 is slow to add a field to a copy.
  if (traced !== undefined) Object.assign(plain, { traced });
  if (release !== undefined) Object.assign(plain, { release });
  if (spec.isNested === true) Object.assign(plain, { isChild: true });
  if (spec.overShards === true) Object.assign(plain, { overShards: true });
  const cast = spec.ofQueue === true ? { ...plain, ofQueue: true } : plain;
  return follow ? { ...cast, following: spec.args.length } : cast;
}

/**
 * Receives the events of one cast. Exactly one of `value`, `last`, `exit` and `down` is called, once, as the last
 * event.
 */
export interface CastHandler {
  /** Absent: the cast stays with its node. */
  readonly free?: FreeCast | undefined;
  /** The async context of its request, if the service has a logger. */
  readonly context?: CallerContext | undefined;
  readonly pin?: ReleasePin | undefined;
  readonly leadsToNested?: boolean | undefined;
  /** The byte streams of its request. Absent: it can have none. */
  streams?(): JobStreams;
  runsOn?(release: string | undefined): void;
  init?(): void;
  rows?(message: Rows): void;
  ping?(): void;
  progress?(value: Uint8Array): void;
  log?(value: Uint8Array): void;
  value(value: Uint8Array): void;
  last(rows: number, value: Uint8Array): void;
  exit(exit: Exit): void;
  down(error: ClusterError): void;
}

/** Tracks the running casts of one session by their counters, and passes each answer to its cast. */
export class Casts {
  readonly #handlers: SerialMap<CastHandler> = new SerialMap();
  /** Callers that wait for the end of a cast. */
  readonly #watchers: Map<number, (() => void)[]> = new Map();

  get size(): number {
    return this.#handlers.size;
  }

  get counters(): number[] {
    return [...this.#handlers.keys()];
  }

  /** Whether the cast has neither ended nor been cancelled. */
  has(counter: number): boolean {
    return this.#handlers.has(counter);
  }

  get(counter: number): CastHandler | undefined {
    return this.#handlers.get(counter);
  }

  add(counter: number, handler: CastHandler): void {
    this.#handlers.set(counter, handler);
  }

  /** The node has reported the end of the cast. */
  ended(counter: number): void {
    this.#handlers.delete(counter);
    this.#notifyWatchers(counter);
  }

  /** The coordinator gives the cast up. Returns false if it was not there. */
  forget(counter: number): boolean {
    const was = this.has(counter);
    this.ended(counter);
    return was;
  }

  /** The session was lost: every cast gets `down` once, in the order of submission. `before` is called ahead of each handler. */
  down(error: ClusterError, before: (counter: number) => void): void {
    const lost = [...this.#handlers];
    this.#handlers.clear();
    for (const [counter, handler] of lost) {
      before(counter);
      this.#notifyWatchers(counter);
      handler.down(error);
    }
  }

  /** Resolves when the cast has ended or was cancelled. If there is none, it resolves at once. */
  async whenOver(counter: number): Promise<void> {
    if (!this.has(counter)) return;
    await new Promise<void>((resolve) =>
      this.#watchers.set(counter, [...(this.#watchers.get(counter) ?? []), resolve]),
    );
  }

  #notifyWatchers(counter: number): void {
    if (this.#watchers.size === 0) return;
    for (const resolve of this.#watchers.get(counter) ?? []) resolve();
    this.#watchers.delete(counter);
  }
}

/** A cast that another node may run instead. */
export interface FreeCast {
  readonly job: string;
  readonly part: { readonly prefer?: readonly ('local' | Readonly<Record<string, string>>)[] | undefined };
}
