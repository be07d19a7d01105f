/**
 * Removes the stored values of events in the background, for producers and consumers, and retries while a store is
 * unavailable.
 */
import { messageOf, pause, retry, untilAborted, type Clock } from '@muster/base';
import { StoreError, type ObjectRef } from '@muster/store';
import { endsWithin, Pending } from './stopping.ts';
import { warn } from './warning.ts';

/** Milliseconds for which a removal is repeated while its store is away. */
const patience = 600_000;
/** Milliseconds for which `close` waits for removals. */
const closeTimeout = 4_000;
/** The error codes of a store after which a retry by this process would fail in the same way. */
const final: ReadonlySet<string> = new Set(['closed', 'bad_key', 'foreign', 'not_owner']);

type RefTo = (key: string) => ObjectRef<unknown>;

/** Removes objects that no reader needs any more, in the background. */
export class Removal {
  readonly #clock: Clock;
  readonly #leases = new Pending();
  readonly #removals = new Pending();
  readonly #stop = new AbortController();
  /** One warning for each outage. */
  #hasWarned = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Removes the objects, and then calls `done`, unless the store has stayed away. */
  remove(refTo: RefTo, keys: readonly string[], done?: () => Promise<void> | void): void {
    const removing = Promise.all(keys.map((key) => this.#remove(refTo, key)));
    void this.#removals.add(removing.then((areOver) => (areOver.every(Boolean) ? done?.() : undefined)));
  }

  /** Removes the objects after `ms`, for readers that do not acknowledge. */
  removeLater(refTo: RefTo, keys: readonly string[], ms: number): void {
    const lease = pause(ms, { clock: this.#clock, signal: this.#stop.signal, holdsProcess: true });
    void this.#leases.add(lease.then(() => this.remove(refTo, keys)));
  }

  /** Waits for leases, and then up to 4 s for the store. */
  async close(): Promise<void> {
    await this.#leases.settled();
    if (!(await endsWithin(this.#removals.settled(), closeTimeout, this.#clock))) this.abort();
  }

  /** Leaves the remaining objects in their stores. */
  abort(): void {
    this.#stop.abort(new Error('the producer or consumer was closed first'));
  }

  /** @returns false if a later attempt may succeed */
  async #remove(refTo: RefTo, key: string): Promise<boolean> {
    const [clock, { signal }] = [this.#clock, this.#stop];
    const [backoff, deadline] = [{ first: 100, max: 30_000 }, clock.now() + patience];
    try {
      signal.throwIfAborted();
      const drop = (): Promise<void> => untilAborted(refTo(key).drop({ signal }), signal);
      await retry(drop, { clock, signal, backoff, deadline, isTemporary: (error) => !isFinal(error) });
      this.#hasWarned = false;
      return true;
    } catch (error) {
      if (!this.#hasWarned)
        warn(`Values that no consumer needs stay in their store, such as ${key}: ${messageOf(error)}`);
      this.#hasWarned = true;
      return isFinal(error);
    }
  }
}

function isFinal(error: unknown): boolean {
  return error instanceof StoreError && final.has(error.code);
}
