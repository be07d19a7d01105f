import type { LogStoreConfig } from '@muster/log';
import type { SnapshotStore } from './agent/snapshots/store-snapshots.ts';

/** The options of a node that say where the state of its actors is. */
export interface StorageOptions {
  /**
   * The store for actors' snapshots: a directory, or a store such as `{ kind: 'redis', url: 'redis://…' }`. If nodes
   * share it, an actor keeps its state when its node is lost. Default: `logs` if that is a server, or else `snapshots` in the node's directory.
   */
  readonly snapshots?: string | SnapshotStore;
  /** Changes nothing: snapshots are in `logs` if that is a server, unless `snapshots` is given. */
  readonly snapshotsInLogs?: boolean;
  /**
   * Where the state of durable actors is: a log store, as `{ kind: 'nats', servers: ['nats://…'] }`. If all nodes share it, an actor goes on
   * at another node when its own is lost. Default: LMDB in `logs` in the node's own directory.
   */
  readonly logs?: LogStoreConfig;
  /** Set if the node belongs to one copy of a service. @internal */
  readonly copies?: {
    readonly work?: boolean | undefined;
    readonly plainActors?: 'shared' | 'separate' | undefined;
    /** Called when a node of any copy has ended. */
    readonly left?: () => void;
    /** Lets plain actors run for this many more ms, after which they are suspended. */
    readonly renewed?: ((ms: number) => void) | undefined;
  };
}
