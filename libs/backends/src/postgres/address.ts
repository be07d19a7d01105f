/** Reads the address of a PostgreSQL, in each form that `pg` takes. `client.ts` turns it into a connection. */
import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';

export function isAddress(value: unknown): boolean {
  // The directory of a unix socket, and perhaps a database.
  if (typeof value === 'string' && /^\/[^@]+$/.test(value)) return true;
  try {
    const { protocol, username, password, pathname, hash } = parse(value as string);
    // `pg` takes a % that begins no escape for itself.
    if (!/ |%[\da-f]?[^\da-f]/i.test(value as string)) decodeURIComponent(username + password);
    // After an unescaped / or #, a part of the password would be taken for the port or the database, and show in errors.
    return (
      /^(postgres(ql)?(\+\w+)?|pg|pgsql|postgis|tcp|socket):$/.test(protocol) && !pathname.includes('@') && hash === ''
    );
  } catch {
    return false;
  }
}

/** `server` only tells servers apart. `database` is empty if the address names none. */
export function partsOf(url: string): { readonly server: string; readonly database: string } {
  if (url.startsWith('/')) {
    const [server = '', database = ''] = url.split(' ');
    return { server, database };
  }
  const { protocol, host, pathname, searchParams } = parse(url);
  if (protocol === 'socket:') return { server: pathname, database: searchParams.get('db') ?? '' };
  return { server: searchParams.get('host') ?? host, database: decodeURI(pathname.slice(1)) };
}

/** The address of a unix socket has a user but no host. */
function parse(url: string): URL {
  return new URL(URL.canParse(url) ? url : url.replace('@/', '@socket/'));
}

/** The settings after the `?`. Of two with one name, the last counts, as in `pg`. */
export function settingsOf(address: string): Readonly<Partial<Record<string, string>>> {
  const at = address.startsWith('/') ? -1 : address.indexOf('?');
  return at < 0 ? {} : Object.fromEntries(new URLSearchParams(address.slice(at)));
}

/** Converts an address to a connection string for `pg`. The option `tls` always verifies, and replaces a client's files. */
export function connectionStringOf(address: string, tls?: { readonly cert?: string; readonly key?: string }): string {
  if (address.startsWith('/')) return address;
  // Where `pg` finds a space, it also encodes most escapes a second time.
  const url = address.replaceAll(' ', '%20');
  const at = url.indexOf('?');
  if (at < 0) return url;
  const query = settingsOf(url);
  const isSystem = query['sslrootcert'] === 'system';
  // `pg` means the same by these modes, but prints nine lines about that in each process.
  const isAlias = /^(prefer|require|verify-ca)$/.test(query['sslmode'] ?? '') && !('uselibpqcompat' in query);
  const isVerified = tls !== undefined || isSystem || isAlias;
  const replaced: Record<string, unknown> = {
    sslmode: isVerified,
    sslrootcert: isSystem,
    sslcert: tls?.cert,
    sslkey: tls?.key,
  };
  // The others keep their spelling, since `pg` decodes in a way of its own.
  const settings = url
    .slice(at + 1)
    .split('&')
    .flatMap((setting) => {
      const [, name] = /^(ssl(?:mode|rootcert|cert|key)?)=/.exec(setting) ?? [];
      if (name === undefined) return setting;
      if (replaced[name]) return [];
      const path = /cert|key/.test(name) ? inProject(query[name] ?? '') : undefined;
      return path === undefined ? setting : `${name}=${path.replaceAll(/[ %&#+]/g, encodeURIComponent)}`;
    });
  return `${url.slice(0, at)}?${[...settings, ...(isVerified ? ['sslmode=verify-full'] : [])].join('&')}`;
}

/** An executor has left the directory of its node, in which the relative paths of an address begin. */
function inProject(path: string): string | undefined {
  const project = Reflect.get(globalThis, Symbol.for('muster.project')) as string | undefined;
  return project === undefined || path === '' || isAbsolute(path) || existsSync(path) ? undefined : join(project, path);
}
