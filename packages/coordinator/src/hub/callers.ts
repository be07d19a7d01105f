// Maps a job's reference to the async context of its caller, so that the job's log lines are reported in that context.
import type { CallerContext } from '@muster/base';
import type { Clock } from '@muster/rexi';
import type { Incarnation } from './incarnation.ts';

/**
 * In ms. A job that has logged is remembered for one or two such intervals, since a line may arrive after its reply.
 */
const sweepMs = 500;

/** Finds the async context of the request for which a job runs. */
export class Callers {
  readonly #clock: Clock;
  readonly #incarnation: () => Incarnation | undefined;
  readonly #logged: Map<string, { readonly context: CallerContext; isOver: boolean }> = new Map();

  constructor(clock: Clock, incarnation: () => Incarnation | undefined) {
    this.#clock = clock;
    this.#incarnation = incarnation;
  }

  logged(ref: string, context: CallerContext): void {
    if (this.#logged.size === 0) this.#clock.after(sweepMs, () => this.#sweep());
    this.#logged.set(ref, { context, isOver: false });
  }

  of(ref: string): CallerContext | undefined {
    return this.#ofRunning(ref) ?? this.#logged.get(ref)?.context;
  }

  #ofRunning(ref: string): CallerContext | undefined {
    const incarnation = this.#incarnation();
    const counter = Number.parseInt(ref.slice(ref.indexOf('-') + 1), 16);
    const isOwn = counter > 0 && incarnation?.ref(counter) === ref;
    const node = isOwn ? incarnation.nodes.find(({ session }) => session.casts.has(counter)) : undefined;
    return node?.session.casts.get(counter)?.context;
  }

  #sweep(): void {
    for (const [ref, entry] of this.#logged) {
      if (entry.isOver) this.#logged.delete(ref);
      else entry.isOver = this.#ofRunning(ref) === undefined;
    }
    if (this.#logged.size > 0) this.#clock.after(sweepMs, () => this.#sweep());
  }
}
