// The addresses of the unix sockets on which an object server listens.

import { ClusterError } from '@muster/rexi';

const form = /^[a-z0-9][a-z0-9-]{0,31}$/;

/**
 * The unix socket for a server's name, one per user of the machine. Binding it locks the name.
 * @throws ClusterError `bad_options` for a name that is not 1 to 32 lower-case letters, digits and hyphens
 */
export function addressOfName(user: number, name: string): string {
  if (!form.test(name)) {
    const text = `The name of an object server must have 1 to 32 lower-case letters, digits and hyphens; got "${name}".`;
    throw new ClusterError('bad_options', text, { detail: 'server' });
  }
  return `unix:muster.objects.${user}.${name}`;
}

/** The unix socket of one instance, which is used for its keys on the same machine. */
export function addressOfInstance(instance: string): string {
  return `unix:muster.instance.${instance}`;
}
