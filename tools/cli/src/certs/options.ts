// The flags of `muster certs`, and their validation.
import { badUsage, group, option, repeated, whole, type Given } from '@muster/base/cli';
import { isId } from '@muster/rexi';
import { isIP } from 'node:net';
import type { CertifiedRole, Holder } from '@muster/rexi/certificates';

export const flags = {
  ...group('Who gets a certificate', {
    node: repeated(
      'ID=HOST,...',
      'a worker node, and the host names and addresses of its --advertise (default localhost, 127.0.0.1 and ::1)',
      worker,
    ),
    coordinator: repeated('ID', 'a service', holder),
    operator: repeated('ID', 'somebody who may look, kill and drain', holder),
    observer: repeated('ID', 'somebody who may look', holder),
  }),
  days: option('N', 'days that the certificates are valid; the authority gets at least a year', whole(1, 3_650), 30),
};

export interface CertsOptions {
  readonly dir: string;
  readonly days: number;
  readonly holders: readonly Holder[];
}

const loopback: readonly string[] = ['localhost', '127.0.0.1', '::1'];

/** @throws ClusterError `bad_options` with a sentence that says what to do. */
export function optionsOf({ words: [dir, ...more], days, ...given }: Given<typeof flags>): CertsOptions {
  if (dir === undefined || dir === '' || more.length > 0)
    throw badUsage('Name one directory for the certificates: muster certs DIR.');
  return { dir, days, holders: joined([...given.node, ...given.coordinator, ...given.operator, ...given.observer]) };
}

/** One certificate for each id, with all of its roles. */
function joined(holders: readonly Holder[]): Holder[] {
  const byId = new Map<string, Holder>();
  for (const { id, roles, hosts } of holders) {
    const known = byId.get(id);
    const role = roles.find((one): one is CertifiedRole => known?.roles.includes(one) === true);
    if (id === 'ca') throw badUsage('The id "ca" is the authority; choose another one.');
    if (role !== undefined) throw badUsage(`The id "${id}" is given twice as ${role}; each ${role} needs its own.`);
    byId.set(id, { ...(hosts && { hosts }), ...known, id, roles: [...(known?.roles ?? []), ...roles] });
  }
  return [...byId.values()];
}

/** The flag is named after the role. */
function holder(id: string, role: string): Holder {
  return { id: checkId(role, id), roles: [role as CertifiedRole] };
}

function worker(text: string): Holder {
  const [id = '', ...rest] = text.split('=');
  const hosts = rest.length === 0 ? loopback : rest.join('=').split(',');
  const wrong = hosts.find((host) => isIP(host) === 0 && !/^[A-Za-z0-9.*-]+$/.test(host));
  if (wrong !== undefined) {
    throw badUsage(
      `--node ${text}: ${JSON.stringify(wrong)} is not a host name; write it without scheme and port, like a=node-a.internal.`,
    );
  }
  return { id: checkId('node', id), roles: ['worker'], hosts };
}

/** The id also becomes a file name. */
function checkId(option: string, id: string): string {
  if (isId(id) && /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/.test(id)) return id;
  throw badUsage(
    `--${option} ${JSON.stringify(id)}: an id must have 1 to 64 of the characters A-Z a-z 0-9 . _ - and not begin with a dot.`,
  );
}
