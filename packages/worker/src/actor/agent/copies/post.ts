import type { Clock, Timer } from '@muster/base';
import type { Head, Relay } from './relay.ts';

/** One call of a method, on its way between the two ends of a message. `id` is the number of that message at its caller's node. */
export interface Word {
  readonly id: number;
  readonly say: string;
  /** JSON, with bytes at any depth. */
  readonly args: readonly unknown[];
}

interface PostOptions {
  readonly address: string;
  readonly clock: Clock;
  readonly send: Relay['send'];
  /** The addresses of all others. */
  readonly others: () => Iterable<string>;
  readonly heard: (from: string, word: Word) => void;
  /** Words from and to this node, or to any, may have been lost. Later ones arrive. `isUnsent`: none has ever left. */
  readonly broke: (address: string | undefined, why: string, isUnsent?: boolean) => void;
}

const pieceBytes = 2 ** 20;
/** The relay pauses as long after a failure. */
const noticeMs = 500;

/** Carries words of any size over the relay, and tells both ends when some may be missing. */
export class Post {
  readonly #options: PostOptions;
  /** By sender: the beginning of its next body. */
  readonly #pieces: Map<string, Uint8Array[]> = new Map();
  /** Those who have not been told of a failure. */
  readonly #owed: Set<string> = new Set();
  #notice: Timer | undefined;

  constructor(options: PostOptions) {
    this.#options = options;
  }

  /** It copies the bytes. */
  send(to: string, { id, say, args }: Word): void {
    const { address: from, send } = this.#options;
    this.#tellFailure(to);
    const parts: Uint8Array[] = [];
    const json = JSON.stringify(args, function (this: Record<string, unknown>, name, value: unknown) {
      const given = this[name];
      return given instanceof Uint8Array ? (parts.push(given), { $bytes: given.length }) : value;
    });
    let body = Buffer.concat(parts);
    const bytes = body.length;
    for (; body.length > pieceBytes; body = body.subarray(pieceBytes))
      send({ to, head: { is: 'piece', from, id }, body: body.subarray(0, pieceBytes) });
    send({ to, head: { is: 'word', from, id, say, json, bytes }, body });
  }

  received(head: Extract<Head, { is: 'word' | 'piece' | 'break' }>, last: Uint8Array): void {
    const { from, id } = head;
    const pieces = [...(this.#pieces.get(from) ?? []), last];
    if (head.is === 'piece') return void this.#pieces.set(from, pieces);
    this.forget(from);
    if (head.is === 'break') return this.#options.broke(from, 'it has lost its connection to the database');
    const body = pieces.length === 1 ? last : Buffer.concat(pieces);
    // Its beginning was lost, and the sender hears of that.
    if (body.length !== head.bytes) return;
    let at = 0;
    const args = JSON.parse(head.json, (_name, value: { $bytes?: number } | null) =>
      value?.$bytes === undefined ? value : body.subarray(at, (at += value.$bytes)),
    ) as unknown[];
    this.#options.heard(from, { id, say: head.say, args });
  }

  forget(address: string): void {
    this.#pieces.delete(address);
  }

  /** The relay may have lost letters. */
  failed(why: string, isUnsent: boolean = false): void {
    const { others, clock, broke } = this.#options;
    this.#pieces.clear();
    for (const address of others()) this.#owed.add(address);
    this.#notice?.cancel();
    this.#notice = clock.after(noticeMs, () => this.#owed.forEach((to) => this.#tellFailure(to)));
    broke(undefined, why, isUnsent);
  }

  /** Ends all messages at both ends. The others hear of it at once, before they send new ones. */
  reset(why: string): void {
    this.failed(why);
    for (const to of this.#owed) this.#tellFailure(to);
  }

  #tellFailure(to: string): void {
    const { address: from, send } = this.#options;
    if (this.#owed.delete(to)) send({ to, head: { is: 'break', from, id: 0 } });
  }
}
