/** Type declarations for the parts of node-forge that certificate-authority.ts uses. */
declare module 'node-forge' {
  export interface Name {
    readonly shortName: 'CN' | 'OU' | 'O';
    readonly value: string;
    readonly valueTagClass: number;
  }
  export interface PublicKey {
    readonly kind: 'forge public key';
  }
  export interface PrivateKey {
    /** @returns a character for each byte */
    sign(): string;
  }
  export interface Certificate {
    publicKey: PublicKey;
    serialNumber: string;
    /** What is signed. `sign` sets it before it asks the key. */
    readonly tbsCertificate: unknown;
    readonly validity: { notBefore: Date; notAfter: Date };
    setSubject(names: readonly Name[]): void;
    setIssuer(names: readonly unknown[]): void;
    setExtensions(extensions: readonly Readonly<Record<string, unknown>>[]): void;
    sign(key: PrivateKey, digest: unknown): void;
    generateSubjectKeyIdentifier(): { getBytes(): string };
    readonly subject: { readonly attributes: readonly unknown[] };
  }
  const forge: {
    readonly asn1: { readonly Type: { readonly UTF8: number }; toDer(value: unknown): { getBytes(): string } };
    readonly md: { readonly sha256: { create(): unknown } };
    readonly pki: {
      createCertificate(): Certificate;
      certificateFromPem(pem: string): Certificate;
      certificateToPem(certificate: Certificate): string;
      publicKeyFromPem(pem: string): PublicKey;
    };
  };
  export default forge;
}
