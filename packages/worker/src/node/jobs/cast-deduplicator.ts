import { CloseCode, maxTombstones, ProtocolError } from '@muster/rexi';
import { DeadlineHeap } from '../../supervisor/deadline-heap.ts';

/**
 * Remembers which casts of a session were read, and which were killed before. So each job starts at most once, and not
 * at all if its kill arrived first.
 */
export class CastDeduplicator {
  #highest = 0;
  /** A tombstone can be removed when the counter has passed it. */
  readonly #tombstones: DeadlineHeap<number> = new DeadlineHeap();

  get highest(): number {
    return this.#highest;
  }

  get tombstones(): number {
    return this.#tombstones.size;
  }

  /** Reads a cast and decides whether its job may start. */
  cast(counter: number): 'new' | 'duplicate' | 'killed' {
    if (counter <= this.#highest) return 'duplicate';
    this.#highest = counter;
    const killed = this.#tombstones.has(counter);
    this.#forget();
    return killed ? 'killed' : 'new';
  }

  /**
   * Reads a kill for a job that is not in the table. If its cast was already read, the job has ended.
   * @throws ProtocolError `badState` for too many kills before their casts.
   */
  killed(counter: number): void {
    if (counter <= this.#highest || this.#tombstones.has(counter)) return;
    if (this.#tombstones.size >= maxTombstones) {
      throw new ProtocolError(
        CloseCode.badState,
        `The peer killed ${maxTombstones} jobs before casting them, which is the limit.`,
      );
    }
    this.#tombstones.set(counter, counter);
  }

  /** Removes passed tombstones. Casts up to the counter count as duplicates anyway. */
  #forget(): void {
    for (
      let { first } = this.#tombstones;
      first !== undefined && first.at <= this.#highest;
      { first } = this.#tombstones
    ) {
      this.#tombstones.delete(first.key);
    }
  }
}
