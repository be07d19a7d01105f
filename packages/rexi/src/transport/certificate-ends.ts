// Finds out when TLS certificates expire, and warns in their last week.
import { orUndefined, wallClock, type Clock, type Timer } from '@muster/base';
import { isPipe, pipeText } from '@muster/base/os';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { TlsOptions } from './tls-source.ts';

const day = 86_400_000;

/**
 * Returns when a certificate and its authority expire, in seconds since 1970. Each is a path or PEM text; an unreadable one is
 * left out.
 */
export function certificateEnds(tls: Pick<TlsOptions, 'ca' | 'cert'> | undefined, name = 'own'): [string, number][] {
  const [chain = [], trusted = []] = tls ? [tls.cert, tls.ca].map((one) => orUndefined(() => allIn(one))) : [];
  // While one authority replaces another, the file has both.
  const issuers = trusted.filter(({ publicKey }) => chain.some((one) => one.verify(publicKey)));
  // oxlint-disable-next-line no-restricted-globals -- it reads a date, not the clock
  const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo) / 1_000;
  const ends = { [name]: Math.min(...chain.map(endOf)), [`${name} authority`]: Math.max(...issuers.map(endOf)) };
  return Object.entries(ends).filter(([, end]) => Number.isFinite(end));
}

/** Warns of each certificate in its last week, at once and then daily, until the returned function is called. */
export function followEnds(clock: Clock, ends: () => [string, number][], tell: (text: string) => void): () => void {
  let timer: Timer | undefined;
  const check = (): void => {
    const waits = ends().map(([name, end]) => {
      const left = end * 1_000 - wallClock();
      if (left > 7 * day) return left - 7 * day;
      // oxlint-disable-next-line no-restricted-globals -- it prints a date
      const until = new Date(end * 1_000).toISOString();
      tell(`a certificate ${left > 0 ? 'ends soon' : 'has expired'} (${name}, ${until}): renew it`);
      return day;
    });
    if (waits.length > 0) timer = clock.after(Math.min(day, ...waits), check);
  };
  check();
  return () => timer?.cancel();
}

function allIn(given: string): X509Certificate[] | undefined {
  const text = given.includes('-----BEGIN ') ? given : isPipe(given) ? pipeText(given) : readFileSync(given, 'utf8');
  return text
    ?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
    ?.map((one) => new X509Certificate(one));
}
