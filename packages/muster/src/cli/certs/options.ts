import { badUsage, flag, parseCommandLine, text, texts } from '@muster/base/cli';
import { isId } from '@muster/rexi';
import { isIP } from 'node:net';
import type { CertifiedRole, Holder } from './authority.ts';

export const usage = `muster certs: makes certificates for wss://, from an authority of your own, for tests and small private clusters.

  muster certs DIR [--node ID[=HOST,HOST...]]... [--coordinator ID]... [options]

  --node ID=HOST,...   a worker node, and the host names and addresses of its --advertise
                       (default localhost, 127.0.0.1 and ::1); may be repeated
  --coordinator ID     a service; may be repeated
  --operator ID        somebody who may look, kill and drain; may be repeated
  --observer ID        somebody who may look; may be repeated
  --days N             days that the certificates are valid (default 30); the authority is valid for at least a year
  --help

An ID that is given for several roles gets one certificate with all of them.

It creates the authority in DIR (ca.pem, ca.key) if there is none, and ID.pem and ID.key for each of the above. Keys that exist
are kept, so pins stay valid. Give the files to muster-worker as --tls-ca, --tls-cert and --tls-key, and to connect() as
tls: { ca, cert, key }.`;

export interface CertsOptions {
  readonly dir: string;
  readonly days: number;
  readonly holders: readonly Holder[];
}

const mostDays = 3_650;
const loopback: readonly string[] = ['localhost', '127.0.0.1', '::1'];

/** Reads the command line. @throws ClusterError `bad_options` with a sentence that says what to do. */
export function readOptions(argv: readonly string[]): CertsOptions {
  const { values, positionals } = parse(argv);
  const [dir, ...more] = positionals;
  if (dir === undefined || dir === '' || more.length > 0)
    throw badUsage('Name one directory for the certificates: muster certs DIR.');
  const holders = [
    ...(values.node ?? []).map(worker),
    ...(['coordinator', 'operator', 'observer'] as const).flatMap((role) =>
      (values[role] ?? []).map((id): Holder => ({ id: checkId(role, id), roles: [role] })),
    ),
  ];
  return { dir, days: days(values.days ?? '30'), holders: joined(holders) };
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

/** Inferred: what `parseArgs` returns for these options has no shorter name. */
function parse(argv: readonly string[]) {
  return parseCommandLine({
    args: [...argv],
    allowPositionals: true,
    options: {
      node: texts,
      coordinator: texts,
      operator: texts,
      observer: texts,
      days: text,
      help: flag,
    },
  });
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

function days(text: string): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= 1 && value <= mostDays) return value;
  throw badUsage(`--days ${JSON.stringify(text)}: it must be a whole number from 1 to ${mostDays}.`);
}
