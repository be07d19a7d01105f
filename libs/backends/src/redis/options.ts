// The options for connecting to Redis, and the rules that validate them.
import { anInteger, aSecret, aText, badOptions, checkOptions, isObject, type Rule, type Rules } from '@muster/base';

/** How to reach Redis or Valkey. Connectors, logs and event systems all take these options. */
export interface RedisOptions {
  /** One server: `redis://user:password@host:port/database`, `rediss:` for TLS. Default `redis://127.0.0.1:6379`. */
  readonly url?: string | undefined;
  /** Instead: addresses of some members of a cluster. Their user, password and `rediss:` hold for all members. */
  readonly cluster?: readonly string[] | undefined;
  /** Instead: the name under which sentinels know the primary, and their addresses, with their own login. */
  readonly sentinel?: { readonly name: string; readonly addresses: readonly string[] } | undefined;
  /** The login at the servers that have the data, unless their address has one. */
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  /** The number of the database, unless `url` has one. Default 0. */
  readonly database?: number | undefined;
  /** Turns TLS on. `ca`, `cert` and `key` are texts in PEM format; `servername` is the name in the servers' certificates. */
  readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key' | 'servername', string>>> | undefined;
  /** Replicas that must have a write before it is acknowledged. Default 0: the primary alone. */
  readonly replicas?: number | undefined;
  /** Milliseconds for connecting, and for an answer. Default 10 s. */
  readonly timeout?: number | undefined;
}

const addresses: Rule = {
  holds: (value) => Array.isArray(value) && value.length > 0 && value.every(isAddress),
  is: 'a list of addresses such as redis://127.0.0.1:6379',
};

export const redisRules: Rules<RedisOptions> = {
  url: {
    holds: (value) => isAddress(value) || (typeof value === 'string' && value.startsWith('unix://')),
    is: 'an address such as redis://127.0.0.1:6379 or unix:///run/redis.sock',
  },
  cluster: addresses,
  sentinel: {
    holds: (value) => isObject(value) && aText.holds(Reflect.get(value, 'name')) && 'addresses' in value,
    is: 'an object with name and addresses',
  },
  username: aText,
  password: { ...aSecret, holds: (value) => typeof value === 'string', is: 'a text' },
  database: anInteger(0),
  tls: { holds: isObject, is: 'an object with ca, cert, key or servername' },
  replicas: anInteger(0),
  timeout: { ...anInteger(1), is: 'a whole number of milliseconds above 0' },
};

/**
 * Checks the combinations of Redis options that `redisRules` cannot express.
 * @throws ClusterError `bad_options`
 */
export function checkCombination({ url, cluster, sentinel, database, tls }: RedisOptions): void {
  checkOptions(sentinel ?? {}, { name: aText, addresses }, { of: 'sentinel', within: 'sentinel.' });
  checkOptions(tls ?? {}, { ca: aText, cert: aText, key: aText, servername: aText }, { of: 'tls', within: 'tls.' });
  if (sentinel && (url ?? cluster)) throw badOptions('Give only one of url, cluster and sentinel.');
  if (cluster && database) throw badOptions(`A Redis Cluster has only database 0; got database ${database}.`);
  if (url?.startsWith('unix:') && tls) throw badOptions('A unix socket has no TLS: leave out tls.');
}

function isAddress(value: unknown): boolean {
  try {
    const { protocol, username, password } = new URL(value as string);
    decodeURIComponent(username + password);
    return typeof value === 'string' && /^rediss?:$/.test(protocol);
  } catch {
    return false;
  }
}
