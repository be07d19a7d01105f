/** The options for NATS and JetStream, their validation, and the parsing of server addresses. */
import { aSecret, aSwitch, aText, isInteger, isObject, type Rule, type Rules } from '@muster/base';

/** How to reach NATS. The connector, the log store and the event systems all take these options. */
export interface NatsOptions {
  /**
   * Addresses of servers. One may hold the login, as `nats://user:password@host` or `nats://token@host`, and `tls://host`
   * demands TLS. Default `nats://127.0.0.1:4222`.
   */
  readonly servers?: readonly string[] | undefined;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly token?: string | undefined;
  /** The path of a `.creds` file. It is read for each connection, so it can be renewed. */
  readonly credentialsFile?: string | undefined;
  /** The seed of an NKey: `SU…`. */
  readonly nkey?: string | undefined;
  /** Demands TLS. Default: TLS if the server offers it. */
  readonly tls?: boolean | NatsTls | undefined;
  /** Milliseconds for connecting and for a call. A connection that is silent for so long is replaced. Default 10 s. */
  readonly timeout?: number | undefined;
}

/** Certificates and keys in PEM, as texts or as paths of files. */
interface NatsTls {
  /** The authority of the server's certificate. Default: those that Node trusts. */
  readonly ca?: string | undefined;
  readonly caFile?: string | undefined;
  /** The certificate of this client. */
  readonly cert?: string | undefined;
  readonly certFile?: string | undefined;
  readonly key?: string | undefined;
  readonly keyFile?: string | undefined;
  /** The name in the server's certificate. Default: the host of its address. */
  readonly servername?: string | undefined;
  /** For servers with `handshake_first`. */
  readonly handshakeFirst?: boolean | undefined;
}

/** How JetStream keeps a stream. */
export interface JetStreamOptions {
  /** Servers that keep each message: 3 survive the loss of one. An existing stream with fewer is refused. Default 1. */
  readonly replicas?: number | undefined;
  /**
   * The maximum bytes in a stream, set when it is created: writes above are refused. Default: what the server allows.
   */
  readonly budget?: number | undefined;
}

/**
 * Splits a NATS address into its parts. The login ends at the last `@`, because a password may hold any character. A query is
 * ignored, and may hold a secret.
 */
export function partsOf(address: string): { scheme: string; login: string | undefined; host: string } {
  const [, scheme = 'nats', login, host = ''] =
    /^(?:(\w+):\/\/)?(?:(.*)@)?(.*?)\/?(?:\?.*)?$/s.exec(address.trim()) ?? [];
  const isBareIpv6 = /^[^[]*:.*:/.test(host);
  return { scheme: scheme.toLowerCase(), login, host: isBareIpv6 ? `[${host}]` : host };
}

function isAddress(value: unknown): boolean {
  // Of several addresses in one text, all but the last would count as its login.
  if (typeof value !== 'string' || /,\s*(nats|tls):\/\//i.test(value)) return false;
  const { scheme, host } = partsOf(value);
  return host !== '' && !['ws', 'wss'].includes(scheme) && URL.canParse(`nats://${host}`);
}

const tlsRules: Readonly<Record<string, Rule>> = {
  ca: aText,
  caFile: aText,
  cert: aText,
  certFile: aText,
  key: aText,
  keyFile: aText,
  servername: aText,
  handshakeFirst: aSwitch,
} satisfies Rules<NatsTls>;

export const natsRules: Rules<NatsOptions> = {
  servers: {
    holds: (value) => Array.isArray(value) && value.length > 0 && value.every(isAddress),
    is: 'a list of addresses, one in each text',
  },
  user: aText,
  password: aSecret,
  token: aSecret,
  credentialsFile: aText,
  nkey: aSecret,
  tls: {
    holds: (value) =>
      isObject(value)
        ? Object.entries(value).every(([name, part]) => part === undefined || tlsRules[name]?.holds(part))
        : aSwitch.holds(value),
    is: `true, or an object with some of ${Object.keys(tlsRules).join(', ')}`,
  },
  timeout: { holds: (value) => isInteger(value, 1), is: 'a whole number of milliseconds above 0' },
};

export const jetStreamRules: Rules<JetStreamOptions> = {
  replicas: { holds: (value) => isInteger(value, 1, 5), is: 'a number from 1 to 5' },
  budget: { holds: (value) => isInteger(value, 1), is: 'a whole number of bytes above 0' },
};

export const aStreamName: Rule = {
  holds: (value) => typeof value === 'string' && /^[^\s.*>/\\]+$/.test(value),
  is: 'a text without spaces, dots, slashes, * and >',
};
