// The bytes that `muster/http` accepts from a job: a stream, a blob, a file or a buffer.
import { badOptions, isObject, shown } from '@muster/base';
import { Readable } from 'node:stream';
import { types } from 'node:util';

/** A Node stream, a web stream, a `Blob`, a `File`, a `Buffer` or a `Uint8Array`. */
export type Bytes = Readable | ReadableStream<Uint8Array> | Blob | Uint8Array;

/** Reads bytes as the chunks of a response body. */
export class BytesBody {
  readonly headers: Readonly<Record<string, string>>;
  readonly #stream: Readable;
  readonly #chunks: AsyncIterator<Uint8Array | string, undefined>;

  /** @throws ClusterError `bad_options` */
  constructor(given: Bytes) {
    const bytes = types.isUint8Array(given) ? new Blob([given]) : given;
    if (!isObject(bytes) || !['pipe', 'getReader', 'stream'].some((method) => method in bytes))
      throw badOptions(`Bytes are a Readable, a ReadableStream, a Blob, a File or a Uint8Array; got ${shown(bytes)}.`);
    const stream = 'arrayBuffer' in bytes ? bytes.stream() : bytes;
    this.headers = 'arrayBuffer' in bytes ? headersOf(bytes) : { 'content-type': anyType };
    this.#stream = 'pipe' in stream ? stream : Readable.fromWeb(stream as never);
    this.#chunks = this.#stream[Symbol.asyncIterator]();
  }

  /** Returns the next chunk, or undefined at the end. @throws the error of the stream */
  async next(): Promise<Uint8Array | string | undefined> {
    return (await this.#chunks.next()).value;
  }

  /** Bytes have no way to say that they are cut off. */
  failure(): undefined {
    return undefined;
  }

  /** Stops reading, which ends the job. May be called twice. */
  end(): void {
    this.#stream.destroy();
  }
}

const anyType = 'application/octet-stream';

function headersOf({ type, size, name }: Blob & { readonly name?: string }): Record<string, string> {
  const headers = { 'content-type': type || anyType, 'content-length': String(size) };
  if (name === undefined) return headers;
  // RFC 8187 allows fewer characters than a URI does.
  const encoded = encodeURIComponent(name).replace(/['()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16)}`);
  return { ...headers, 'content-disposition': `attachment; filename*=UTF-8''${encoded}` };
}
