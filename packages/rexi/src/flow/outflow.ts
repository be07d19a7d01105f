import { ClusterError, shown } from '@muster/base';
import { finished, Readable } from 'node:stream';
// oxlint-disable-next-line no-restricted-imports -- the streams of Node take their turns in the real event loop
import { setImmediate } from 'node:timers/promises';
import { types } from 'node:util';
import { flowWindow } from './inflow.ts';

export type ByteStream = Readable | ReadableStream<unknown>;

/** The next bytes of a stream. */
export interface Portion {
  readonly chunks: readonly Uint8Array[];
  readonly isLast: boolean;
}

/** The streams that an `Outflow` has taken. Two readers would each get some of the bytes. */
const taken: WeakSet<object> = new WeakSet();

/** Also recognises the streams of other realms, and of the package readable-stream. */
export function isByteStream(value: object): value is ByteStream {
  return isWebStream(value) || ('_readableState' in value && 'pipe' in value);
}

export function isWebStream(value: object): value is ReadableStream<unknown> {
  return Reflect.get(value, Symbol.toStringTag) === 'ReadableStream';
}

/** Whether the stream has another reader, or had one until its end. */
export function isUsed(stream: ByteStream): boolean {
  return (
    taken.has(stream) ||
    (isWebStream(stream) ? stream.locked : stream.readableEnded || stream.listenerCount('readable') > 0)
  );
}

/** The sending end of a byte stream. From the first `next` on, it reads the stream up to a window ahead. */
export class Outflow {
  /** Called if the stream fails, also before it is read. */
  onError: ((error: Error) => void) | undefined;
  wasRead = false;
  readonly #stream: Readable;
  readonly #chunks: Uint8Array[] = [];
  #bytes = 0;
  #end: 'ended' | Error | undefined;
  #wake: (() => void) | undefined;

  constructor(stream: ByteStream) {
    taken.add(stream);
    this.#stream = isWebStream(stream)
      ? Readable.fromWeb(stream as never, { objectMode: true, highWaterMark: 1 })
      : stream;
    // Another listener or a `pipe` may make it flow before the first `next`, or beyond a window.
    if (this.#stream.readableFlowing !== true) this.#stream.pause();
    this.#stream.on('data', this.#add).on('resume', this.#pauseIfFull);
    finished(this.#stream, { writable: false }, (error) => this.#settle(error ?? endOf(stream)));
  }

  /** Returns at most a window, and no bytes only at the end. One call at a time. @throws the error of the stream */
  async next(): Promise<Portion> {
    if (!this.wasRead && this.#end === undefined) this.#stream.resume();
    this.wasRead = true;
    if (this.#bytes === 0 && this.#end === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
    // What comes within this turn of the event loop shares the message.
    if (this.#bytes < flowWindow && this.#end === undefined) await setImmediate();
    if (typeof this.#end === 'object') throw this.#end;
    const chunks = this.#take();
    if (this.#bytes < flowWindow) this.#stream.resume();
    return { chunks, isLast: this.#bytes === 0 && this.#end === 'ended' };
  }

  /** Nobody reads the rest. May be called twice. */
  release(): void {
    this.onError = undefined;
    this.#chunks.length = 0;
    if (this.#end === 'ended' && this.#bytes === 0) return;
    this.#end = undefined;
    this.#settle(new ClusterError('closed', 'The stream was released.'));
    this.#stream.off('data', this.#add).off('resume', this.#pauseIfFull);
    if (mustBeDrained(this.#stream)) this.#stream.resume();
    else this.#stream.destroy();
  }

  readonly #add = (chunk: unknown): void => {
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk;
    if (!types.isUint8Array(bytes)) {
      const text = `A stream must have bytes or text; got ${shown(chunk)}. Send objects as a list, or as the rows of a generator.`;
      this.#stream.pause();
      return this.#settle(new ClusterError('not_serializable', text));
    }
    if (bytes.length === 0) return;
    this.#chunks.push(bytes);
    this.#bytes += bytes.length;
    this.#pauseIfFull();
    this.#wake?.();
  };

  readonly #pauseIfFull = (): void => {
    if (this.#bytes >= flowWindow || this.#chunks.length >= maxChunks) this.#stream.pause();
  };

  #take(): Uint8Array[] {
    const chunks: Uint8Array[] = [];
    let room = flowWindow;
    for (const chunk of this.#chunks.splice(0)) {
      if (room > 0) chunks.push(chunk.subarray(0, room));
      if (chunk.length > room) this.#chunks.push(chunk.subarray(room));
      room -= Math.min(room, chunk.length);
    }
    this.#bytes -= flowWindow - room;
    return chunks;
  }

  #settle(end: 'ended' | Error): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#wake?.();
    if (end !== 'ended') this.onError?.(end);
  }
}

/** An aborted request of HTTP/2 ends as if it were whole, and so does a file that busboy has cut off. */
function endOf(stream: ByteStream): 'ended' | Error {
  if (Reflect.get(stream, 'aborted') === true) return new Error('aborted');
  if (Reflect.get(stream, 'truncated') !== true) return 'ended';
  return new ClusterError('limit', 'The multipart parser has cut the file off. To accept it, raise `limits.fileSize`.');
}

/** To destroy an HTTP request would close the connection that its response needs, and to destroy a file of busboy would stall its form. */
function mustBeDrained(stream: Readable): boolean {
  const isRequest = 'httpVersion' in stream && typeof Reflect.get(stream, 'method') === 'string';
  return isRequest || typeof Reflect.get(stream, 'truncated') === 'boolean';
}

/** Tiny chunks take far more memory than their bytes. */
const maxChunks = 4_096;
