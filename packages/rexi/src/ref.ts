// Job references: their type, their text form, and how an incarnation's id derives from its key.
import { createHash } from 'node:crypto';
import { badOptions } from '@muster/base';

/** The largest counter. 48 bits fit exactly into a number and are short on the wire. */
export const maxCounter: number = 2 ** 48 - 1;

/**
 * Identifies a job: the incarnation of its coordinator and a counter. It is created before anything is sent. Knowing it
 * grants no access, because nodes look up jobs under the incarnation that the link has proved.
 */
export interface Ref {
  /** 16 lower-case hexadecimal digits. */
  readonly incarnation: string;
  /** 1 to 2^48 - 1, ascending in the order of submission. */
  readonly counter: number;
}

const incarnationForm = /^[0-9a-f]{16}$/;

/** `89abcdef01234567-2f`: the incarnation, then the counter in hexadecimal. */
export function formatRef(ref: Ref): string {
  return `${ref.incarnation}-${hexOf(ref.counter)}`;
}

const pairs = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** All but the last two digits of the latest counter. The next one mostly has the same, and `toString` takes long. */
const latest = { high: 0, digits: '' };

function hexOf(counter: number): string {
  const high = Math.floor(counter / 256);
  if (!(high > 0)) return counter.toString(16);
  if (high !== latest.high) Object.assign(latest, { high, digits: high.toString(16) });
  return `${latest.digits}${pairs[counter % 256]}`;
}

/** @throws ClusterError `bad_options` for any other text than that of `formatRef`. */
export function parseRef(text: string): Ref {
  const [incarnation = '', digits = '', ...rest] = text.slice(0, 64).split('-');
  const counter = /^[1-9a-f][0-9a-f]{0,11}$/.test(digits) ? Number.parseInt(digits, 16) : 0;
  if (!incarnationForm.test(incarnation) || counter === 0 || rest.length > 0) {
    throw badOptions(`Invalid reference "${text.slice(0, 64)}"; expected the form 89abcdef01234567-2f.`);
  }
  return { incarnation, counter };
}

/** The incarnation of a public key: the first 64 bits of its SHA-256. */
export function incarnationOf(publicKey: Uint8Array): string {
  return createHash('sha256').update(publicKey).digest('hex').slice(0, 16);
}
