// Encodes names from users so that they are safe as keys, subjects and file names.

const maxLength = 128;

/**
 * Encodes a user's name for a key, a subject or a file name: at most 128 of the characters `a-z 0-9 - _`. Two names
 * never get the same result, also where case is ignored. Stored data depends on it, so it must never change.
 *
 * It escapes UTF-16 code units, because UTF-8 turns every half of a surrogate pair into the same bytes. A long name ends
 * in `__` and its SHA-256; no escape contains `__`.
 */
export function encodeName(name: string): string {
  const escaped = name.replaceAll(/[^a-z0-9-]/g, (unit) => `_${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  if (escaped.length <= maxLength) return escaped;
  // oxlint-disable-next-line no-restricted-globals -- loaded at its first use: most executors need none
  const hash = process.getBuiltinModule('node:crypto').createHash('sha256').update(escaped).digest('hex');
  return `${escaped.slice(0, maxLength - 2 - hash.length)}__${hash}`;
}

/** Whether the text has half of a surrogate pair, which UTF-8 replaces with U+FFFD. */
export function hasLoneSurrogate(text: string): boolean {
  return /\p{Cs}/u.test(text);
}
