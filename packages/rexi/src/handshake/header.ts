// The syntax of the handshake's HTTP headers (`Rexi name="value", …`), and the encoding of bytes and text in them.
import { orUndefined } from '@muster/base';

/** The authentication scheme in `Authorization`, `WWW-Authenticate` and `Rexi-Proof`. */
export const scheme = 'Rexi';

/** Maximum length of a header, in bytes. A valid one has about 900 bytes with the longest ids. */
export const headerBytes = 2_048;

const pair = /^([a-z-]{1,24})="([^"]*)"$/;

/** Writes `Rexi name="value", name="value"`. None of the values has quotes, commas or spaces. */
export function writeParams(params: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(params).map(([name, value]) => `${name}="${value}"`);
  return `${scheme} ${pairs.join(', ')}`;
}

/** Reads the parameters of a handshake header. Undefined: it is invalid or contains a name twice. */
export function readParams(header: string): Map<string, string> | undefined {
  if (header.length > headerBytes || !header.startsWith(`${scheme} `)) return undefined;
  const params = new Map<string, string>();
  for (const part of header.slice(scheme.length + 1).split(',')) {
    const [, name, value] = pair.exec(part.trim()) ?? [];
    if (name === undefined || value === undefined || params.has(name)) return undefined;
    params.set(name, value);
  }
  return params;
}

/** Encodes bytes as base64url without padding. */
export function writeBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64url');
}

/** Decodes exactly `length` bytes. Undefined: the length or the encoding is wrong. */
export function readBytes(text: string | undefined, length: number): Uint8Array | undefined {
  const bytes = Buffer.from(text ?? '', 'base64url');
  return bytes.length === length && writeBytes(bytes) === text ? bytes : undefined;
}

/** Encodes text as percent-encoded UTF-8. */
export function writeText(text: string): string {
  return encodeURIComponent(text);
}

/** Decodes percent-encoded UTF-8. Undefined: it is invalid. */
export function readText(text: string | undefined): string | undefined {
  return text === undefined ? undefined : orUndefined(() => decodeURIComponent(text));
}
