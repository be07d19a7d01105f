/* oxlint-disable no-restricted-globals -- a command may read the date */
// `muster certs`: creates a private certificate authority in a directory, and issues certificates for nodes, services
// and operators.

import { makeDirectory, readSecretFile, replaceUnflushed } from '@muster/base/files';
import { table } from '@muster/base/text';
import type { Column } from '@muster/base/text';
import { ClusterError } from '@muster/base';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Authority, Issued, Validity } from '@muster/rexi/certificates';
import { command } from '../command.ts';
import type { CertsOptions } from './options.ts';
import { flags, optionsOf } from './options.ts';

/** Loaded on demand, since its library takes longer to load than most commands take to run. */
const loadAuthority = () => import('@muster/rexi/certificates');

const day = 86_400_000;
/** Clocks differ: a new certificate must be valid at once on every machine. */
const leeway = 3_600_000;
const minAuthorityDays = 365;

/** A new certificate. */
interface Row {
  readonly role: string;
  readonly id: string;
  readonly file: string;
  readonly until: Date;
  readonly pin: string;
}

const columns: readonly Column<Row>[] = [
  { head: 'role', of: ({ role }) => role },
  { head: 'id', of: ({ id }) => id },
  { head: 'certificate', of: ({ file }) => file },
  { head: 'valid until', of: ({ until }) => until.toISOString().slice(0, 10) },
  { head: 'pin', of: ({ pin }) => pin },
];

/** `muster certs`: makes certificates for `wss://` from a private authority. */
export const certs = command({
  says: 'makes certificates for wss://, from an authority of your own',
  about: 'makes certificates for wss://, from an authority of your own, for tests and small private clusters.',
  forms: { 'muster certs DIR [--node ID[=HOST,HOST...]]... [--coordinator ID]... [options]': '' },
  flags,
  notes: [
    'An ID that is given for several roles gets one certificate with all of them.',
    'It creates the authority in DIR (ca.pem, ca.key) if there is none, and ID.pem and ID.key for each of the above. Keys that exist are kept, so pins stay valid.',
    'Give the files to muster-worker as --tls-ca, --tls-cert and --tls-key, and to connect() as tls: { ca, cert, key }.',
  ],
  takesPositionals: true,
  run: (args, { out }) => make(optionsOf(args), (text) => out(`${text}\n`)),
});

async function make(options: CertsOptions, say: (text: string) => void): Promise<number> {
  const { dir, days, holders } = options;
  const { pinOfCertificate } = await loadAuthority();
  await makeDirectory(dir);
  const authority = await authorityIn(dir, days);
  const wanted = validity(days);
  const until = wanted.until < authority.until ? wanted.until : authority.until;
  if (until.getTime() < Date.now()) {
    const text = `The authority in ${dir} has expired. Use another directory, and replace all certificates.`;
    throw new ClusterError('bad_options', text);
  }
  const rows: Row[] = [{ role: 'authority', id: '', file: join(dir, 'ca.pem'), until: authority.until, pin: '' }];
  for (const holder of holders) {
    const file = join(dir, holder.id);
    const issued = authority.issue(holder, { ...wanted, until }, keyIf(`${file}.key`));
    save(file, issued);
    const role = holder.roles.join(', ');
    rows.push({ id: holder.id, role, file: `${file}.pem`, until, pin: pinOfCertificate(issued.cert) });
  }
  say(table(columns, rows).join('\n'));
  say(`\nKeep ${join(dir, 'ca.key')} off the nodes: whoever has this key can make a certificate for any name.`);
  return 0;
}

async function authorityIn(dir: string, days: number): Promise<Authority> {
  const { Authority } = await loadAuthority();
  const file = join(dir, 'ca');
  const cert = await textIf(`${file}.pem`);
  const key = keyIf(`${file}.key`);
  if (cert !== undefined && key !== undefined) return new Authority({ cert, key });
  if (cert !== undefined || key !== undefined) {
    const text = `${dir} has only one of ca.pem and ca.key. Add the other one, or use another directory.`;
    throw new ClusterError('bad_options', text);
  }
  const made = Authority.create(validity(Math.max(days, minAuthorityDays)));
  save(file, made);
  return made;
}

function validity(days: number): Validity {
  const now = Date.now();
  return { from: new Date(now - leeway), until: new Date(now + days * day) };
}

/** Renames each file into place, so that a node reads either the old or the new one. */
function save(file: string, { cert, key }: Issued): void {
  replaceUnflushed(`${file}.key`, key, 0o600);
  replaceUnflushed(`${file}.pem`, cert, 0o644);
}

/** Refuses a key that all users can read, as nodes do. */
function keyIf(file: string): string | undefined {
  try {
    return readSecretFile(file);
  } catch (error) {
    if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT') return undefined;
    throw error;
  }
}

async function textIf(file: string): Promise<string | undefined> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw new ClusterError('bad_options', `${file} cannot be read: ${(error as Error).message}`, { cause: error });
  }
}
