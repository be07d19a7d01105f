// Keeps an actor from starting empty after its kind has switched between snapshots and a log.

import { within } from '@muster/base';
import { ClusterError } from '@muster/rexi';
import type { ActorsOptions } from '../actors-options.ts';
import { entryKinds, readPage, stateKinds } from '../journal/journal-entry.ts';
import type { SnapshotWriter } from '../snapshots/snapshot-writer.ts';

export interface StorageChangeGuardOptions extends Pick<ActorsOptions, 'clock' | 'note' | 'logs'> {
  /** The actor as `index/shard-7`. */
  readonly name: string;
  readonly snapshots: Pick<SnapshotWriter, 'exists'>;
  readonly answers: Answers;
}

/** How many lookups of each kind the stores of a node have answered. */
export type Answers = Record<'snapshot' | 'log', number>;

/** How long a start waits for a silent store that its kind does not use. A stall of this process uses up only one step. */
const maxSilence = { steps: 4, ms: 500 };

/**
 * Refuses to start an actor with `init` if its kind has switched between snapshots and a log, and the earlier store has
 * its state. It refuses only if it finds state: most kinds never had any in the other store, and must not depend on it.
 */
export class StorageChangeGuard {
  readonly #options: StorageChangeGuardOptions;
  #hasOwnState = false;

  constructor(options: StorageChangeGuardOptions) {
    this.#options = options;
  }

  /**
   * Passes on a page that a durable actor replays. The empty one ends the log.
   * @throws ClusterError `unavailable` if the log had no state, but there is a snapshot
   */
  async replayed(page: Uint8Array): Promise<Uint8Array> {
    if (this.#hasOwnState) return page;
    if (page.length > 0) this.#hasOwnState = readPage(page).values.some((value) => value[0] !== entryKinds.life);
    else await this.expectNoSnapshot();
    return page;
  }

  /**
   * Called when the log of a durable actor has no state. `search`: a lookup of its snapshot that has begun already.
   * @throws ClusterError `unavailable` if there is a snapshot
   */
  async expectNoSnapshot(search?: Promise<boolean>): Promise<void> {
    if (!this.#hasOwnState && (await this.#finds(search ?? this.#options.snapshots.exists(), 'snapshot')))
      throw new ClusterError(
        'unavailable',
        'It has a snapshot from before its kind was durable, which a durable actor cannot read. Export the earlier kind under this name again, and the durable one under a new name, and copy the state with messages. To begin with `init` instead, remove the snapshot.',
      );
  }

  /**
   * Called when an actor of a kind with snapshots has no snapshot.
   * @throws ClusterError `unavailable` if the logs have its state
   */
  async expectNoLog(): Promise<void> {
    if (await this.#finds(this.#hasLog(), 'log'))
      throw new ClusterError(
        'unavailable',
        'Its state is in a log, but its kind is not durable any more. Make the kind durable again, or give the kind another name to begin with `init`.',
      );
  }

  async #hasLog(): Promise<boolean> {
    const log = await this.#options.logs.ifUsed(this.#options.name);
    try {
      for await (const { value } of log?.read() ?? []) if (stateKinds.has(value[0])) return true;
      return false;
    } finally {
      await log?.close();
    }
  }

  /** Waits for a lookup while the store makes progress. Undefined: it has failed or timed out. */
  async #finds(search: Promise<boolean>, lookup: keyof Answers): Promise<boolean | undefined> {
    const { clock, note, name, logs, answers } = this.#options;
    // In a burst, the lookup waits behind those of other starts.
    const progress = (): number => answers[lookup] + (logs.activationLimiter?.passed ?? 0);
    let [known, silentSteps] = [progress(), 0];
    const renews = (): boolean => {
      silentSteps = progress() === known ? silentSteps + 1 : 0;
      known = progress();
      return silentSteps < maxSilence.steps;
    };
    try {
      const isFound = await within(search, { ms: maxSilence.ms, clock, renews }, () => {
        throw new Error(`no answer within ${maxSilence.steps * maxSilence.ms} ms`);
      });
      answers[lookup] += 1;
      return isFound;
    } catch (error) {
      const store = lookup === 'snapshot' ? 'snapshots' : 'logs';
      note('actor-unchecked', { actor: name, store, cause: String(error) });
      return undefined;
    }
  }
}
