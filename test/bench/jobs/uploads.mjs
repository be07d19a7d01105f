// @ts-check
import { PassThrough } from 'node:stream';

/** @param {import('node:stream').Readable} stream */
export async function through(stream) {
  return stream.pipe(new PassThrough());
}

/** @param {Buffer | AsyncIterable<Buffer>} upload */
export async function size(upload) {
  if (Buffer.isBuffer(upload)) return upload.length;
  let bytes = 0;
  for await (const chunk of upload) bytes += chunk.length;
  return bytes;
}
