// Notices when a store has lost the log of a running actor, and refuses to start that actor empty until an operator
// accepts the loss.

import { ClusterError } from '@muster/base';
import type { LogStore } from '@muster/log';
import { writeOnce } from './store-identity.ts';
import { withLog } from './whole-log.ts';

/** A shared store has this log once an actor of the kind has been deleted. Until then, a log that is gone was lost. */
const deletesOf = (actor: string): string => `/deletes/${actor.slice(0, actor.indexOf('/'))}`;

const exists = async (store: LogStore, name: string): Promise<boolean> =>
  (await withLog(store, name, (log) => log.end())) > 0;

/** Records that actors of this kind get deleted. Call it before the actor's log is removed. */
export async function allowDeletions(store: LogStore, actor: string): Promise<void> {
  if (!(await exists(store, deletesOf(actor)))) await writeOnce(store, deletesOf(actor), '1');
}

/** The maximum number of tracked actors: as many as can live on a node. */
const maxActors = 10_000;

/**
 * Tracks the actors whose logs disappeared from the store while they ran here, so that they do not silently begin anew.
 */
export class VanishedLogs {
  readonly #node: string;
  readonly #actors: Set<string> = new Set();
  #clearings = 0;

  constructor(node: string) {
    this.#node = node;
  }

  /**
   * Called when an activation begins. Call the result if its log vanishes. A loss that an operator has accepted since
   * then does not count again.
   */
  watch(actor: string): () => void {
    const clearings = this.#clearings;
    return () => void (clearings === this.#clearings && this.#add(actor));
  }

  #add(actor: string): void {
    if (this.#actors.size >= maxActors) this.#actors.delete(this.#actors.values().next().value as string);
    this.#actors.add(actor);
  }

  has(actor: string): boolean {
    return this.#actors.has(actor);
  }

  ofKind(kind: string): string[] {
    return [...this.#actors].filter((actor) => actor.startsWith(`${kind}/`));
  }

  /** Returns whether there were any. `isAll`: the logs of all running actors are gone too. */
  clear(isAll: boolean): boolean {
    const had = this.#actors.size > 0;
    this.#actors.clear();
    if (isAll) this.#clearings += 1;
    return had;
  }

  /** @throws ClusterError `unavailable` unless the log is back, or may have been deleted */
  async check(store: LogStore, actor: string): Promise<void> {
    if ((await exists(store, actor)) || (await exists(store, deletesOf(actor)))) return void this.#actors.delete(actor);
    const text =
      `The log of actor ${actor} has vanished from the store "${store.name}" while the actor was running. ` +
      `Bring it back, or, to let the actor begin anew, run: muster actors accept ${this.#node}`;
    throw new ClusterError('unavailable', text, { detail: 'log' });
  }
}
