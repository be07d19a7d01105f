import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';

/**
 * Converts an address to a connection string for `pg`. `hasTls`: the option `tls` is given, which `pg` would replace entirely
 * with the settings of the address.
 */
export function connectionStringOf(url: string, hasTls: boolean): string {
  const at = url.indexOf('?');
  if (at < 0) return url;
  const query = new URLSearchParams(url.slice(at));
  const isSystem = query.get('sslrootcert') === 'system';
  // `pg` means the same by these modes, but prints nine lines about that in each process.
  const isVerified =
    isSystem || (/^(prefer|require|verify-ca)$/.test(query.get('sslmode') ?? '') && !query.has('uselibpqcompat'));
  // The others keep their spelling, since `pg` decodes in a way of its own.
  const settings = url
    .slice(at + 1)
    .split('&')
    .flatMap((setting) => {
      const [, name] = /^(ssl(?:mode|rootcert|cert|key)?)=/.exec(setting) ?? [];
      if (name === undefined) return setting;
      if (hasTls || (name === 'sslmode' && isVerified) || (name === 'sslrootcert' && isSystem)) return [];
      const path = /cert|key/.test(name) ? inProject(query.get(name) ?? '') : undefined;
      return path === undefined ? setting : `${name}=${path.replaceAll(/[ %&#+]/g, encodeURIComponent)}`;
    });
  return `${url.slice(0, at)}?${[...settings, ...(isVerified && !hasTls ? ['sslmode=verify-full'] : [])].join('&')}`;
}

/** An executor has left the directory of its node, in which the relative paths of an address begin. */
function inProject(path: string): string | undefined {
  const project = Reflect.get(globalThis, Symbol.for('muster.project')) as string | undefined;
  return project === undefined || path === '' || isAbsolute(path) || existsSync(path) ? undefined : join(project, path);
}
