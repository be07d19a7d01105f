// A fast path for receiving: parses plain binary WebSocket frames from a socket's data, and leaves all others to `ws`.
import { spoil } from '#chance';
import { defaults } from '../../constants.ts';

/** The first byte of an unfragmented binary frame (RFC 6455, section 5.2). */
const binary = 0x82;
/** The first bytes of close, ping and pong. */
const controls: ReadonlySet<number> = new Set([0x88, 0x89, 0x8a]);

/** Frames that arrive in pieces are assembled in one of these, which they share. */
const bufferSize = defaults.frame + 1_024;
const maxUnused = 8;
const unused: Buffer[] = [];

export interface WsReaderOptions {
  /** Maximum frame size in bytes. */
  readonly largest: number;
  /** The frames come from a dialler, and have a mask. Then it expects only binary ones whose mask is zero. Default: no. */
  readonly isMasked?: boolean;
  /** Receives a binary frame. Its memory is used again after the call. */
  readonly frame: (bytes: Buffer) => void;
  /** Receives everything else, headers included. */
  readonly other: (bytes: Buffer) => void;
}

/**
 * Finds the binary frames in the data of a socket. `ws` would allocate memory for each one. It gets all other frames, and
 * from the first one that this reader does not expect, it gets everything: it knows the rules, and what to answer.
 *
 * If `ws` reads for the dialler, 14 % fewer rows of 10 KB arrive per second:
 * `npm run bench -- rows --only rows/10KB/1node`. `readBeforeWs` states the gain of the accepting side.
 */
export class WsReader {
  readonly #options: WsReaderOptions;
  /** An incomplete header. */
  #head: Buffer | undefined;
  /** An incomplete frame. */
  #frame: Buffer | undefined;
  #filled = 0;
  #size = 0;
  /** Bytes that are not for this reader. */
  #others = 0;

  constructor(options: WsReaderOptions) {
    this.#options = options;
  }

  /** Whether the next byte begins a frame. */
  get isBetweenFrames(): boolean {
    return this.#head === undefined && this.#frame === undefined && this.#others === 0;
  }

  read(chunk: Buffer): void {
    const bytes = this.#head === undefined ? chunk : Buffer.concat([this.#head, chunk]);
    this.#head = undefined;
    for (let at = 0; at < bytes.length;) {
      if (this.#others > 0) at = this.#pass(bytes, at);
      else if (this.#frame !== undefined) at = this.#append(this.#frame, bytes, at);
      else at = this.#next(bytes, at);
    }
  }

  /** Reads the frame at this position, as far as it has arrived. Returns the position of what follows. */
  #next(bytes: Buffer, at: number): number {
    const [first = 0, second] = [bytes[at], bytes[at + 1]];
    if (second === undefined) return this.#keep(bytes, at);
    const mask = this.#options.isMasked === true ? 4 : 0;
    // With the wrong bit for the mask, this is above 127.
    const length = mask === 0 ? second : second ^ 0x80;
    if (mask === 0 && controls.has(first) && length < 126) {
      this.#others = 2 + length;
      return at;
    }
    const start = at + 2 + mask + (length === 126 ? 2 : length === 127 ? 8 : 0);
    const isOurs = first === binary && length < 128;
    if (isOurs && start > bytes.length) return this.#keep(bytes, at);
    const isPlain = isOurs && (mask === 0 || bytes.readUInt32BE(start - mask) === 0);
    const size = isPlain ? sizeAt(bytes, at + 2, length) : Infinity;
    if (size > this.#options.largest) {
      this.#others = Infinity;
      return at;
    }
    const end = start + size;
    if (end <= bytes.length) {
      this.#options.frame(bytes.subarray(start, end));
      return end;
    }
    this.#size = size;
    this.#filled = 0;
    return this.#append((this.#frame = bufferOf(size)), bytes, start);
  }

  #keep(bytes: Buffer, at: number): number {
    this.#head = Buffer.from(bytes.subarray(at));
    return bytes.length;
  }

  #append(frame: Buffer, bytes: Buffer, at: number): number {
    const end = Math.min(bytes.length, at + this.#size - this.#filled);
    this.#filled += bytes.copy(frame, this.#filled, at, end);
    if (this.#filled < this.#size) return end;
    this.#frame = undefined;
    this.#options.frame(frame.subarray(0, this.#size));
    spoil(frame);
    if (frame.length === bufferSize && unused.length < maxUnused) unused.push(frame);
    return end;
  }

  #pass(bytes: Buffer, at: number): number {
    const end = Math.min(bytes.length, at + this.#others);
    this.#others -= end - at;
    this.#options.other(bytes.subarray(at, end));
    return end;
  }
}

/** The size of a frame. `length`: what its second byte says. */
function sizeAt(bytes: Buffer, at: number, length: number): number {
  if (length < 126) return length;
  return length === 126 ? bytes.readUInt16BE(at) : Number(bytes.readBigUInt64BE(at));
}

function bufferOf(size: number): Buffer {
  return size > bufferSize ? Buffer.allocUnsafeSlow(size) : (unused.pop() ?? Buffer.allocUnsafeSlow(bufferSize));
}
