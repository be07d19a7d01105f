// Explains failed TLS connections to a backend in terms of the options that the user should change.
import { innermost } from './reason.ts';

/** By the codes of Node's errors. */
const mistakes: readonly (readonly [RegExp, string])[] = [
  [
    /SELF_SIGNED|UNABLE_TO_VERIFY_LEAF|UNABLE_TO_GET_ISSUER/,
    "the authority of the server's certificate is unknown: give its PEM text as tls.ca",
  ],
  [/^ERR_TLS_CERT_ALTNAME/, "the server's certificate is for other names: give one of them as tls.servername"],
  [/^CERT_(HAS_EXPIRED|NOT_YET_VALID)/, "the server's certificate is not valid now: renew it, or check the clocks"],
  [
    /^ERR_SSL_.*ALERT.*(CERTIFICATE|UNKNOWN_CA)/,
    'the server demands a certificate that it trusts: check tls.cert and tls.key',
  ],
  [/^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH)/, 'this port has no TLS, or does not begin with it'],
  [/^ERR_OSSL_/, 'tls.cert and tls.key must be texts in PEM format that belong together'],
];

/** Explains a TLS error: which setting is wrong, and what to do. Undefined: the error is of another kind. */
export function tlsMistakeIn(error: unknown): string | undefined {
  const { code = '', message, reason = message } = (innermost(error) ?? {}) as Partial<Record<string, string>>;
  const [, mistake] = mistakes.find(([codes]) => codes.test(code)) ?? [];
  return mistake && `${mistake} (${reason})`;
}
