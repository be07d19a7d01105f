// The options of `connect`, and their validation.
import type { Clock, Entropy, Rule, Rules } from '@muster/base';
import {
  anObject,
  anything,
  aSwitch,
  aText,
  badOptions,
  checkOptions,
  isInteger,
  isLoopback,
  oneOf,
  shown,
} from '@muster/base';
import type { Constants, Keyring, TlsOptions, Transport } from '@muster/rexi';
import { authorityOf } from '@muster/rexi';
import { resolve } from 'node:path';
import { countOf, milliseconds } from '../contract/check-options.ts';
import type { SpawnGuardian } from '../guardian/guardian-supervisor.ts';
import type { AdmissionLimits } from '../limits/admission.ts';
import type { NodeSource } from '../members/node-source.ts';
import { checkedMapOf } from '../placement/ring.ts';
import type { Shard, ShardMap } from '../placement/shard-map.ts';
import type { Note } from '../session/session.ts';
import type { NodeOwner } from './node-owner.ts';

/** Options of `connect`. */
export interface ConnectOptions {
  /**
   * The addresses of the worker nodes: `wss://` with TLS, `ws://` without. If a node has several addresses, list them together; they are tried in
   * turn. If nodes join and leave, pass a source of lists, such as `nodesFromDns(…)`, `nodesFromFile(…)` or your own.
   * @example
   * nodes: ['wss://node-a:7101', ['wss://10.0.0.8:7101', 'wss://node-b:7101']]
   */
  readonly nodes: readonly (string | readonly string[])[] | NodeSource;
  /**
   * Where nodes that this service cannot dial connect to it: nodes behind NAT or at the edge, started with `muster-worker --dial HOST:PORT`. They are
   * used like all others. `nodes` may then be empty. Default: nowhere.
   * @example
   * accept: { listen: '0.0.0.0:7200' }
   */
  readonly accept?: AcceptOptions;
  /**
   * The cluster's secret, the same as the nodes have: at least 16 bytes. White space around a string is ignored.
   * Only a restart changes it, so prefer `secretFile`.
   * @example
   * secret: await vault.read('muster')
   */
  readonly secret: string | Uint8Array;
  /** A file (mode 0600) in place of `secret`. It is read every second, so that the secret can change: see "Change the secret". */
  readonly secretFile?: string;
  /**
   * Certificates for `wss://`, as paths or PEM text. `muster certs` makes some. Files are read again for each connection. Default: none.
   * @example
   * tls: { ca: 'certs/ca.pem', cert: 'certs/coordinator.pem', key: 'certs/coordinator.key' }
   */
  readonly tls?: TlsOptions;
  /**
   * Which nodes have a replica of which shard. See also `ring`.
   * @example
   * shards: [{ id: 0, nodes: ['a', 'b'] }, { id: 1, nodes: ['b', 'c'] }]
   */
  readonly shards?: ShardMap | readonly Shard[];
  /** Changes nothing: `connect` has the defaults of `Cluster.start`. */
  readonly defaults?: 'start';
  /** The name of this service in the nodes' logs, and in its certificate. Default `coordinator`. */
  readonly id?: string;
  /**
   * Milliseconds for each request that has no `timeout` of its own, streams included. A request opts out with `timeout: Infinity`. Monitors, links,
   * runs of the engine and waits for batches are not affected. Default: none.
   */
  readonly timeout?: number;
  /**
   * If a job throws an error with an HTTP `status` or `statusCode`, its `JobError` gets that status, `expose`, `headers`, and the bare
   * message. So Express, Fastify, Koa and Nest answer as if the route had thrown it. Default: true.
   */
  readonly httpErrors?: boolean;
  /** Maximum number of running and waiting requests. Further ones fail with `overloaded`. */
  readonly admission?: AdmissionLimits;
  /** Maximum size of unread rows of all streams in bytes. Default 64 MiB. */
  readonly memory?: number;
  /** `connect` resolves when this many nodes are up. Default 1. */
  readonly minNodes?: number;
  /**
   * Milliseconds without use after which the connection to a node ends. The next request that needs the node dials it again. Nodes with actors
   * stay connected, and so do those that store objects for this service. `false`: never. Default: 600,000, 10 minutes.
   */
  readonly rest?: number | false;
  /**
   * Gives up the durable actors of a node that has left the list of nodes, or has come back without its logs, once this service has
   * missed it for so many milliseconds. They then restart with empty state. Default: only `muster actors give-up` does that.
   */
  readonly giveUpActorsAfter?: number;
  /** `false`: this handle delivers no reminders or messages of actors, and expires no actors. For scripts, whose end would cut a reminder off. Default: true. */
  readonly reminders?: boolean;
  /** Protocol constants that differ from the defaults: see "Constants and options". */
  readonly constants?: Partial<Constants>;
  /** For tests and simulation: another clock, randomness, transport, guardian. */
  readonly seams?: Partial<Seams>;
}

/** Where a service accepts nodes that dial it: the option `accept` of `connect`. */
export interface AcceptOptions {
  /** The address and port on which to listen, such as `0.0.0.0:7200`. */
  readonly listen: string;
  /** Required to accept nodes from other machines without `tls`. */
  readonly plaintext?: boolean;
}

export interface Seams {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
  readonly spawn: SpawnGuardian;
  /** Default: the secrets of the options. @internal */
  readonly keyring?: Keyring;
  /** Receives the events in the coordinator's history: casts, kills, ends, sessions. Default: none. */
  readonly note?: Note;
  /** Default: the nodes belong to somebody else. @internal */
  readonly nodeOwner?: NodeOwner;
  /** Its requests do not keep the process alive. @internal */
  readonly isBackground?: boolean;
  /** For a node's runner: whether it wakes the actors of this node while no service does. @internal */
  readonly standsBy?: (node: string) => boolean;
  /** Called by `close()` at once, before it waits for reminders. Default: none. */
  readonly willClose?: () => void;
  /** Called before a handle that closes ends its jobs, which waits for the result. Default: none. */
  readonly closing?: () => Promise<void>;
  /** Called when a handle was closed; `close()` waits for the result. Default: none. */
  readonly closed?: () => Promise<void>;
}

const minMemory = 2 ** 20;
const minRest = 1_000;

/** `nodes`, `secret`, `shards` and `minNodes` are checked where they are used, with more specific errors. */
const connect: Rules<ConnectOptions> = {
  nodes: anything,
  secret: anything,
  secretFile: aText,
  tls: anObject,
  accept: anObject,
  shards: anything,
  defaults: oneOf('start'),
  id: aText,
  timeout: milliseconds,
  httpErrors: aSwitch,
  admission: anObject,
  memory: countOf('bytes', minMemory),
  minNodes: anything,
  rest: {
    holds: (value) => value === false || isInteger(value, minRest, Infinity),
    is: `false, or an integer of at least ${minRest} (ms)`,
  },
  giveUpActorsAfter: countOf('milliseconds', 0),
  reminders: aSwitch,
  constants: anObject,
  seams: anObject,
};

/** Where a service accepts nodes. */
export const aListenAddress: Rule = {
  holds: (value) => typeof value === 'string' && /^(?:\[[^\]]+\]|[^\s:/?#@[\]]+):0*[1-9]\d{0,4}$/.test(value),
  is: 'an address with a port, e.g. "0.0.0.0:7200"',
};

const accept: Rules<AcceptOptions> = {
  listen: aListenAddress,
  plaintext: aSwitch,
};

const admission: Rules<AdmissionLimits> = { running: countOf('requests', 1), waiting: countOf('requests', 0) };

/** @throws ClusterError `bad_options` for unknown options, or values of the wrong type. */
export function checkConnect<Options extends Partial<ConnectOptions>>(options: Options): Options {
  checkOptions(options, connect, { of: 'connect' });
  if (options.admission !== undefined)
    checkOptions(options.admission, admission, { of: 'connect', within: 'admission.' });
  if (options.accept !== undefined) checkAccept(options.accept, options.tls !== undefined);
  return options;
}

/** @throws ClusterError `bad_options` for a port that other machines can reach without TLS, unless that is wanted */
function checkAccept(given: AcceptOptions, isSecure: boolean): void {
  checkOptions(given, accept, { of: 'connect', within: 'accept.' });
  if (isSecure || given.plaintext === true || isLoopback(given.listen.toLowerCase())) return;
  throw badOptions(
    `accept.listen ${given.listen} can be reached from other machines without encryption; give tls, listen on 127.0.0.1, or set accept.plaintext if the network is trusted.`,
  );
}

const somePins: Rule = {
  holds: (value) => Array.isArray(value) && value.length > 0 && !value.includes(undefined),
  is: 'a list like ["sha256/…"] of at least one pin',
};
const tls: Rules<TlsOptions> = { ca: aText, cert: aText, key: aText, pins: somePins };

/**
 * Makes the paths of certificates absolute, for processes with another working directory.
 * @throws ClusterError `bad_options` for files that cannot be read.
 */
export function certificates({ nodes, tls: given }: Pick<ConnectOptions, 'nodes' | 'tls'>): TlsOptions | undefined {
  if (given !== undefined) checkOptions(given, tls, { of: 'tls', within: 'tls.' });
  if (given === undefined) checkCertificates(nodes);
  return given && absolute(given);
}

/** @throws ClusterError `bad_options` if a node can only be reached with certificates. */
export function checkCertificates(nodes: unknown): void {
  const [secure] = Array.isArray(nodes) ? nodes.flat().filter((address) => /^wss:/i.test(String(address))) : [];
  if (secure !== undefined)
    throw badOptions(`${secure} needs certificates; give tls: { ca, cert, key } (muster certs creates them).`);
}

function absolute({ ca, cert, key, pins }: TlsOptions): TlsOptions {
  const missing = Object.entries({ ca, cert, key }).find(([, value]) => (value as string | undefined) === undefined);
  if (missing) throw badOptions(`tls.${missing[0]} is missing; TLS needs ca, cert and key, each a path or PEM text.`);
  const at = (given: string): string => (given.includes('-----BEGIN ') ? given : resolve(given));
  return { ca: at(ca), cert: at(cert), key: at(key), ...(pins && { pins }) };
}

/**
 * The addresses of each node.
 * @throws ClusterError `bad_options` for a missing, invalid or repeated address, in any spelling.
 */
export function checkNodes(nodes: unknown): readonly (readonly string[])[] {
  const given: unknown = nodes ?? [];
  if (!Array.isArray(given))
    throw badOptions(
      `nodes must be a list of addresses, e.g. ["ws://127.0.0.1:7101"], or a source of lists; got ${shown(given)}.`,
    );
  if (given.length === 0)
    throw badOptions('nodes must contain at least one node, e.g. nodes: ["ws://127.0.0.1:7101"].');
  const all = Array.from(given as readonly (string | readonly string[])[], (node): readonly string[] =>
    Array.isArray(node) ? Array.from(node as readonly string[]) : [node as string],
  );
  if (all.some(({ length }) => length === 0))
    throw badOptions('Each node needs at least one address; got an empty list.');
  const spelt = new Map<string, string>();
  for (const address of all.flat()) {
    const authority = dialled(address);
    const twice = spelt.get(authority);
    if (twice !== undefined) {
      throw badOptions(
        `The node ${address} is listed twice${twice === address ? '' : `: ${twice} is the same address`}.`,
      );
    }
    spelt.set(authority, address);
  }
  return all;
}

/** The normalised form of an address. */
function dialled(address: unknown): string {
  const fit = typeof address === 'string' && /^wss?:\/\/.*:0*[1-9]\d*\/?$/i.test(address);
  try {
    if (fit) return authorityOf(address);
  } catch {
    // Reported below.
  }
  throw badOptions(
    `${shown(address)} is not the address of a node; use e.g. "ws://127.0.0.1:7101" or "wss://node-a:7101", with the port.`,
  );
}

/**
 * @throws ClusterError `bad_options` for an invalid map, a repeated shard, or an invalid node name.
 */
export function shardMap(shards: ShardMap | readonly Shard[] | undefined): ShardMap {
  if (shards === undefined) return { version: 0, shards: [] };
  const map = Array.isArray(shards) ? { version: 1, shards: shards as readonly Shard[] } : (shards as ShardMap);
  return checkedMapOf(map);
}

/** After how many ms without use a session ends. */
export function restAfter({ rest = 600_000 }: ConnectOptions): number {
  return rest === false ? Infinity : rest;
}
