/**
 * Connects commands to a cluster: the flags for nodes, secret and TLS; `looking`, which connects as an observer or
 * operator; `clusterOf`, which connects as a service; and the output for nodes that do not answer.
 */
import { orUndefined } from '@muster/base';
import {
  badUsage,
  certificatesOf,
  defined,
  group,
  needed,
  option,
  tlsFlags,
  toggle,
  type Given,
} from '@muster/base/cli';
import { readGiven } from '@muster/base/os';
import { printable } from '@muster/base/text';
import type { Cluster } from 'muster';
import type { ConnectOptions, NodeFailure, OperateOptions, OperatingRole, Operator } from '@muster/coordinator';
import { connect } from 'muster';
import { nodesFrom, operate, warnWithoutMap } from '@muster/coordinator';
import type { TlsOptions } from '@muster/rexi';
import { isId, looksLikeRoleKey } from '@muster/rexi';
import { readSecret } from 'muster/internal';
import { X509Certificate } from 'node:crypto';
import { hostname, userInfo } from 'node:os';
import { jsonFlag, milliseconds, printSaid, type Terminal } from './command.ts';
import { localAdvice, located, locatedAtAnyCopy } from './whereabouts.ts';

const secretHelp = 'file (mode 0600) with the cluster secret; - reads it from standard input';

export const secretFlag = { secret: option('FILE', `${secretHelp} (default: MUSTER_SECRET_FILE)`) };

/** The flags of every command that reaches nodes. `subject`: the subject that its certificate must have. */
function reachFlags(subject: string, defaultNodes = "this project's muster dev or service", moreVariables = '') {
  return {
    ...group('Nodes', {
      nodes: option(
        'A,B',
        `addresses of all nodes, e.g. ws://127.0.0.1:7101; or file:PATH, or dns:NAME (default: MUSTER_NODES, or ${defaultNodes})`,
      ),
      ...secretFlag,
    }),
    ...group('TLS', {
      ...tlsFlags(
        `your certificate, whose subject has ${subject} (see muster certs). Without these flags: MUSTER_TLS_CA, MUSTER_TLS_CERT, MUSTER_TLS_KEY, MUSTER_TLS_PIN${moreVariables}`,
      ),
      'tls-pin': option('A,B', 'accepts only these keys of nodes (sha256/…; default: any key)'),
    }),
  };
}

/** The flags that `clusterOf` needs. `defaultNodes`: the default if it is given none. */
export const serviceFlags = (defaultNodes?: string) =>
  reachFlags('OU=coordinator', defaultNodes, ', and before those MUSTER_TLS_COORDINATOR_CERT and …_KEY');

export const timeoutFlag = (fallback: number) => option('MS', 'milliseconds for an answer', milliseconds(1), fallback);

/** The flags that `looking` needs. */
export const lookingFlags = {
  timeout: timeoutFlag(5_000),
  ...jsonFlag,
  ...reachFlags('CN=NAME and OU=operator or OU=observer'),
  ...group('Nodes', {
    'role-key': option('FILE', 'file with the key of one role (see muster key), instead of the secret'),
    through: option('HOST:PORT', 'also reaches the nodes that dial a service here (see the guide "Nodes behind NAT")'),
    id: option('NAME', "who you are, for the nodes' logs (default USER@HOST, or the CN of the certificate)"),
  }),
};

type Reach = Given<ReturnType<typeof reachFlags>>;
type Arguments = Given<typeof lookingFlags>;

/** Opens a handle in a role, and closes it when the work is done or the command is to end. @throws ClusterError `bad_options` */
export async function looking<T>(
  given: Arguments,
  role: OperatingRole,
  { end }: Terminal,
  work: (operator: Operator) => Promise<T>,
): Promise<T> {
  const args = located(given);
  await using operator = operatorOf(args, proof(args, role));
  const close = (): void => void operator.close();
  end.addEventListener('abort', close, { once: true });
  try {
    return await work(operator);
  } finally {
    end.removeEventListener('abort', close);
  }
}

/** A handle for the nodes of a command line. @throws ClusterError `bad_options` */
export function operatorOf(args: Arguments, proof: Proof): Operator {
  const { timeout, through, nodes } = args;
  const tls = certificates(args, '--observer or --operator');
  // An operator may look as well, so that one certificate serves all commands.
  const roles = tls && proof.role === 'observer' ? subjectOf(tls.cert) : '';
  const isOperator = /\bOU=operator\b/.test(roles) && !/\bOU=observer\b/.test(roles);
  return operate({
    nodes: nodes === undefined ? [] : nodesFrom(nodes, { secure: tls !== undefined }),
    ...proof,
    ...(isOperator && { role: 'operator' }),
    id: args.id ?? (tls && nameIn(tls.cert)) ?? ownName(proof.role ?? 'observer'),
    ...defined({ through, tls, timeout }),
  });
}

/** Connects as a service does, for commands that call jobs or actors. @throws ClusterError */
export async function clusterOf(
  given: Reach,
  more: Pick<ConnectOptions, 'reminders' | 'shards'> = { reminders: false },
): Promise<Cluster> {
  const args = locatedAtAnyCopy(given);
  const list = nodeList(args);
  const secret = clusterSecret(args.secret ?? needed(args, 'secret', localAdvice()));
  const tls = certificates(args, '--coordinator');
  const id = tls && nameIn(tls.cert);
  const nodes = nodesFrom(list, { secure: tls !== undefined });
  // A command takes the nodes with whatever defaults they have.
  return connect({
    nodes,
    secret,
    ...defined({ tls, id, secretFile: args.secret }),
    ...more,
    seams: { nodeOwner: {} },
  });
}

function nodeList(args: Reach): string {
  return needed(
    args,
    'nodes',
    '; name them, set MUSTER_NODES, or start muster dev in this folder (or a service with Cluster.start or Cluster.local)',
  );
}

/** `roles`: options of `muster certs` that make them. @throws ClusterError `bad_options` for some of them without the others. */
function certificates(args: Reach, roles: string): TlsOptions | undefined {
  const tls = certificatesOf(args, args['tls-pin']?.split(','));
  if (tls !== undefined || !/\bwss:/i.test(args.nodes ?? '')) return tls;
  throw badUsage(
    `wss:// needs certificates: --tls-ca, --tls-cert and --tls-key (muster certs makes some, with ${roles}).`,
  );
}

const subjectOf = (cert: string): string => orUndefined(() => new X509Certificate(readGiven(cert)).subject) ?? '';

/** The identity in the certificate, which its holder cannot change. Undefined for a file that TLS will complain of. */
function nameIn(cert: string): string | undefined {
  return /^CN=(.+)$/m.exec(subjectOf(cert))?.[1];
}

type Proof = Pick<OperateOptions, 'secret' | 'secretFile' | 'roleKey' | 'role'>;

/** The credentials for a role, from --secret or --role-key. An operator's key may also observe, but not the reverse. */
export function proof(args: Arguments, role: OperatingRole): Proof {
  const [secretFile, keyFile] = [args.secret, args['role-key']];
  if (secretFile !== undefined && keyFile !== undefined)
    throw badUsage('--secret and --role-key: give one of the two.');
  if (args.through === undefined) nodeList(args);
  if (keyFile !== undefined)
    return { roleKey: readSecret(keyFile), secretFile: keyFile, ...(role === 'operator' && { role }) };
  if (secretFile === undefined)
    throw badUsage(`--secret is missing, or --role-key; --help tells what they are${localAdvice()}.`);
  return { secret: clusterSecret(secretFile, 'say --role-key'), secretFile, role };
}

/** Reads the cluster secret. @throws ClusterError `bad_options` if the file has a role's key, or cannot be read. */
export function clusterSecret(file: string, advice = 'this command needs the secret'): string {
  const secret = readSecret(file);
  if (looksLikeRoleKey(secret)) throw badUsage(`In ${file} there is the key of a role, and not the secret: ${advice}.`);
  return secret;
}

/** The default id, `USER@HOST`, which nodes log with what an operator has done. */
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

/** Prints what the nodes have answered, and a line for each that has not. Returns the exit code. */
export function printAnswers(
  terminal: Terminal,
  args: Arguments,
  { failures }: { readonly failures: readonly NodeFailure[] },
  [json, lines]: readonly [json: object, lines: readonly string[]],
): number {
  printSaid(terminal, args, [{ ...json, failures: failuresOf(failures) }, lines]);
  for (const { node, address, error } of failures) {
    const isNamed = address === '' || error.text.includes(address);
    const who = isNamed ? '' : `${node === undefined ? address : `${node} (${address})`}: `;
    terminal.err(`muster: ${who}${printable(error.text)}\n`);
  }
  return failures.length > 0 ? 1 : 0;
}

/** Failures as scripts read them. */
export function failuresOf(failures: readonly NodeFailure[]): unknown[] {
  return failures.map(({ node, address, error: { code, text } }) => ({ node, address, code, message: text }));
}

/** Shared by commands that act on the nodes that their arguments name. */
export const chosenNodes = {
  terms: { Arguments: { NODE: 'name or address of a node in --nodes' } },
  flags: { all: toggle('all nodes of --nodes') },
  of({ all, words }: Arguments & { readonly all: boolean }): { readonly only?: readonly string[] } {
    if (all === words.length > 0) throw badUsage('Name nodes, or say --all, but not both (see --help).');
    return all ? {} : { only: words };
  },
};

/** For commands that run jobs. They have no shard map of their own, and without one a scatter would count each replica. */
export function followStoredMap(cluster: Cluster, { err }: Terminal): void {
  const warned = new Set<string>();
  warnWithoutMap(cluster, (job) => {
    if (warned.has(job)) return;
    warned.add(job);
    err(`muster: no node that is up has stored a shard map, so ${printable(job)} goes to nodes, not to shards.\n`);
  });
}
