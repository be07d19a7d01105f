import type { CallerContext } from '@muster/base';
import type { ShardMap } from '../placement/shard-map.ts';

/** Options and callbacks for the code that has started a coordinator's nodes. @internal */
export interface NodeOwner {
  /** Requests of queued jobs over shards are refused while no node has stored a map. Default: yes. */
  readonly needsShardMap?: boolean;
  /** An error advises to give up the actors of a node that does not answer. Default: yes. */
  readonly advisesGiveUp?: boolean;
  /** Other copies of the service have nodes of the same names. Default: no. */
  readonly hasCopies?: boolean;
  /** Receives the warnings of jobs. Default: they are warnings of the process. */
  readonly warn?: (text: string, code: string) => void;
  /** Receives a function that finds the async context of a job's request. Default: contexts are not kept. */
  readonly findsCallers?: (find: (ref: string) => CallerContext | undefined) => void;
  /** The secret of page tokens, for a cluster whose own does not last. Undefined: there is none now. */
  readonly pageSecret?: () => string | undefined;
  /** The advice in the error for a foreign token while there is none. */
  readonly pageAdvice?: string;
  /** Called by `reshard()`. */
  readonly resharded?: (map: ShardMap) => void;
  /** Called by `shutdown()` at once. */
  readonly willFinish?: () => void;
  /** Called by `shutdown()` when the requests have finished, and repeatedly while they are late, with the milliseconds that are left. */
  readonly finishing?: (ms: number) => Promise<void>;
}
