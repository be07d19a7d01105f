// Maps the names of logs to LMDB keys and back, also names that LMDB's key encoding would confuse or change.

// oxlint-disable-next-line no-restricted-imports -- a hash, not randomness
import { hash } from 'node:crypto';
import { hasLoneSurrogate } from '@muster/base';

/**
 * In keys, lmdb escapes the characters 0 to 4 and keeps lone surrogates, but only in strings shorter than this. It writes
 * longer ones as UTF-8.
 */
const long = 64;
/* oxlint-disable no-control-regex -- these characters separate and escape the parts of keys */
const separators = /[\u0000-\u0004]/;
/** The end of another name, and the start of a position. */
const likePosition = /\u0000[\u0010-\u0017]/;
/** A shorter name after escaping, or its start. */
const likeEscaped = /^(?=[^\u0004]*\u0004)(?:[^\u0000-\u0004]|\u0004[\u0000-\u0004])*\u0004?$/;
/* oxlint-enable no-control-regex */
/** Longer than any name. */
const hashedLength = 701;
const nothing = new Uint8Array(0);

/** Returns the prefix that identifies a log in LMDB keys: its name, as in released versions, unless that could give the keys of another log. */
export function keyOf(log: string): string {
  if (log.length < long || !(hasLoneSurrogate(log) || likePosition.test(log) || likeEscaped.test(log))) return log;
  return hash('sha256', Buffer.from(log, 'utf16le')).padEnd(hashedLength, '-');
}

/** Whether a key is sure to give this name back. */
export function isPlain(log: string): boolean {
  return !hasLoneSurrogate(log) && !separators.test(log);
}

/** The value of a log's entry for its end: the name, if the key does not give it back. */
export function labelOf(log: string): Uint8Array {
  return isPlain(log) ? nothing : Buffer.from(log, 'utf16le');
}

export function nameOf(key: string, label: Uint8Array): string {
  return label.length === 0 ? key : Buffer.from(label).toString('utf16le');
}
