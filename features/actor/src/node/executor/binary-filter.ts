// Takes the large binaries out of a packed value that arrives in pieces, so that the rest can be unpacked in little memory.

/** Returns the packed item that replaces the binary at this offset of the value. Undefined: the binary stays. */
type Replace = (offset: number, length: number) => Uint8Array | undefined;

/** Filters one packed value. Each token of msgpack says how many bytes belong to it, so nesting does not matter. */
export class BinaryFilter {
  readonly #replace: Replace;
  readonly #kept: Uint8Array[] = [];
  /** The head of a token that the last piece has cut. */
  #rest: Buffer = Buffer.alloc(0);
  /** Offsets in the value: of `#rest`, of the next token, and of the first byte that is neither kept nor dropped yet. */
  #base = 0;
  #next = 0;
  #from = 0;

  constructor(replace: Replace) {
    this.#replace = replace;
  }

  add(piece: Uint8Array): void {
    const bytes = Buffer.concat([this.#rest, piece]);
    const base = this.#base;
    const keepUntil = (end: number): void => {
      if (this.#from < end) this.#kept.push(Buffer.from(bytes.subarray(this.#from - base, end - base)));
      this.#from = Math.max(this.#from, end);
    };
    while (this.#next - base < bytes.length) {
      const start = this.#next;
      const token = bytes[start - base] as number;
      const size = lengthBytes(token);
      if (start - base + size >= bytes.length) break;
      const length = size === 0 ? 0 : bytes.readUIntBE(start - base + 1, size);
      this.#next += 1 + size + length + fixedBytes(token);
      const replacement = token >= 0xc4 && token <= 0xc6 ? this.#replace(this.#next - length, length) : undefined;
      if (replacement === undefined) continue;
      keepUntil(start);
      this.#kept.push(replacement);
      this.#from = this.#next;
    }
    this.#base = Math.min(this.#next, base + bytes.length);
    keepUntil(this.#base);
    this.#rest = bytes.subarray(this.#base - base);
  }

  end(): Uint8Array {
    return Buffer.concat(this.#kept.splice(0));
  }
}

/** The size of the length that follows the token of a binary, an extension or a long string. */
function lengthBytes(token: number): number {
  if (token >= 0xc4 && token <= 0xc9) return 1 << ((token - 0xc4) % 3);
  return token >= 0xd9 && token <= 0xdb ? 1 << (token - 0xd9) : 0;
}

/** The other bytes that follow a token. */
function fixedBytes(token: number): number {
  if (token >= 0xa0 && token <= 0xbf) return token & 0x1f; // short strings
  if (token < 0xc7 || token > 0xdf) return 0;
  if (token <= 0xc9) return 1; // the type of an extension
  if (token <= 0xcb) return 4 << (token - 0xca); // floats
  if (token <= 0xd3) return 1 << (token & 3); // integers
  if (token <= 0xd8) return 1 + (1 << (token - 0xd4)); // extensions of a fixed size
  return token <= 0xdb ? 0 : 2 << (token & 1); // the counts of arrays and maps
}
