// A small certificate authority that issues the TLS certificates of a cluster, for `muster certs` and tests.
// oxlint-disable-next-line triple-slash-reference -- packages that read this source need these types too
/// <reference path="./node-forge.d.ts" />
// oxlint-disable-next-line no-restricted-imports -- keys and serial numbers must never follow from a seed
import { createPublicKey, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import forge, { type Certificate, type Name } from 'node-forge';
import { pinOf } from './certificate.ts';

/** From when to when a certificate is valid. */
export interface Validity {
  readonly from: Date;
  readonly until: Date;
}

/** A role that a certificate can have. */
export type CertifiedRole = 'worker' | 'coordinator' | 'operator' | 'observer';

/** Whom a certificate is for: the names that the handshake compares with what is claimed. */
export interface Holder {
  readonly id: string;
  /** At least one. */
  readonly roles: readonly CertifiedRole[];
  /** Host names and addresses under which it is dialled. */
  readonly hosts?: readonly string[];
}

/** A certificate and its key, as PEM. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

const { pki, md, asn1 } = forge;

/** A certificate authority for tests and small private clusters. Its key is only as safe as its file. */
export class Authority implements Issued {
  readonly cert: string;
  readonly key: string;

  /** An authority from its certificate and its key. */
  constructor({ cert, key }: Issued) {
    this.cert = cert;
    this.key = key;
  }

  /** Creates a new authority. Its name has a random part, so that two authorities are never confused. */
  static create(validity: Validity): Authority {
    const key = newKey();
    const name = [attribute('CN', `Muster test authority ${randomBytes(4).toString('hex')}`)];
    const certificate = blank(key, validity);
    certificate.setSubject(name);
    certificate.setIssuer(name);
    certificate.setExtensions([
      { name: 'basicConstraints', cA: true, pathLenConstraint: 0, critical: true },
      { name: 'keyUsage', keyCertSign: true, cRLSign: true, critical: true },
      { name: 'subjectKeyIdentifier' },
    ]);
    return new Authority({ cert: signed(certificate, key), key });
  }

  /** When its own certificate ends, and with it all that it has issued. */
  get until(): Date {
    return pki.certificateFromPem(this.cert).validity.notAfter;
  }

  /** Issues a certificate for `holder`, with `key` or a new key. Only a worker's certificate is valid for a server. */
  issue(holder: Holder, validity: Validity, key: string = newKey()): Issued {
    const own = pki.certificateFromPem(this.cert);
    const certificate = blank(key, validity);
    certificate.setSubject([attribute('CN', holder.id), ...holder.roles.map((role) => attribute('OU', role))]);
    certificate.setIssuer(own.subject.attributes);
    const hosts = holder.hosts ?? [];
    certificate.setExtensions([
      { name: 'basicConstraints', cA: false, critical: true },
      { name: 'keyUsage', digitalSignature: true, critical: true },
      { name: 'extKeyUsage', clientAuth: true, ...(holder.roles.includes('worker') && { serverAuth: true }) },
      { name: 'authorityKeyIdentifier', keyIdentifier: own.generateSubjectKeyIdentifier().getBytes() },
      ...(hosts.length > 0 ? [{ name: 'subjectAltName', altNames: hosts.map(altName) }] : []),
    ]);
    return { cert: signed(certificate, this.key), key };
  }
}

/** Returns the value that a peer may pin: the SPKI of the certificate's key. */
export function pinOfCertificate(cert: string): string {
  return pinOf(new X509Certificate(cert).publicKey);
}

/** RSA: the one kind of key that the library signs certificates with. */
function newKey(): string {
  const encoding = { type: 'pkcs8', format: 'pem' } as const;
  return generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export(encoding).toString();
}

function blank(key: string, { from, until }: Validity): Certificate {
  const certificate = pki.createCertificate();
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString();
  certificate.publicKey = pki.publicKeyFromPem(publicKey);
  certificate.serialNumber = `01${randomBytes(15).toString('hex')}`; // Positive and unique.
  certificate.validity.notBefore = from;
  certificate.validity.notAfter = until;
  return certificate;
}

function signed(certificate: Certificate, key: string): string {
  // The library would sign in JavaScript, which is slow.
  const bytes = (): Buffer => Buffer.from(asn1.toDer(certificate.tbsCertificate).getBytes(), 'latin1');
  certificate.sign({ sign: () => sign('sha256', bytes(), key).toString('latin1') }, md.sha256.create());
  return pki.certificateToPem(certificate).replaceAll('\r\n', '\n');
}

function attribute(shortName: Name['shortName'], value: string): Name {
  return { shortName, value, valueTagClass: asn1.Type.UTF8 };
}

function altName(host: string): object {
  return isIP(host) === 0 ? { type: 2, value: host } : { type: 7, ip: host };
}
