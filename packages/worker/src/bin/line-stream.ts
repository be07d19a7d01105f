import { write, writeSync } from 'node:fs';

/** Maximum size of lines that wait for a slow reader, in characters. Further ones are dropped. */
const most = 4 * 1024 * 1024;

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
  #waiting = '';
  #isWriting = false;
  #isStuck = false;
  #isClosed = false;
  #written: (() => void) | undefined;

  constructor(fd: number) {
    this.#fd = fd;
    process.on('exit', () => this.#exiting());
  }

  readonly write = (line: string): void => {
    if (this.#isClosed || this.#waiting.length + line.length > most) return;
    this.#waiting += line;
    if (!this.#isWriting) this.#next();
  };

  /** Resolves after at most this number of ms with whether the process can exit. Later lines are lost. */
  async close(ms: number): Promise<boolean> {
    this.#isClosed = true;
    if (!this.#isWriting) return true;
    await new Promise<void>((resolve) => {
      this.#written = resolve;
      afterLook(ms, resolve);
    });
    this.#waiting = '';
    return !this.#isWriting;
  }

  #next(): void {
    const bytes = Buffer.from(this.#waiting);
    this.#waiting = '';
    this.#isWriting = bytes.length > 0;
    if (this.#isWriting) this.#send(bytes);
    else this.#written?.();
  }

  #send(bytes: Buffer): void {
    let isDone = false;
    const watching = afterLook(stuckMs, () => (this.#isStuck ||= !isDone)).unref();
    write(this.#fd, bytes, (error, count) => {
      clearTimeout(watching);
      isDone = true;
      this.#isStuck = false;
      if (error?.code === 'EAGAIN' || error?.code === 'EBUSY') setTimeout(() => this.#send(bytes), retryMs);
      else if (error === null && count < bytes.length) this.#send(bytes.subarray(count));
      else this.#next();
    });
  }

  #exiting(): void {
    // The exit would wait for the thread that is blocked in the write.
    if (this.#isStuck) process.kill(process.pid, 'SIGKILL');
    try {
      if (this.#waiting !== '') writeSync(this.#fd, this.#waiting);
    } catch {
      // Nobody can be told.
    }
  }
}

/** In two steps: if this process was blocked, it learns between them of a write that has ended meanwhile. */
function afterLook(ms: number, then: () => void): NodeJS.Timeout {
  return setTimeout(() => setImmediate(then), ms);
}
