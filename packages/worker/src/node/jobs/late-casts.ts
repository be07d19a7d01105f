import type { Cast } from '@muster/rexi';
import type { Session } from '../sessions.ts';

/** A cast that waits for its arguments, with the parts that are still wanted. */
interface LateCast {
  readonly cast: Cast;
  readonly parts: Map<number, Cast['parts'][number]>;
  readonly since: number;
}

interface SessionCasts {
  /** By the first counter of the cast, under which its arguments come. */
  readonly casts: Map<number, LateCast>;
  /** By the counter of each part. */
  readonly parts: Map<number, LateCast>;
}

/**
 * Holds casts whose arguments have not arrived yet. Their counters were read in order, so later casts may overtake the
 * arguments, and a kill finds them here.
 */
export class LateCasts {
  readonly #sessions: Map<Session, SessionCasts> = new Map();

  /** Number of jobs that wait in a session. */
  count(session: Session): number {
    return this.#sessions.get(session)?.parts.size ?? 0;
  }

  add(session: Session, cast: Cast, parts: Cast['parts'], now: number): void {
    const [first] = cast.parts;
    if (first === undefined || parts.length === 0) return;
    const own = this.#sessions.get(session) ?? { casts: new Map(), parts: new Map() };
    this.#sessions.set(session, own);
    const waiting = { cast, parts: new Map(parts.map((part) => [part.counter, part])), since: now };
    own.casts.set(first.counter, waiting);
    for (const { counter } of parts) own.parts.set(counter, waiting);
  }

  /** The job is not wanted any more. Returns whether it was waiting. */
  drop(session: Session, counter: number): boolean {
    const own = this.#sessions.get(session);
    own?.parts.get(counter)?.parts.delete(counter);
    return own?.parts.delete(counter) === true;
  }

  /** The arguments have arrived. Returns the cast as if it had arrived now, with what is left of its time. */
  complete(session: Session, counter: number, args: Uint8Array, now: number): Cast | undefined {
    const own = this.#sessions.get(session);
    const waiting = own?.casts.get(counter);
    if (own === undefined || waiting === undefined) return undefined;
    own.casts.delete(counter);
    for (const part of waiting.parts.keys()) own.parts.delete(part);
    if (own.casts.size === 0) this.#sessions.delete(session);
    const { cast, parts, since } = waiting;
    const timeLeft = cast.timeLeft === 0 ? 0 : Math.max(1, Math.ceil(cast.timeLeft - (now - since)));
    return { ...cast, args, timeLeft, parts: [...parts.values()] };
  }

  /** The session has ended. */
  close(session: Session): void {
    this.#sessions.delete(session);
  }
}
