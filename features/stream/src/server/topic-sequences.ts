import { encodeName, hasLoneSurrogate } from '@muster/base';
import { StoreError, type ServerConnector } from '@muster/store';

/*
 * Maps a topic to numbered objects on an object server. The object server has no topics. A topic is a row of objects whose keys
 * follow from its name and their number: each publisher puts its messages at the first number that was never used, and readers
 * wait for the next one.
 *
 *     TOPIC/1 (expired)   TOPIC/2   TOPIC/3   TOPIC/4 (to come)        TOPIC/end: 4
 *
 * An expired number looks like an unused one, so `end` outlives the messages. Earlier builds know only `TOPIC/last`, a used number that
 * is noted now and then.
 */

/** Owns every `end`, so that all clients can replace it in one step, and a full server does not evict it. */
const everybody = 'A'.repeat(22);

/** The numbers of a topic at one instance of the server. Calls throw `server_gone` when another has taken its place. */
export class TopicSequences {
  readonly topic: string;
  readonly #connector: ServerConnector;
  readonly #instance: string;

  constructor(connector: ServerConnector, topic: string, instance: string = connector.instance) {
    this.#connector = connector;
    this.topic = topic;
    this.#instance = instance;
  }

  get isCurrent(): boolean {
    return this.#instance === this.#connector.instance;
  }

  nameOf(at: number | 'end' | 'last'): string {
    return hasLoneSurrogate(this.topic) ? `${encodeName(this.topic)}/=${at}` : `${this.topic}/${at}`;
  }

  keyOf(at: number | 'end' | 'last'): string {
    if (!this.isCurrent) throw new StoreError('server_gone', { store: this.#connector.name });
    return this.#connector.keyFor(this.nameOf(at));
  }

  /** All numbers below this one have been used. */
  async end(): Promise<number> {
    return (await this.#read('end')) ?? 1;
  }

  /** The first number that was never used. */
  async free(): Promise<number> {
    const [end, last = 0] = await Promise.all([this.end(), this.#read('last')]);
    return this.#freeFrom(Math.max(end, last + 1));
  }

  /** The first number from `at` on that has not expired, or `end`. */
  async stored(at: number, end: number): Promise<number> {
    let first = at;
    while (first < end && !(await this.#has(first))) first += 1;
    return first;
  }

  /** Records that all numbers below `next` have been used. This may overwrite a higher number, so the last writer checks. */
  async advance(next: number): Promise<void> {
    for (let end = next; ; end = await this.#freeFrom(end)) {
      await this.#write(end);
      if (!(await this.#has(end)) || (await this.end()) !== end) return;
    }
  }

  /** Writes `last` now and then, where new clients of earlier builds look for their start. */
  async note(at: number): Promise<void> {
    if (at % 16 !== 0) return;
    const key = this.keyOf('last');
    await this.#connector.evict(key);
    await this.#connector.set(key, Buffer.from(`${at}`)).catch(unless('settled'));
  }

  async #freeFrom(at: number): Promise<number> {
    let free = at;
    while (await this.#has(free)) free += 1;
    return free;
  }

  #has(at: number): Promise<boolean> {
    return this.#connector.exists(this.keyOf(at));
  }

  async #read(name: 'end' | 'last'): Promise<number | undefined> {
    const bytes = await this.#connector.fetch(this.keyOf(name)).catch(unless('missing', 'evicted', 'server_gone'));
    return bytes && Number(Buffer.from(bytes).toString());
  }

  async #write(end: number): Promise<void> {
    const [connector, key, bytes] = [this.#connector, this.keyOf('end'), Buffer.from(`${end}`)];
    await connector.update(key, everybody, bytes).catch(async (error: unknown) => {
      unless('missing', 'evicted', 'not_owner')(error);
      // Another client may be creating it too.
      await connector.set(key, bytes).catch(unless('settled'));
      await connector.own(key, everybody).catch(unless('not_owner'));
      await connector.update(key, everybody, bytes);
    });
  }
}

/** Throws an error again, unless it is one of the store with such a code. */
export function unless(...codes: readonly StoreError['code'][]): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof StoreError && codes.includes(error.code)) return undefined;
    throw error;
  };
}
