/** Longer strings seldom repeat, and are not cached. */
const maxLength = 32;

/** The number of cache entries, a power of two. */
const cacheSize = 256;

/**
 * Reads short ASCII strings that repeat, such as the names of jobs and fields. A look-up among the recent ones costs
 * less than decoding.
 *
 * With Node's own methods in place of this file, the rate of small calls falls by about 4 %:
 * `npm run bench -- call --only 64-in-flight`. It stays because such losses add up to more than 10 % with those of
 * other small shortcuts.
 */
export class StringCache {
  readonly #texts: string[] = Array.from({ length: cacheSize }, () => '');

  /** The text from `start` to `end`. Undefined: it is long, or not ASCII. */
  read(bytes: Uint8Array, start: number, end: number): string | undefined {
    const length = end - start;
    if (length > maxLength) return undefined;
    let hash = length;
    for (let at = start; at < end; at++) {
      const byte = bytes[at]!;
      if (byte >= 0x80) return undefined;
      hash = (hash * 31 + byte) | 0;
    }
    const place = hash & (cacheSize - 1);
    const known = this.#texts[place]!;
    if (known.length === length && isAt(bytes, start, known)) return known;
    return (this.#texts[place] = String.fromCharCode(...bytes.subarray(start, end)));
  }
}

export function isShortAscii(text: string): boolean {
  if (text.length > maxLength) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) >= 0x80) return false;
  return true;
}

/** Writes an ASCII text. For a short one, Node's own method takes several times as long. */
export function writeAscii(bytes: Uint8Array, at: number, text: string): void {
  for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
}

function isAt(bytes: Uint8Array, start: number, text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) !== bytes[start + i]) return false;
  return true;
}
