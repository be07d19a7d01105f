// The options of an operator's or observer's handle, and their validation.
import type { Clock, Entropy, Rules } from '@muster/base';
import { anInteger, anObject, anything, aText, badOptions, checkOptions, oneOf } from '@muster/base';
import type { Constants, Credential, TlsOptions, Transport } from '@muster/rexi';
import { constants as tableOf, Keyring, parseRoleKey } from '@muster/rexi';
import { aListenAddress, certificates, checkNodes } from '../hub/connect-options.ts';
import type { NodeSource } from '../members/node-source.ts';
import { isNodeSource } from '../members/node-source.ts';

/** An `observer` cannot change anything. */
export type OperatingRole = 'operator' | 'observer';

/** Options of `operate`. */
export interface OperateOptions {
  /** The addresses of worker nodes, e.g. `ws://127.0.0.1:7101`, or a source of lists as for `connect`. */
  readonly nodes: readonly string[] | NodeSource;
  /**
   * The `host:port` at which a service accepts nodes that dial it. The service passes this handle on to them. `nodes` is a list then, and may be
   * empty.
   */
  readonly through?: string;
  /** For `wss://`: the trusted authority, and a certificate with `id` as CN and `role` as OU. */
  readonly tls?: TlsOptions;
  /** The cluster secret, at least 16 bytes. A string is read as UTF-8 without surrounding white space. */
  readonly secret?: string | Uint8Array;
  /** The key of one role from `muster key`, instead of the secret. */
  readonly roleKey?: string;
  /** A file in place of `secret`, or the one that `roleKey` comes from. It is read every second, so that they can change. */
  readonly secretFile?: string | undefined;
  /** Default: the role of the key; with a secret, `observer`. */
  readonly role?: OperatingRole;
  /** The name that nodes record for changes by this operator. Default: the role. */
  readonly id?: string;
  /** Timeout for an answer in ms. Default: `connect` (5000). */
  readonly timeout?: number;
  /** Protocol constants that differ from their defaults. */
  readonly constants?: Partial<Constants>;
  /** For tests and simulation. */
  readonly seams?: Partial<OperateSeams>;
}

export interface OperateSeams {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
}

/** The options with all defaults. */
export interface ResolvedOptions {
  readonly nodes: readonly string[] | NodeSource;
  readonly through: string | undefined;
  readonly role: OperatingRole;
  readonly credential: Credential;
  /** @internal */
  readonly keyring: Keyring<Credential>;
  readonly id: string;
  readonly timeout: number;
  readonly constants: Constants;
  readonly tls: TlsOptions | undefined;
}

const rules: Rules<OperateOptions> = {
  nodes: anything,
  through: aListenAddress,
  tls: anObject,
  secret: anything,
  roleKey: aText,
  secretFile: aText,
  role: oneOf('operator', 'observer'),
  id: aText,
  timeout: { ...anInteger(1), is: 'a whole number of milliseconds' },
  constants: anObject,
  seams: anObject,
};

/** @throws ClusterError `bad_options` */
export function resolveOptions(options: OperateOptions): ResolvedOptions {
  checkOptions(options, rules, { of: 'operate' });
  const constants = tableOf(options.constants);
  const { role, keyring } = credentialOf(options);
  const { id = role, timeout = constants.connect, nodes, through } = options;
  if (through !== undefined && isNodeSource(nodes))
    throw badOptions('through needs a list of nodes, which may be empty; a source of lists needs another handle.');
  const isEmpty = through !== undefined && Array.isArray(nodes) && nodes.length === 0;
  const listed = isNodeSource(nodes) ? nodes : isEmpty ? [] : firstAddresses(nodes);
  const tls = certificates(options);
  return { nodes: listed, through, role, credential: keyring.first, keyring, id, timeout, constants, tls };
}

/** @throws ClusterError `bad_options` for an invalid list of nodes. */
export function firstAddresses(nodes: unknown): string[] {
  return checkNodes(nodes).map(([address = '']) => address);
}

function credentialOf({ roleKey, role, ...source }: OperateOptions): Pick<ResolvedOptions, 'role' | 'keyring'> {
  if (roleKey === undefined) return { role: role ?? 'observer', keyring: Keyring.of(source) };
  if (source.secret !== undefined) throw badOptions('Pass either secret or roleKey, not both.');
  const keyring = Keyring.of({ ...source, secret: roleKey }, (text) => {
    const key = parseRoleKey(text);
    role ??= key.role as OperatingRole;
    if (key.role === role) return key;
    throw badOptions(`This key is for the role ${key.role}, not ${role}; use the key of that role.`);
  });
  return { role: keyring.first.role as OperatingRole, keyring };
}
