import { orUndefined } from '@muster/base';
import { isPipe, pipeText } from '@muster/base/os';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { TlsOptions } from './tls-source.ts';

/** When a certificate and its authority end, in seconds since 1970. Each is a path or PEM text; what cannot be read is left out. */
export function certificateEnds(tls: Pick<TlsOptions, 'ca' | 'cert'> | undefined, name = 'own'): [string, number][] {
  const [chain = [], trusted = []] = tls ? [tls.cert, tls.ca].map((one) => orUndefined(() => allIn(one))) : [];
  // While one authority replaces another, the file has both.
  const issuers = trusted.filter(({ publicKey }) => chain.some((one) => one.verify(publicKey)));
  // oxlint-disable-next-line no-restricted-globals -- it reads a date, not the clock
  const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo) / 1_000;
  const ends = { [name]: Math.min(...chain.map(endOf)), [`${name} authority`]: Math.max(...issuers.map(endOf)) };
  return Object.entries(ends).filter(([, end]) => Number.isFinite(end));
}

function allIn(given: string): X509Certificate[] | undefined {
  const text = given.includes('-----BEGIN ') ? given : isPipe(given) ? pipeText(given) : readFileSync(given, 'utf8');
  return text
    ?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)
    ?.map((one) => new X509Certificate(one));
}
