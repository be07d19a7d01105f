/**
 * The commands and replies with which coordinators and nodes move the snapshots of actors that are not durable (PROTOCOL.md,
 * section 4.5).
 */

/** The suffix of the hidden job that a node lists for each kind of actor whose snapshots can move. */
export const movingMark = '.$snapshot[]';

/** `own`: this node has taken it. `arrived`: it came from another node. `given`: it has left, and this is a copy. `shared`: all nodes have it. */
export type SnapshotState = 'own' | 'arrived' | 'given' | 'shared';

/** Some bytes of a snapshot. One of size 0 says that its actor has removed it. */
export interface SnapshotPiece {
  /** The SHA-256 of the actor's name, in hexadecimal. */
  readonly id: string;
  /** When it was taken, in ms since the epoch. */
  readonly at: number;
  readonly size: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export type SnapshotCommand =
  | { readonly do: 'store' | 'end' | 'give' | 'next' | 'done' }
  /** `home`: the actor is to start on that other node, so this one fences it unless it runs here. */
  | { readonly do: 'where'; readonly home?: string }
  /** `fence`: only if that is still the number of its fence; 0 for none. */
  | { readonly do: 'claim'; readonly fence?: number }
  /** No actor has to wait for the snapshots of the nodes with these names or addresses; `await` takes that back. */
  | { readonly do: 'release' | 'await'; readonly nodes: readonly string[] }
  /** The nodes with these names may have snapshots on their own disks, until they are released. */
  | { readonly do: 'remember'; readonly nodes: readonly string[] }
  | { readonly do: 'reclaim'; readonly ids?: readonly string[] }
  | { readonly do: 'read'; readonly id: string; readonly offset: number }
  | { readonly do: 'take'; readonly pieces: readonly SnapshotPiece[] };

export interface SnapshotAnswer {
  /** The id of the node's snapshot store. Nodes with the same id see the same snapshots. */
  readonly store?: string;
  /** Absent: the node has nothing of the actor. */
  readonly state?: SnapshotState | 'live' | undefined;
  readonly at?: number | undefined;
  /** The node refuses messages to the actor until it is claimed. */
  readonly isFenced?: boolean;
  /** The actor has left a moment ago, and may be on its way. */
  readonly hasLeft?: boolean;
  /** The last search that wanted the actor elsewhere, and how many ms ago. */
  readonly fence?: { readonly number: number; readonly home: string; readonly age: number };
  readonly pieces?: readonly SnapshotPiece[];
  /** The nodes that have drained, or were given up. */
  readonly released?: readonly string[];
  /** The nodes that it was told to remember. Absent: it keeps no such list. */
  readonly holders?: readonly string[];
}
