// The state of nodes and of their discovery, as a cluster handle reports it to users.
import type { ClusterError } from '@muster/base';
import { shownJobs } from '@muster/rexi';
import type { CircuitState } from '../session/circuit.ts';
import type { ClusterNode, NodeState } from '../session/node.ts';

/** The state of a node as its coordinator knows it. */
export interface NodeInfo {
  readonly id: string | undefined;
  /** Its ID, or its address while the ID is unknown. */
  readonly name: string;
  readonly address: string;
  readonly state: NodeState;
  /** Number of running casts. */
  readonly load: number;
  /** Number of bytes that the node has not read yet. Above 128 MiB, a node that has stopped reading gets no more casts. */
  readonly queued: number;
  /** How many times longer than other nodes it takes to answer. 1: unknown. Faster nodes get more requests. */
  readonly pace: number;
  /**
   * `open`: it failed five times in a row, so other nodes are asked first. `half-open`: it is tested with one request.
   */
  readonly circuit: CircuitState;
  readonly jobs: readonly string[];
  /** The release of its jobs: a digest of their code, as `NAME+DIGEST` if `muster-release.txt` names it. Undefined: unknown. */
  readonly release?: string | undefined;
  /** Its configured labels, e.g. `{ zone: 'a' }`. Known once it is up. */
  readonly labels: Readonly<Record<string, string>>;
  /**
   * Whether the latest list of a node source contains it. A missing node is used while it answers. Always true for a
   * fixed list.
   */
  readonly listed: boolean;
  /** Why it is not up. Undefined: it is. */
  readonly trouble: ClusterError | undefined;
}

/** The state of the source of node lists. */
export interface DiscoveryInfo {
  /** Time without a new list in ms, because the source fails or lists no nodes. 0: it works. */
  readonly age: number;
  readonly trouble: ClusterError | undefined;
}

export function infoOf(node: ClusterNode): NodeInfo {
  const { id, name, address, state, load, slowness: pace, circuitState: circuit, isListed: listed } = node;
  const { session, release, labels, trouble } = node;
  const [queued, jobs] = [session.queued, shownJobs(node.jobs.keys())];
  return { id, name, address, state, load, queued, pace, circuit, jobs, release, labels, listed, trouble };
}

/** Represents the source of node lists in trouble events. */
export function infoOfSource(trouble: ClusterError): NodeInfo {
  return {
    id: undefined,
    name: 'nodes',
    address: '',
    state: 'dialling',
    load: 0,
    queued: 0,
    pace: 1,
    circuit: 'closed',
    jobs: [],
    labels: {},
    listed: false,
    trouble,
  };
}

/** Whether the node's `stats` contain objects that sessions own. */
export function keepsObjects(stats: unknown): boolean {
  return ((stats as { readonly objects?: { own?: number } }).objects?.own ?? 0) > 0;
}
