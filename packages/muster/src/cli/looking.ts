/** What all commands share that look into a cluster: their options, the handle, and how they say what is missing. */
import { badUsage } from '@muster/base/cli';
import { readGiven } from '@muster/base/os';
import { printable } from '@muster/base/text';
import type {
  Cluster,
  ConnectOptions,
  NodeFailure,
  OperateOptions,
  Operator,
  OperatingRole,
} from '@muster/coordinator';
import { connect, nodesFrom, operate, warnWithoutMap } from '@muster/coordinator';
import type { TlsOptions } from '@muster/rexi';
import { isId, looksLikeRoleKey } from '@muster/rexi';
import { readSecret } from '@muster/worker';
import { X509Certificate } from 'node:crypto';
import { hostname, userInfo } from 'node:os';
import type { Arguments, Options } from './arguments.ts';
import type { Terminal } from './command.ts';
import { located } from './whereabouts.ts';

export const lookingOptions: Options = {
  nodes: 'text',
  through: 'text',
  secret: 'text',
  'role-key': 'text',
  id: 'text',
  'tls-ca': 'text',
  'tls-cert': 'text',
  'tls-key': 'text',
  'tls-pin': 'text',
  timeout: 'text',
  json: 'switch',
  help: 'switch',
};

export const nodesHelp = `  --nodes A,B          addresses of nodes, e.g. ws://127.0.0.1:7101; or file:PATH, or dns:NAME (see the guide "Nodes that join and leave")
                       (default: MUSTER_NODES, or the nodes of muster dev in this folder)`;
export const secretHelp = `  --secret FILE        file (mode 0600) with the cluster secret; - reads it from standard input (default: MUSTER_SECRET_FILE)`;

export const lookingUsage: string = `${nodesHelp}
  --through HOST:PORT  where a service accepts nodes that dial it, to reach these nodes as well (see the guide "Nodes behind NAT")
${secretHelp}
  --role-key FILE      file with the key of one role (see muster key), instead of the secret
  --id NAME            who you are, for the nodes' logs (default USER@HOST, or the CN of the certificate)
  --tls-ca FILE        the authority whose certificates are believed; for wss://, with the next two
  --tls-cert FILE      your certificate, whose subject has CN=NAME and OU=operator or OU=observer (see muster certs)
  --tls-key FILE       the key of that certificate (mode 0600)
  --tls-pin A,B        keys of nodes that are let in, beside what certificates say (sha256/…; default any)
  --timeout MS         milliseconds for an answer (default 5000)
  --json               for scripts: one JSON document
  --help`;

/**
 * Opens a handle in a role, and closes it when the work is done or the command is to end. `patience`: milliseconds for an
 * answer where nothing else is said.
 * @throws ClusterError `bad_options`
 */
export async function looking<T>(
  given: Arguments,
  role: OperatingRole,
  { end }: Terminal,
  work: (operator: Operator) => Promise<T>,
  patience?: number,
): Promise<T> {
  const args = located(given);
  await using operator = operatorOf(args, proof(args, role), certificates(args), patience);
  const close = (): void => void operator.close();
  end.addEventListener('abort', close, { once: true });
  try {
    return await work(operator);
  } finally {
    end.removeEventListener('abort', close);
  }
}

/** A handle for the nodes of a command line. @throws ClusterError `bad_options` */
export function operatorOf(args: Arguments, proof: Proof, tls: TlsOptions | undefined, patience?: number): Operator {
  const timeout = args.whole('timeout', 1, 2 ** 31 - 1) ?? patience;
  const through = args.text('through');
  const nodes = through === undefined ? args.need('nodes') : args.text('nodes');
  return operate({
    nodes: nodes === undefined ? [] : nodesFrom(nodes, { secure: tls !== undefined }),
    ...(through !== undefined && { through }),
    ...proof,
    id: args.text('id') ?? (tls && nameIn(tls.cert)) ?? ownName(proof.role ?? 'observer'),
    ...(tls && { tls }),
    ...(timeout !== undefined && { timeout }),
  });
}

/** Connects as a service does, for commands that call jobs or actors. @throws ClusterError */
export async function clusterOf(given: Arguments, more: Pick<ConnectOptions, 'reminders'> = {}): Promise<Cluster> {
  const args = located(given);
  const list = args.need('nodes');
  const secret = clusterSecret(args.need('secret'));
  const tls = certificates(args, '--coordinator');
  const id = tls && nameIn(tls.cert);
  const nodes = nodesFrom(list, { secure: tls !== undefined });
  return connect({ nodes, secret, ...(tls && { tls }), ...(id !== undefined && { id }), ...more });
}

/** `roles`: options of `muster certs` that make them. @throws ClusterError `bad_options` for some of them without the others. */
export function certificates(args: Arguments, roles: string = '--observer or --operator'): TlsOptions | undefined {
  const names = ['tls-ca', 'tls-cert', 'tls-key'] as const;
  const [ca, cert, key] = names.map((name) => args.text(name));
  const pins = args.text('tls-pin')?.split(',');
  if (ca !== undefined && cert !== undefined && key !== undefined) return { ca, cert, key, ...(pins && { pins }) };
  if ([ca, cert, key, pins].every((given) => given === undefined)) {
    if (!/\bwss:/i.test(args.text('nodes') ?? '')) return undefined;
    throw badUsage(
      `wss:// needs certificates: --tls-ca, --tls-cert and --tls-key (muster certs makes some, with ${roles}).`,
    );
  }
  const missing = names.filter((name) => args.text(name) === undefined).map((name) => `--${name}`);
  throw badUsage(
    `TLS takes --tls-ca, --tls-cert and --tls-key; ${missing.join(' and ')} ${missing.length > 1 ? 'are' : 'is'} missing.`,
  );
}

/** Whose certificate it is: who shows it cannot be anybody else. Undefined for a file that TLS will complain of. */
function nameIn(cert: string): string | undefined {
  try {
    return /^CN=(.+)$/m.exec(new X509Certificate(readGiven(cert)).subject)?.[1];
  } catch {
    return undefined;
  }
}

type Proof = Pick<OperateOptions, 'secret' | 'roleKey' | 'role'>;

/** With the key of an operator one may look as well; with that of an observer nobody is an operator. */
function proof(args: Arguments, role: OperatingRole): Proof {
  const [secretFile, keyFile] = [args.text('secret'), args.text('role-key')];
  if (secretFile !== undefined && keyFile !== undefined)
    throw badUsage('--secret and --role-key: give one of the two.');
  if (keyFile !== undefined) return { roleKey: readSecret(keyFile), ...(role === 'operator' && { role }) };
  if (args.text('through') === undefined) args.need('nodes');
  if (secretFile === undefined) throw badUsage('--secret is missing, or --role-key; --help tells what they are.');
  return { secret: clusterSecret(secretFile), role };
}

/** @throws ClusterError `bad_options` where it is another key, or cannot be read. */
export function clusterSecret(file: string): string {
  const secret = readSecret(file);
  if (looksLikeRoleKey(secret))
    throw badUsage(`In ${file} there is the key of a role, and not the secret: say --role-key.`);
  return secret;
}

/** Nodes tell it of what an operator has done. */
function ownName(role: OperatingRole): string {
  let user: string = role;
  try {
    user = userInfo().username;
  } catch {
    // A user without an entry, as in containers.
  }
  const name = `${user}@${hostname()}`;
  return isId(name) ? name : role;
}

/** Says what is missing, a line each; whether anything is. */
export function complain(terminal: Terminal, failures: readonly NodeFailure[]): boolean {
  for (const { node, address, error } of failures) {
    const isNamed = address === '' || error.text.includes(address);
    const who = isNamed ? '' : `${node === undefined ? address : `${node} (${address})`}: `;
    terminal.err(`muster: ${who}${printable(error.text)}\n`);
  }
  return failures.length > 0;
}

/** Failures as scripts read them. */
export function failuresOf(failures: readonly NodeFailure[]): unknown[] {
  return failures.map(({ node, address, error: { code, text } }) => ({ node, address, code, message: text }));
}

export function printJson(terminal: Terminal, value: unknown): void {
  terminal.out(`${JSON.stringify(value, undefined, 2)}\n`);
}

/** For commands that run jobs. They have no shard map of their own, and without one a scatter would count each replica. */
export function followStoredMap(cluster: Cluster, { err }: Terminal): void {
  const warned = new Set<string>();
  warnWithoutMap(cluster, (job) => {
    if (warned.has(job)) return;
    warned.add(job);
    err(`muster: no node that is up has stored a shard map, so ${printable(job)} goes to nodes, not to shards.\n`);
  });
}
