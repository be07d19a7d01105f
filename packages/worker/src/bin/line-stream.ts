import { write, writeSync } from 'node:fs';

/** Maximum size of lines that wait for a slow reader, in characters. Further ones are dropped. */
const most = 4 * 1024 * 1024;

/** A write takes no further line beyond so many characters, so that it soon ends for a slow reader too. */
const mostAtOnce = 8 * 1024;

/** A write that takes so many ms has a reader that does not read. */
const stuckMs = 1_000;

/** The pause before a descriptor that was full is tried again, in ms. */
const retryMs = 20;

/**
 * Takes lines without waiting for their reader, so that a slow one never stops the node. Lines that cannot be written are lost, as on a full
 * disk. The stream of pino would try those for ever when the process exits.
 */
export class LineStream {
  readonly #fd: number;
  /** Whole lines, in portions for one write each. */
  #waiting: string[] = [];
  #size = 0;
  /** What a full descriptor has not taken yet. */
  #refused: Buffer | undefined;
  #isWriting = false;
  #isStuck = false;
  #isClosed = false;
  #written: (() => void) | undefined;

  constructor(fd: number) {
    this.#fd = fd;
    process.on('exit', () => this.#exiting());
  }

  readonly write = (line: string): void => {
    if (this.#isClosed || this.#size + line.length > most) return;
    const hasRoom = (this.#waiting.at(-1)?.length ?? mostAtOnce) < mostAtOnce;
    this.#waiting.push(hasRoom ? `${this.#waiting.pop()}${line}` : line);
    this.#size += line.length;
    if (!this.#isWriting) this.#next();
  };

  /** Drops the lines that still wait after this number of ms, and later ones. Resolves with whether the process can exit. */
  async close(ms: number): Promise<boolean> {
    this.#isClosed = true;
    for (const limit of [ms, stuckMs]) {
      if (this.#isWriting) await new Promise<void>((resolve) => afterLook(limit, (this.#written = resolve)));
      this.#waiting = [];
    }
    const isBlocked = this.#isWriting && this.#refused === undefined;
    this.#refused = undefined;
    return !isBlocked;
  }

  #next(): void {
    const text = this.#waiting.shift();
    this.#isWriting = text !== undefined;
    if (text === undefined) return this.#written?.();
    this.#size -= text.length;
    this.#send(Buffer.from(text));
  }

  #send(bytes: Buffer): void {
    let isDone = false;
    const watching = afterLook(stuckMs, () => (this.#isStuck ||= !isDone)).unref();
    this.#refused = undefined;
    write(this.#fd, bytes, (error, count) => {
      clearTimeout(watching);
      isDone = true;
      this.#isStuck = false;
      if (isFull(error)) setTimeout((rest) => this.#send(rest), retryMs, (this.#refused = bytes));
      else if (error === null && count < bytes.length) this.#send(bytes.subarray(count));
      else this.#next();
    });
  }

  #exiting(): void {
    // The exit would wait for the thread that is blocked in the write.
    if (this.#isStuck) process.kill(process.pid, 'SIGKILL');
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

/** In two steps: if this process was blocked, it learns between them of a write that has ended meanwhile. */
function afterLook(ms: number, then: () => void): NodeJS.Timeout {
  return setTimeout(() => setImmediate(then), ms);
}
