import type { Clock, Constants, Entropy, Identity, JobManner, Link, Message } from '@muster/rexi';
import type { Guardianship } from '../guardian/guardianship.ts';
import type { Dials } from '../limits/dials.ts';

/** An event with its subjects: `ref` and `refs` are printable references, `node` is a name. */
export type Note = (event: string, facts: Record<string, unknown>) => void;



/** What the conversation with a node needs, and whom it tells of what happens. */
export interface NodeOptions<Node> {
  /** The node's addresses, at least one, dialled in turn. Until its id is known, the first one is its name. */
  readonly addresses: readonly string[];
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly constants: Constants;
  readonly dials: Dials;
  readonly identity: Identity;
  readonly secret: Uint8Array;
  readonly guardian: Guardianship;
  readonly changed: (node: Node) => void;
  /** How many times slower than others the node is. Default: 1. */
  readonly slowness?: (node: Node) => number;
  /** The node is not up, for a new reason. */
  readonly troubled?: (node: Node) => void;
  /**
   * The node at the other end of the link has proved its identity. True: the link is used. False: another member has taken it.
   * @throws ClusterError if it may not be that node
   */
  readonly admit?: (node: Node, link: Link) => boolean;
  /** The node has announced other jobs than `before`. */
  readonly jobsChanged?: (node: Node, before: ReadonlyMap<string, JobManner>) => void;
  /** Receives messages that belong to no cast: answers to requests, and objects. */
  readonly other: (node: Node, message: Message) => void;
  /** The node has come closer to being up than before. */
  readonly progressed?: () => void;
  /** Asks the node whether it is there. Rejects if the session ends. */
  readonly ask: (node: Node, question: 'ping') => Promise<unknown>;
  /** Another node has this address. The previous node keeps its id, but its address is unknown. */
  readonly renamed?: (node: Node) => void;
  /** A session was lost, and its jobs end with `down`. */
  readonly lost?: () => void;
  readonly note?: Note;
}
