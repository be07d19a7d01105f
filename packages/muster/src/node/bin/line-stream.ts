// The non-blocking writer for the log and event lines of `muster-worker`.
import { write, writeSync } from 'node:fs';
import { limitExit } from './limit-exit.ts';

/** Maximum size of lines that wait for a slow reader, in characters. Further ones are dropped. */
const max = 4 * 1024 * 1024;

/**
 * Lines are joined into one write only up to this many characters, so that a write ends soon even with a slow reader.
 */
const maxAtOnce = 8 * 1024;

/** If a write takes this many ms, its reader is considered stuck. */
const stuckMs = 1_000;

/** The pause before a descriptor that was full is tried again, in ms. */
const retryMs = 20;

const newline = 0x0a;

/**
 * Writes log lines without blocking, so that a slow reader never stops the node. Lines that cannot be written are
 * lost, as on a full disk. The stream of pino would try those for ever when the process exits.
 */
export class LineStream {
  readonly #fd: number;
  /** Whole lines, in portions for one write each. */
  #waiting: string[] = [];
  #size = 0;
  /** The bytes that a full descriptor has not accepted yet. */
  #refused: Buffer | undefined;
  #isWriting = false;
  /** A failed write has left a line incomplete. */
  #isTorn = false;
  #isClosed = false;
  #retries = true;
  #written: (() => void) | undefined;
  readonly #exit = (): void => this.#exiting();

  constructor(fd: number) {
    this.#fd = fd;
    process.on('exit', this.#exit);
  }

  readonly write = (line: string): void => {
    if (this.#isClosed || this.#size + line.length > max) return;
    const hasRoom = (this.#waiting.at(-1)?.length ?? maxAtOnce) < maxAtOnce;
    this.#waiting.push(hasRoom ? `${this.#waiting.pop()}${line}` : line);
    this.#size += line.length;
    if (!this.#isWriting) this.#next();
  };

  /** Drops the lines that still wait after this number of ms, and later ones. Resolves with whether the process can exit. */
  async close(ms: number): Promise<boolean> {
    this.#isClosed = true;
    await this.#whenWritten(ms);
    this.#waiting = [];
    await this.#whenWritten(stuckMs);
    this.#retries = false;
    await this.#whenWritten(10 * retryMs);
    process.off('exit', this.#exit);
    return !this.#isWriting;
  }

  async #whenWritten(ms: number): Promise<void> {
    if (this.#isWriting) await new Promise<void>((resolve) => afterTimeoutAndPoll(ms, (this.#written = resolve)));
  }

  #next(): void {
    const text = this.#waiting.shift();
    this.#isWriting = text !== undefined;
    if (text === undefined) return this.#written?.();
    this.#size -= text.length;
    this.#send(Buffer.from(this.#isTorn ? `\n${text}` : text));
  }

  #send(bytes: Buffer): void {
    this.#refused = undefined;
    write(this.#fd, bytes, (error, count) => {
      if (error === null && count > 0) this.#isTorn = bytes[count - 1] !== newline;
      if (isFull(error) && this.#retries) setTimeout((rest) => this.#send(rest), retryMs, (this.#refused = bytes));
      else if (error === null && count < bytes.length) this.#send(bytes.subarray(count));
      else this.#next();
    });
  }

  /** The process exits without `close`, as at a crash. */
  #exiting(): void {
    limitExit(this.#fd);
    let rest = Buffer.concat([this.#refused ?? Buffer.alloc(0), Buffer.from(this.#waiting.join(''))]);
    for (const until = performance.now() + stuckMs; rest.length > 0 && performance.now() < until;) {
      try {
        rest = rest.subarray(writeSync(this.#fd, rest));
      } catch (error) {
        if (!isFull(error)) return;
      }
    }
  }
}

function isFull(error: unknown): boolean {
  return ['EAGAIN', 'EBUSY'].includes((error as NodeJS.ErrnoException | null)?.code ?? '');
}

/** Calls `then` after `ms` and one more poll for I/O, so that a blocked process first learns of finished writes. */
function afterTimeoutAndPoll(ms: number, then: () => void): void {
  setTimeout(() => setImmediate(then), ms);
}
