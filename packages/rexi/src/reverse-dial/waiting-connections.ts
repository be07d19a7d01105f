// Matches the idle connections that nodes have opened to a service with the service's requests for a connection.

/** A connection that a node has opened and the service has not used. */
export interface WaitingConnection {
  /** Asks the node whether it is still there. If it answers, call `answered`. */
  ask(): void;
  /** Closes it. */
  drop(): void;
}

/** Maximum number of waiting connections per node. One is enough, but a node may reach the service at several addresses. */
const maxWaiting = 8;

/** A pending request for a connection. */
interface ConnectionRequest<Connection> {
  take(connection: Connection): void;
}

interface Node<Connection> {
  /** The newest one comes last. */
  readonly waiting: Connection[];
  readonly wishes: Set<ConnectionRequest<Connection>>;
}

/**
 * The service's pool of standby connections from all nodes that dial it. A connection may have been cut unnoticed. So each is
 * probed before use, as is each one that arrives meanwhile, and the first to answer is used.
 */
export class WaitingConnections<Connection extends WaitingConnection> {
  readonly #nodes: Map<string, Node<Connection>> = new Map();

  /** Whether a connection of this node waits. */
  has(name: string): boolean {
    return (this.#nodes.get(name)?.waiting.length ?? 0) > 0;
  }

  /** The node has opened another connection. If it has too many, the oldest one is closed, since it is the most likely to be cut. */
  add(name: string, connection: Connection): void {
    const { waiting, wishes } = this.#node(name);
    if (wishes.size > 0) return connection.ask();
    waiting.push(connection);
    if (waiting.length > maxWaiting) waiting.shift()?.drop();
  }

  /** The connection has ended while it waited. */
  remove(name: string, connection: Connection): void {
    const node = this.#nodes.get(name);
    const at = node?.waiting.indexOf(connection) ?? -1;
    if (node === undefined || at < 0) return;
    node.waiting.splice(at, 1);
    this.#tidy(name, node);
  }

  /** Calls `take` with the next connection that works. The returned function cancels the request. */
  want(name: string, take: (connection: Connection) => void): () => void {
    const node = this.#node(name);
    const request = { take };
    node.wishes.add(request);
    node.waiting.pop()?.ask();
    return () => {
      node.wishes.delete(request);
      this.#tidy(name, node);
    };
  }

  /** A probed connection works. The oldest request gets it. If nobody needs it any more, it is closed. */
  answered(name: string, connection: Connection): void {
    const node = this.#nodes.get(name);
    const [request] = node?.wishes ?? [];
    if (node === undefined || request === undefined) return connection.drop();
    node.wishes.delete(request);
    this.#tidy(name, node);
    request.take(connection);
  }

  #node(name: string): Node<Connection> {
    const known = this.#nodes.get(name);
    if (known !== undefined) return known;
    const node = { waiting: [], wishes: new Set<ConnectionRequest<Connection>>() };
    this.#nodes.set(name, node);
    return node;
  }

  #tidy(name: string, node: Node<Connection>): void {
    if (node.waiting.length === 0 && node.wishes.size === 0) this.#nodes.delete(name);
  }
}
