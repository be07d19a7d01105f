// Remembers the replies of a durable actor by idempotency key, so that a repeated message gets the same reply without
// running again.

/** How long an actor remembers an idempotency key, in ms: a day. */
export const maxKeyAgeMs = 86_400_000;
/** Number of keys that it remembers. */
export const maxKeys = 10_000;
/** Size of their replies in bytes. Beyond it, the oldest replies are dropped, but not their keys. */
export const maxReplyBytes: number = 16 * 1024 * 1024;

/** A message with an idempotency key, as it is in the log. */
export interface Reply {
  /** Its handler and its key. */
  readonly id: string;
  /** When it was handled, in ms since 1970. */
  readonly at: number;
  /** `begun`: some of its events were saved before its end. `forgotten`: it has ended, but its reply is not kept. */
  readonly is: 'begun' | 'value' | 'error' | 'forgotten';
  /** The packed value, or the packed failure. */
  readonly bytes?: Uint8Array | undefined;
}

/** Stores one actor's replies by idempotency key, bounded in age, count and bytes. */
export class IdempotencyCache {
  /** The oldest come first. */
  readonly #all: Map<string, Reply> = new Map();
  /** The ids of those that have bytes, in the same order. */
  readonly #withBytes: Set<string> = new Set();
  #bytes = 0;

  get(id: string, now: number): Reply | undefined {
    const reply = this.#all.get(id);
    return reply !== undefined && now - reply.at < maxKeyAgeMs ? reply : undefined;
  }

  /** The replies that have not expired, the oldest first. */
  list(now: number): Reply[] {
    for (const { id } of this.#all.values()) if (this.get(id, now) === undefined) this.#delete(id);
    return [...this.#all.values()];
  }

  add(reply: Reply): void {
    const { id, bytes } = reply;
    this.#delete(id);
    // A copy, because a view would keep a whole page of the log in memory.
    this.#all.set(id, bytes === undefined ? reply : { ...reply, bytes: new Uint8Array(bytes) });
    if (bytes !== undefined) this.#withBytes.add(id);
    this.#bytes += bytes?.length ?? 0;
    if (this.#all.size > maxKeys) this.#delete(first(this.#all.keys()));
    while (this.#bytes > maxReplyBytes) this.#forget(first(this.#withBytes));
  }

  /**
   * Adds replies that are older than all present ones. A snapshot copies them behind entries that were written meanwhile,
   * so the log does not have them in order.
   */
  addOlder(replies: readonly Reply[]): void {
    const newer = [...this.#all.values()];
    this.clear();
    for (const reply of [...replies, ...newer]) this.add(reply);
  }

  clear(): void {
    this.#all.clear();
    this.#withBytes.clear();
    this.#bytes = 0;
  }

  #forget(id: string): void {
    const { at, bytes } = this.#all.get(id) as Reply;
    this.#bytes -= bytes?.length ?? 0;
    this.#withBytes.delete(id);
    this.#all.set(id, { id, at, is: 'forgotten' });
  }

  #delete(id: string): void {
    if (this.#all.has(id)) this.#forget(id);
    this.#all.delete(id);
  }
}

function first(ids: Iterable<string>): string {
  const [id = ''] = ids;
  return id;
}
