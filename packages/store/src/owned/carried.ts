// The text in which an `Owned` or `Borrowed` handle is sent to another process, and its parser.

/** How an object is held: owned or borrowed. */
export type Held = 'owned' | 'lent';

/** The encoded form of an `Owned` or `Borrowed` in transit. The process that decodes it holds the object. */
export interface Carried {
  readonly held: Held;
  readonly token: string;
  /** How long it is held without a renewal, in ms. */
  readonly ms: number;
  readonly key: string;
}

/*
 *     ~owned.30000.AAAAAAAAAAAAAAAAAAAAAA.@reports/s1.…
 *     how it is held, milliseconds, token, key
 */
const form = /^~(owned|lent)\.([1-9][0-9]{0,14})\.([A-Za-z0-9_-]{22})\.([!-~]{1,149})$/;

export function formatCarried({ held, ms, token, key }: Carried): string {
  return `~${held}.${ms}.${token}.${key}`;
}

/** Undefined: another text, such as a key. */
export function parseCarried(text: string): Carried | undefined {
  const [, held, ms, token, key] = form.exec(text) ?? [];
  if (held === undefined || token === undefined || key === undefined) return undefined;
  return { held: held as Held, ms: Number(ms), token, key };
}
