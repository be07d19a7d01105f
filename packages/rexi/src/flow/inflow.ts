import { Readable, type Writable } from 'node:stream';

/** The bytes of a stream that one message carries at most. Each end buffers as many, so that it works while they travel. */
export const flowWindow: number = 2 ** 19;

/** Passes its error on through `pipe`. Otherwise the destination would wait for ever, and so would a program behind it. */
class RemoteReadable extends Readable {
  override pipe<T extends NodeJS.WritableStream>(destination: T, options?: { end?: boolean | undefined }): T {
    if (options?.end === false) return super.pipe(destination, options);
    const target: NodeJS.WritableStream & Partial<Pick<Writable, 'destroy' | 'writableEnded'>> = destination;
    // Listeners of the error come first, and may end the destination in their own way.
    const passOn = (): void => {
      if (this.errored === null || target.writableEnded === true) return;
      target.on('error', () => undefined).destroy?.(this.errored);
    };
    if (this.closed) passOn();
    else this.once('close', passOn);
    target.on('unpipe', (source) => source === this && this.off('close', passOn));
    return super.pipe(destination, options);
  }
}

/** The receiving end of a byte stream from another process: the stream that its reader gets. */
export class Inflow {
  readonly stream: Readable | ReadableStream<Uint8Array>;
  /** Called if the reader destroys the stream before all bytes have arrived. */
  onLeft: ((reason: unknown) => void) | undefined;
  readonly #readable: Readable;
  #hasRoom = false;
  #isOver = false;
  #wake: (() => void) | undefined;

  constructor(isWeb: boolean) {
    this.#readable = new RemoteReadable({
      highWaterMark: flowWindow,
      read: () => {
        this.#hasRoom = true;
        this.#wake?.();
      },
      destroy: (error, done) => {
        if (this.#close()) this.onLeft?.(error);
        done(error);
      },
    });
    // The error may come before the reader listens, and must not end its process.
    this.#readable.on('error', () => undefined);
    this.stream = isWeb ? webStreamOf(this.#readable) : this.#readable;
  }

  /** Whether it has ended or failed, or its reader has left. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Resolves when the reader has begun, and less than a window waits for it. False: it takes nothing more. */
  async wantsMore(): Promise<boolean> {
    if (!this.#hasRoom && !this.#isOver) await new Promise<void>((resolve) => (this.#wake = resolve));
    return !this.#isOver;
  }

  /** Returns whether there is room for more. */
  add(bytes: Uint8Array): boolean {
    if (this.#isOver) return false;
    if (bytes.length === 0) return true;
    // A push may call `read` at once.
    this.#hasRoom = false;
    if (this.#readable.push(bytes)) this.#hasRoom = true;
    return this.#hasRoom;
  }

  end(): void {
    if (this.#close()) this.#readable.push(null);
  }

  fail(error: Error): void {
    if (this.#close()) this.#readable.destroy(error);
  }

  /** Returns whether it was open. */
  #close(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#wake?.();
    return true;
  }
}

/** `Readable.toWeb` of Node 20 buffers without a bound, and throws after a cancel. */
function webStreamOf(readable: Readable): ReadableStream<Uint8Array> {
  const chunks: AsyncIterator<Buffer, undefined> = readable[Symbol.asyncIterator]();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const { done, value } = await chunks.next();
    if (done === true) return controller.close();
    controller.enqueue(new Uint8Array(value.buffer, value.byteOffset, value.length));
  };
  const cancel = (reason: unknown): void => {
    readable.destroy(reason instanceof Error ? reason : undefined);
  };
  return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
}
