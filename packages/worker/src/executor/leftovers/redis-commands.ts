// Parses just enough of the Redis protocol to tell the leftover check whether a job's commands were all answered.

const [cr, lf, push] = [0x0d, 0x0a, 0x3e];

/** First bytes of values: those with a length in bytes, those with a number of items, and those with a number of pairs. */
const [bulks, lists, maps] = ['$!=', '*~>', '%'].map((marks) => new Set(Buffer.from(marks)));

const subscribing = /\*\d+\r\n\$\d+\r\n[ps]?(?:un)?subscribe\r\n/i;

/** Counts the whole values in one direction of a connection to Redis, however they are cut into chunks. */
class RespCounter {
  count = 0;
  /** Whether messages that the server pushes by itself are counted. */
  hasPushes = false;
  #isPush = false;
  /** Items that the current value still lacks, at any depth. */
  #missing = 0;
  /** Bytes of a bulk string that are still to come, with its line end. */
  #skip = 0;
  /** The first byte of the current line, and its number so far. */
  #mark: number | undefined;
  #size = 0;

  read(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#skip === 0) {
        this.#byte(bytes[at] as number);
        at += 1;
        continue;
      }
      const skipped = Math.min(this.#skip, bytes.length - at);
      at += skipped;
      if ((this.#skip -= skipped) === 0) this.#item(0);
    }
  }

  #byte(byte: number): void {
    const [mark, size] = [this.#mark, this.#size];
    if (mark === undefined) [this.#mark, this.#size] = [byte, 0];
    // Anything but a digit makes it NaN, such as the sign of the -1 that stands for null.
    else if (byte !== cr && byte !== lf)
      this.#size = byte >= 0x30 && byte <= 0x39 ? 10 * size + byte - 0x30 : Number.NaN;
    if (mark === undefined || byte !== lf) return;
    this.#mark = undefined;
    if (this.#missing === 0) this.#isPush = mark === push;
    if (Number.isNaN(size)) this.#item(0);
    else if (bulks?.has(mark)) this.#skip = size + 2;
    else this.#item(lists?.has(mark) ? size : maps?.has(mark) ? 2 * size : 0);
  }

  #item(children: number): void {
    this.#missing = Math.max(this.#missing - 1, 0) + children;
    if (this.#missing === 0 && (this.hasPushes || !this.#isPush)) this.count += 1;
  }
}

/**
 * Tracks which commands on a connection to Redis still wait for their reply. Clients send several at once, so that an
 * answer alone proves nothing: a BLPOP behind a GET would stay, and take the next item away from its queue.
 */
export class RedisCommands {
  readonly #commands: RespCounter = new RespCounter();
  readonly #replies: RespCounter = new RespCounter();

  /** Undefined: this first write of a connection is no command of Redis. */
  static beginningWith(chunk: unknown): RedisCommands | undefined {
    const start =
      typeof chunk === 'string' ? chunk.slice(0, 16) : Buffer.isBuffer(chunk) && chunk.toString('latin1', 0, 16);
    return start !== false && /^\*\d+\r\n\$/.test(start) ? new RedisCommands() : undefined;
  }

  /** Returns the number of the last whole command. */
  sent(chunk: unknown): number {
    const bytes = bytesOf(chunk);
    // With RESP3, such a command has pushed messages for its reply.
    this.#replies.hasPushes ||= subscribing.test(bytes.toString('latin1', 0, 4_096));
    this.#commands.read(bytes);
    return this.#commands.count;
  }

  received(chunk: unknown): void {
    this.#replies.read(bytesOf(chunk));
    // Subscribers get messages that answer nothing.
    this.#replies.count = Math.min(this.#replies.count, this.#commands.count);
  }

  isAnswered(command: number): boolean {
    return this.#replies.count >= command;
  }
}

function bytesOf(chunk: unknown): Buffer {
  if (chunk instanceof Uint8Array) return Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  return Buffer.from(typeof chunk === 'string' ? chunk : '');
}
