import type { CallerContext } from '@muster/base';
import { LruCache } from '@muster/base';
import type { Incarnation } from './incarnation.ts';

/** A node's line about a job may arrive after the job's reply. So many jobs that have logged are remembered. */
const maxRemembered = 1_000;

/** Finds the async context of the request for which a job runs. */
export class Callers {
  readonly #incarnation: () => Incarnation | undefined;
  readonly #logged: LruCache<string, CallerContext> = new LruCache(maxRemembered);

  constructor(incarnation: () => Incarnation | undefined) {
    this.#incarnation = incarnation;
  }

  logged(ref: string, context: CallerContext): void {
    this.#logged.set(ref, context, 1);
  }

  of(ref: string): CallerContext | undefined {
    const incarnation = this.#incarnation();
    const counter = Number.parseInt(ref.slice(ref.indexOf('-') + 1), 16);
    const isOwn = counter > 0 && incarnation?.ref(counter) === ref;
    const node = isOwn ? incarnation.nodes.find(({ session }) => session.casts.has(counter)) : undefined;
    return node?.session.casts.get(counter)?.context ?? this.#logged.get(ref);
  }
}
