// @ts-check
import { Packr } from 'msgpackr';

const packr = new Packr();

/** Writes a value behind its length. @param {import('node:stream').Writable} stream @param {unknown} value */
export function send(stream, value) {
  const body = packr.pack(value);
  const head = Buffer.allocUnsafe(4);
  head.writeUInt32LE(body.length);
  stream.cork();
  stream.write(head);
  stream.write(body);
  process.nextTick(() => stream.uncork());
}

/** Copies each message once. @param {import('node:stream').Readable} stream @param {(value: any) => void} handle */
export function onMessage(stream, handle) {
  const head = Buffer.alloc(4);
  let [part, filled] = [head, 0];
  stream.on('data', (/** @type {Buffer} */ chunk) => {
    for (let at = 0; at < chunk.length;) {
      const copied = chunk.copy(part, filled, at);
      at += copied;
      filled += copied;
      if (filled < part.length) return;
      if (part !== head) handle(packr.unpack(part));
      [part, filled] = [part === head ? Buffer.allocUnsafe(head.readUInt32LE()) : head, 0];
    }
  });
}
