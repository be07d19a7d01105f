// The option `tls`, and the loading and validation of the certificates that it names.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext, type SecureContext } from 'node:tls';
import { ClusterError } from '@muster/base';
import { expectPassed, pipeText } from '@muster/base/os';
import { readSecretFile } from '@muster/base/files';
import { certificateFlaw, certifiedRole, ownerOf, type Certificate } from '../handshake/certificate.ts';
import type { Party } from '../seams.ts';

/**
 * The certificates that one side of TLS links presents and accepts. Each of the first three is the path of a file with PEM text,
 * or that text itself; files are read again for every link that is dialled, so that new ones count without a restart.
 */
export interface TlsOptions {
  /** The only certificate authority that is trusted. While one replaces another, concatenate both. */
  readonly ca: string;
  /** This side's certificate, whose subject has its id as CN and its role (`worker`, `coordinator`, …) as OU. */
  readonly cert: string;
  /** The key of that certificate; as a file only its owner (and group) may read it. */
  readonly key: string;
  /**
   * The only keys of the other side that are accepted, in addition to the check of their certificates: `sha256/` and
   * the base64 of the SHA-256 of the public key (SPKI), as `muster certs` prints them. Default: any key that the
   * authority has certified.
   */
  readonly pins?: readonly string[];
}

/** Validated certificates, as they were read at one time. */
export interface TlsMaterial {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** The id and roles in this side's certificate. */
  readonly own: Pick<Certificate, 'id' | 'roles'>;
  /** For dialling. */
  readonly context: SecureContext;
}

/** The party that presents a certificate. */
export type Holder = Pick<Party, 'id' | 'role'>;

/** Loads the TLS certificates of one side, and reloads them on request. */
export class TlsSource {
  /** The pinned keys; undefined: any. */
  readonly pins: ReadonlySet<string> | undefined;
  readonly #options: TlsOptions;
  #last: TlsMaterial | undefined;

  /** @throws ClusterError `bad_options` for an invalid pin. */
  constructor(options: TlsOptions) {
    this.#options = options;
    for (const pin of options.pins ?? []) checkPin(pin);
    this.pins = options.pins && new Set(options.pins);
  }

  /**
   * Returns the current certificates, which must name `who`.
   * @throws ClusterError `bad_options` with `tlsCa`, `tlsCert` or `tlsKey` as its detail.
   */
  async read(who: Holder): Promise<TlsMaterial> {
    const ca = await text('tlsCa', this.#options.ca);
    const cert = await text('tlsCert', this.#options.cert);
    const key = await text('tlsKey', this.#options.key);
    const last = this.#last;
    const same = last?.ca === ca && last.cert === cert && last.key === key;
    const found = same ? last : material(ca, cert, key);
    checkOwn(found, who);
    return (this.#last = found);
  }

  /** Like `read`, but falls back to the last valid certificates, since the files may be in the middle of a renewal. */
  current(who: Holder): Promise<TlsMaterial> {
    return this.read(who).catch((error: Error) => this.#last ?? Promise.reject(error));
  }
}

/**
 * @throws ClusterError `bad_options` if the certificate names somebody else; `unauthorized` for operators and
 * observers, since all nodes would refuse them
 */
function checkOwn({ own }: TlsMaterial, { id, role }: Holder): void {
  const wanted = certifiedRole(role);
  const flaw = certificateFlaw(own, { id, role });
  if (flaw === undefined) return;
  const self = ownerOf({ id, roles: [wanted] });
  const text = `The certificate is for ${ownerOf(own)}, and this is ${self}: use one whose subject names that.`;
  throw role === 'operator' || role === 'observer'
    ? new ClusterError('unauthorized', text, { detail: flaw })
    : bad('tlsCert', text);
}

/** The id and roles in a certificate. With several common names, the id is empty. */
export function namesOf(certificate: X509Certificate): Pick<Certificate, 'id' | 'roles'> {
  const { CN, OU } = (certificate.toLegacyObject().subject ?? {}) as { CN?: string | string[]; OU?: string | string[] };
  return { id: typeof CN === 'string' ? CN : '', roles: OU === undefined ? [] : [OU].flat() };
}

function material(ca: string, cert: string, key: string): TlsMaterial {
  parse('tlsCa', 'the certificate of an authority', () => new X509Certificate(ca));
  const own = parse('tlsCert', 'a certificate', () => new X509Certificate(cert));
  const ownKey = parse('tlsKey', 'a private key without a passphrase', () => createPrivateKey(key));
  if (!own.checkPrivateKey(ownKey))
    throw bad('tlsKey', 'The key is not the one of the certificate; give both of one pair.');
  const context = parse('tlsCert', 'a certificate that TLS 1.3 can use', () =>
    createSecureContext({ ca, cert, key, ...onlyTls13 }),
  );
  return { ca, cert, key, own: namesOf(own), context };
}

/** Older versions do not hide certificates, and their exporter binds less. */
export const onlyTls13 = { minVersion: 'TLSv1.3', maxVersion: 'TLSv1.3' } as const;

async function text(option: string, given: string): Promise<string> {
  if (given.includes('-----BEGIN ')) return given;
  try {
    if (option === 'tlsKey') return readSecretFile(given);
    expectPassed(given);
    return pipeText(given) ?? (await readFile(given, 'utf8'));
  } catch (error) {
    if (error instanceof ClusterError) throw bad(option, error.message, error);
    throw bad(option, `The file "${given}" cannot be read: ${(error as Error).message}`, error);
  }
}

function parse<T>(option: string, what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw bad(option, `There is not ${what} in it, as PEM: ${(error as Error).message}`, error);
  }
}

function checkPin(pin: string): void {
  if (/^sha256\/[A-Za-z0-9+/]{43}=$/.test(pin)) return;
  const text = `${JSON.stringify(pin)} is no pin; one is "sha256/" and 44 characters, as muster certs prints them.`;
  throw bad('tlsPin', text);
}

function bad(option: string, message: string, cause?: unknown): ClusterError {
  return new ClusterError('bad_options', message, { detail: option, ...(cause === undefined ? {} : { cause }) });
}
