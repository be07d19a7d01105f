// The format of a chaos scenario: its steps, its expected results, and what it needs. `table.ts` has the scenarios.
import type { Constants, ErrorCode } from '@muster/rexi';
import type { Way } from '../process/namespaces.ts';
import type { LinkFault, LinkFaultKind } from '../proxy/link-fault.ts';

/** The target of a step. `agent`, `reaper` and `executors` are those of the randomly chosen node. `objects`: the object server. */
export type Victim = 'coordinator' | 'guardian' | 'agent' | 'reaper' | 'executors' | 'objects';

/** ms: a number, or a range for a random one. */
export type Span = number | readonly [min: number, max: number];

/** One action on a cluster, as data. */
export type Step =
  /** Sends SIGKILL to all of them at once. */
  | { readonly do: 'kill'; readonly whom: readonly Victim[] }
  | { readonly do: 'stop' | 'continue'; readonly whom: readonly Victim[] }
  /** Links of the coordinator, the guardian or both to the chosen node, or to all nodes. If only the kind is given, its values are random. */
  | {
      readonly do: 'link';
      readonly fault: LinkFault | LinkFaultKind;
      readonly from: readonly ('coordinator' | 'guardian')[];
      readonly to: 'one' | 'all';
    }
  | { readonly do: 'heal' }
  | { readonly do: 'wait'; readonly ms: Span }
  /** Waits at most 10 s until the request for this job has ended. */
  | { readonly do: 'await'; readonly job: JobName }
  /** Starts another request without waiting for it. */
  | { readonly do: 'cast'; readonly job: JobName }
  /** Aborts all requests. */
  | { readonly do: 'abort' }
  /** The coordinator's process casts a job and calls `process.exit` in the same tick. */
  | { readonly do: 'exit' }
  /** The coordinator closes its cluster. */
  | { readonly do: 'close' }
  /** Restarts the chosen node with its old address. */
  | { readonly do: 'restart' }
  /** The chosen node reloads its jobs. */
  | { readonly do: 'reload' }
  /** The chosen node drains: it ends after its jobs, or after the time in the constant `drain`. */
  | { readonly do: 'drain' }
  /** Calls a short job at this interval in ms until the end of the run, however long the answers take. */
  | { readonly do: 'calls'; readonly every: number }
  /** A peer with another version of the protocol connects to the chosen node. */
  | { readonly do: 'old-peer' }
  /** Fills the disk of the chosen node, or makes room again. */
  | { readonly do: 'fill' | 'room' }
  /** Limits the agent to its current files plus `more`. Without a number: removes the limit. */
  | { readonly do: 'files'; readonly more?: number }
  /** The kernel drops everything that is sent to the chosen node or to all, from them, or both. */
  | { readonly do: 'drop'; readonly way: Way; readonly to: 'one' | 'all' }
  /** Freezes the whole machine of the coordinator or of the chosen node. */
  | { readonly do: 'freeze' | 'thaw'; readonly machine: 'coordinator' | 'node' }
  /** Limits the chosen node to its current memory or processes plus `more`. Without a number: removes the limit. */
  | { readonly do: 'squeeze'; readonly what: 'memory' | 'pids'; readonly more?: number }
  /** Sets all wall clocks this number of seconds ahead, or back if negative. */
  | { readonly do: 'clock'; readonly by: number };

/** `dwell` is a message to an actor on the chosen node. `nest` requests `tick` and `spin` on all nodes. */
export type JobName =
  'nest' | 'spin' | 'block' | 'fork' | 'tick' | 'flood' | 'write' | 'eat' | 'breed' | 'hoard' | 'dwell';

/**
 * The target to kill while rows go through a pipeline: a process of its services, the process of its catalog or of a unit, a
 * whole node, or a node whose cells are lost as well (`disk`).
 */
export type Strike = 'producer' | 'consumer' | 'catalog' | 'unit' | 'node' | 'disk';

/**
 * A fault of a node of a bank. `unlist`: a service starts without it. `roll-back`: it returns with jobs that lack the accounts.
 */
export type BankStrike = 'kill' | 'drain' | 'unlist' | 'roll-back' | 'partition';

/** The target of a fault around a queue. `queue`: the process of its actor. `node`: all processes of one node. */
export type QueueVictim = 'agent' | 'runner' | 'executors' | 'queue' | 'node' | 'service' | 'database';

/** A fault while jobs go through a queue. `owner`: the node that has the queue. */
export type QueueStrike =
  | `${'kill' | 'stop'} ${QueueVictim}`
  | `cut ${'node' | 'owner' | 'database'}`
  | 'drain node'
  | 'restart copies'
  | 'kill owner';

export interface QueueRow {
  readonly log: 'lmdb' | 'postgres';
  /** This many copies of a service share only the database, and a cut separates one of them from it. Default: one cluster. */
  readonly copies?: number;
  /** Each happens once, in random order. */
  readonly strikes: readonly QueueStrike[];
  readonly planted?: 'forgetful' | 'hasty';
}

/** The expected results. Times are in ms after the last step that ends jobs, or else after the first fault. */
export interface Expectation {
  /** Whose jobs must be dead: `all`, those of the chosen `node`, or `any` number. With `nobody`, all must be alive. */
  readonly dead: 'all' | 'node' | 'nobody' | 'any';
  /** Time limit until the last sign of life of a process, of a job's file, or in the node's job table. */
  readonly within: number;
  /** Allowed error codes of requests. Empty: no request may end. An `incomplete` answer counts as the codes of its parts. */
  readonly codes?: readonly ErrorCode[];
  /** An error code that at least one request must have. Otherwise, the fault had no effect. */
  readonly heard?: ErrorCode;
  /**
   * Time limit until all requests have ended, from the restart of the chosen node if there is one. Only checked if the
   * coordinator lives.
   */
  readonly told?: number;
  /** Error codes of the calls from the step `calls`: each must occur, and no other may. */
  readonly calls?: readonly ErrorCode[];
  /** Time limit until a call is answered after those calls have stopped. Default: two leases. */
  readonly again?: number;
  /** Time limit until the actor of the chosen node answers from another one. */
  readonly moved?: number;
  /** Time limit until there is a new guardian. */
  readonly guardian?: number;
  /** For a coordinator that was stopped or cut off: it must have continued under another incarnation. */
  readonly renewed?: boolean;
}

/** Requirements of a scenario that not all machines meet. */
export type Need =
  | 'prlimit'
  | 'mount'
  | 'namespaces'
  | 'freezer'
  | 'memory'
  | 'pids'
  | 'faketime'
  | 'lmdb'
  | 'redis'
  | 'nats'
  | 'postgres';

/** One scenario of the table. */
export interface Scenario {
  readonly name: string;
  /** The fault and its expected result, as a sentence. */
  readonly says: string;
  /** The jobs that run when the fault comes. Default: spin, block, fork and tick on every node. */
  readonly load?: readonly JobName[];
  /** Protocol constants of this scenario in addition to `times`. */
  readonly constants?: Partial<Constants>;
  /** More options of all nodes. */
  readonly args?: readonly string[];
  /** Whether to start an object server. */
  readonly objects?: boolean;
  /** Size of each node's disk in bytes. */
  readonly disk?: number;
  /** The requirements for the machine, see `lacking`. */
  readonly needs?: Need;
  readonly steps: readonly Step[];
  readonly expect: Expectation;
  /** The scenario runs a batch in place of jobs. Each of these happens once, in random order. */
  readonly strikes?: readonly Strike[];
  /** The scenario runs a bank in place of jobs, with its logs in this store. */
  readonly bank?: 'lmdb' | 'redis' | 'nats';
  /** The scenario runs a queue. */
  readonly queue?: QueueRow;
  /** The scenario runs an ordinary week, which begins with its state in this store. */
  readonly week?: 'lmdb' | 'postgres';
  /** A bug that can be planted, so that the run must fail. */
  readonly bug?: string;
}

/** A fault without a scenario, and the reason. All reports list it. */
export interface Skipped {
  readonly name: string;
  readonly why: string;
}
