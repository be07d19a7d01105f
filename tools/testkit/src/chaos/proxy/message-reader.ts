import { orUndefined } from '@muster/base';
import { readFrame, readMessage, type Message } from '@muster/rexi';

/** The first byte of a whole, binary WebSocket message. */
const binary = 0x82;

/**
 * Decodes protocol messages from the bytes that pass the chaos proxy in one direction. It needs a connection without
 * TLS.
 */
export class MessageReader {
  #rest: Buffer = Buffer.alloc(0);
  /** The pieces of unfinished messages, by traffic and lane. */
  readonly #pieces: Map<string, Buffer[]> = new Map();

  /** Returns the messages that this chunk completes. */
  take(chunk: Buffer): Message[] {
    let bytes = Buffer.concat([this.#rest, chunk]);
    // The handshake is ASCII, and the first byte of a WebSocket message is not.
    const first = bytes.findIndex((byte) => byte >= 0x80);
    bytes = bytes.subarray(first < 0 ? bytes.length : first);
    const messages: Message[] = [];
    for (let found = payloadOf(bytes); found !== undefined; found = payloadOf(bytes)) {
      const payload = bytes.subarray(found.start, found.end);
      // Whether a frame is valid is for its receiver to say.
      if (bytes[0] === binary) messages.push(...(orUndefined(() => this.#read(payload)) ?? []));
      bytes = bytes.subarray(found.end);
    }
    this.#rest = bytes;
    return messages;
  }

  #read(frame: Buffer): Message[] {
    const { traffic, lane, pieces } = readFrame(frame);
    const key = `${traffic} ${lane}`;
    return pieces.flatMap(({ first, last, content }) => {
      // A resumed session may begin in the middle of a message.
      const all = first ? [] : this.#pieces.get(key);
      if (all === undefined) return [];
      all.push(content.unread);
      this.#pieces.set(key, last ? [] : all);
      return last ? (readMessage(Buffer.concat(all)) ?? []) : [];
    });
  }
}

/** Where the payload of the first WebSocket message is. Undefined: it is incomplete. Muster's masks are zeros, so they change nothing. */
function payloadOf(bytes: Buffer): { start: number; end: number } | undefined {
  const second = bytes[1] ?? 0;
  const short = second & 0x7f;
  const extra = short < 126 ? 0 : short === 126 ? 2 : 8;
  const start = 2 + extra + (second & 0x80 ? 4 : 0);
  if (bytes.length < start) return undefined;
  const end = start + (extra === 0 ? short : extra === 2 ? bytes.readUInt16BE(2) : bytes.readUIntBE(4, 6));
  return bytes.length < end ? undefined : { start, end };
}
