import { anInteger, isObject, type Rules } from '@muster/base';
import { isAddress } from './address.ts';

/** How to reach PostgreSQL, directly or through a pooler. Connectors and logs take these options. */
export interface PostgresOptions {
  /**
   * `postgres://user:password@host:port/database`, or another form that `pg` takes. Missing parts come from `PGPASSWORD` and the
   * like.
   */
  readonly url: string;
  /** The schema of Muster's tables. It and they are created if they are missing. Default `muster`. */
  readonly schema?: string | undefined;
  /** Turns TLS on, and adds to the files that `url` names. `ca`, `cert` and `key` are texts in PEM format; `servername` is the name in the server's certificate. */
  readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key' | 'servername', string>>> | undefined;
  /** The most connections at a time. They open when they are needed. Default 4. */
  readonly connections?: number | undefined;
  /** Milliseconds for connecting, and for an answer. Default 10 s. */
  readonly timeout?: number | undefined;
}

export const postgresRules: Rules<PostgresOptions> = {
  url: { holds: isAddress, is: 'an address such as postgres://user@127.0.0.1:5432/database' },
  schema: {
    holds: (value) => typeof value === 'string' && /^(?!pg_)[a-z_][a-z0-9_]{0,62}$/.test(value),
    is: 'a name of up to 63 small letters, digits and _, that begins with neither a digit nor pg_',
  },
  tls: { holds: isObject, is: 'an object with ca, cert, key or servername' },
  connections: anInteger(1),
  timeout: { ...anInteger(1), is: 'a whole number of milliseconds above 0' },
};
