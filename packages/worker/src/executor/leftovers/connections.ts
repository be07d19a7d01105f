import type { Server } from 'node:net';
import { Socket } from 'node:net';
import type { Holder } from '../job-contexts.ts';
import { currentHolder, onBehalfOf } from '../job-contexts.ts';
import type { Follower } from './belongings.ts';
import { lateGrace } from './belongings.ts';
import { ClientQueues } from './client-queues.ts';
import { blockingCommandAt } from './redis-commands.ts';

/** The handle of a socket or server. The types of Node do not contain it. */
interface Handle {
  hasRef?(): boolean;
  /** The handle below TLS. */
  readonly _parent?: Handle;
}

/** How long a job that has returned may leave a command unanswered on a connection of its own, in ms. */
const answerGrace = 1_000;

/** A holder of undefined is the jobs module. */
interface Connection {
  readonly opener: Holder | undefined;
  /** Who has written last, and so gets what arrives. */
  user: Holder | undefined;
  /** Whether another holder than the opener has written to it. */
  isShared: boolean;
  /** The last write, until anything arrives. */
  unanswered?: { readonly by: Holder } | undefined;
  /** Whose blocking command was sent behind another command, so that an answer may be to either. */
  blockedBy?: Holder;
  /** Whether its listeners are handling data; only known while it may be working off a queue. */
  isAnswering?: boolean;
}

/**
 * The connections of user code. They may outlive the job that opened them, as those of a pool do, but not go on working for it.
 *
 * Node calls the listeners of a connection in the context of its opener, whoever uses it now, and a pool sends the next query from
 * there. So if the opener has ended, they run on behalf of `anybody`. What arrives belongs to the last writer, or to the opener if nothing
 * suggests a pool.
 */
export class Connections {
  readonly #follower: Follower;
  readonly #anybody: Holder;
  readonly #now: () => number;
  readonly #all: Map<Socket, Connection> = new Map();
  readonly #queues: ClientQueues = new ClientQueues();
  readonly #ignored: WeakSet<object> = new WeakSet();
  /** The sockets that were connected, unlike pipes to children. */
  readonly #connected: Set<Socket> = new Set();

  /** `anybody` has ended while no job runs. */
  constructor(follower: Follower, anybody: Holder, now: () => number) {
    this.#follower = follower;
    this.#anybody = anybody;
    this.#now = now;
  }

  /** Whether a connection keeps the process alive. */
  get hasPool(): boolean {
    for (const socket of this.#connected) if (hasRef(socket)) return true;
    return false;
  }

  /** Bytes that have arrived on the connections of jobs, also on those of HTTP/2, which emit nothing. Undefined: there are none. */
  get received(): number | undefined {
    const ofJobs = [...this.#connected].filter((socket) => isJob(this.#all.get(socket)?.opener) && hasRef(socket));
    return ofJobs.length === 0 ? undefined : ofJobs.reduce((sum, { bytesRead }) => sum + bytesRead, 0);
  }

  /** The stream belongs to the executor. */
  ignore(stream: object): void {
    this.#ignored.add(stream);
  }

  /** Follows all sockets of this process from now on. */
  follow(): void {
    around('connect', (socket, _args, call) => (this.#connecting(socket), call()));
    around('write', (socket, [chunk], call) => (this.#writing(socket, chunk), call()));
    around('emit', (socket, [event], call) => this.#emitting(socket, event, call));
  }

  #connecting(socket: Socket): void {
    const opener = this.#follower.holder();
    this.#connected.add(socket);
    this.#add(socket, opener);
    if (opener !== undefined) this.#follower.note(opener, { what: 'opens connections', isTraffic: true });
  }

  #writing(socket: Socket, chunk: unknown): void {
    if (this.#ignored.has(socket)) return;
    const holder = this.#follower.holder();
    const connection = this.#of(socket, holder);
    connection.isShared ||= holder !== connection.opener && holder !== this.#anybody;
    connection.user = holder;
    if (!isJob(connection.opener)) this.#followQueue(socket, connection, holder);
    const blocksAt = isJob(holder) ? blockingCommandAt(chunk) : -1;
    if (holder === undefined) connection.unanswered = undefined;
    else if (blocksAt > 0 || (blocksAt === 0 && connection.unanswered)) this.#mayBlock(socket, connection, holder);
    if (holder !== undefined && (blocksAt >= 0 || holder !== connection.unanswered?.by))
      this.#awaitAnswer(socket, connection, holder, blocksAt >= 0);
    // Heartbeats of an idle client go over an unreferenced socket. A pool may say goodbye before it closes a connection.
    if (holder?.isOver === true && hasRef(socket))
      this.#follower.note(holder, { what: 'writes to a connection', isTraffic: true, counts: () => socket.writable });
  }

  #followQueue(socket: Socket, connection: Connection, holder: Holder | undefined): void {
    if (holder !== undefined && isJob(holder))
      return this.#queues.writtenByJob(connection, connection.opener, holder, this.#now());
    const job = this.#queues.writtenByClient(connection, connection.isAnswering === true, this.#now());
    if (job === undefined) return;
    const activity = { what: 'has queries in the queue of a connection', counts: () => hasRef(socket) };
    // While other jobs run, the queries may be theirs.
    this.#follower.note(job.hasFailed === true ? job : this.#anybody, activity);
  }

  /** A job that fails on the answer to one command leaves the others waiting. */
  #mayBlock(socket: Socket, connection: Connection, holder: Holder): void {
    if (connection.blockedBy === holder) return;
    connection.blockedBy = holder;
    const isOpen = (): boolean => socket.writable && (!holder.isOver || holder.hasFailed === true);
    this.#follower.add({ holder, what: 'a blocking command', isOpen });
  }

  /**
   * A blocking command or a long query shows no traffic, and may take what is meant for others. But some protocols answer nothing. So it
   * counts only if the job has failed or has the connection to itself, or if the command is known to block.
   */
  #awaitAnswer(socket: Socket, connection: Connection, holder: Holder, blocks: boolean): void {
    const write = (connection.unanswered = { by: holder });
    // Neither the input of a child nor the connection of a logger ever answers.
    if (!socket.readable || (socket.bytesRead === 0 && holder !== connection.opener && !blocks)) return;
    const [isLate, { bytesRead }] = [holder.isOver, socket];
    this.#follower.add({
      holder,
      what: 'a command without an answer',
      get isDoubtful() {
        return isLate || holder.hasFailed !== true;
      },
      get grace() {
        if (isLate) return lateGrace;
        return holder.hasFailed === true ? 0 : answerGrace;
      },
      isOpen: () => (blocks ? socket.bytesRead === bytesRead : connection.unanswered === write) && socket.writable,
      counts: () =>
        hasRef(socket) &&
        (blocks || holder.hasFailed === true || (holder === connection.opener && !connection.isShared)),
    });
  }

  #emitting(socket: Socket, event: unknown, emit: () => unknown): unknown {
    const isData = event === 'data' || event === 'readable';
    const connection = isData && !this.#ignored.has(socket) ? this.#of(socket, currentHolder()) : this.#all.get(socket);
    if (event === 'close') this.#forget(socket);
    if (connection === undefined) return emit();
    if (isData) connection.unanswered = undefined;
    this.#follower.step();
    const { opener } = connection;
    if (isData && this.#queues.has(connection)) return answering(connection, emit);
    if (opener?.isOver !== true) return emit();
    const user = connection.user === this.#anybody && !this.#mayBePooled(socket, connection) ? opener : connection.user;
    if (isData && user?.isOver === true)
      this.#follower.note(user, { what: 'reads from a connection', isTraffic: true, counts: () => hasRef(socket) });
    return onBehalfOf(this.#anybody, emit);
  }

  /** Under load, every query on a connection of a pool may be sent by its listeners. Then other jobs have opened such connections too. */
  #mayBePooled({ remotePort }: Socket, { opener, isShared }: Connection): boolean {
    if (isShared) return true;
    if (this.#anybody.isOver) return false;
    for (const [socket, other] of this.#all)
      if (other.opener !== opener && socket.remotePort === remotePort) return true;
    return false;
  }

  /** Some sockets are never connected: pipes to children, and TLS over another socket. */
  #of(socket: Socket, opener: Holder | undefined): Connection {
    return this.#all.get(socket) ?? this.#add(socket, opener);
  }

  #add(socket: Socket, opener: Holder | undefined): Connection {
    const connection = { opener, user: opener, isShared: false };
    this.#queues.opened(connection, opener, this.#now());
    if (!socket.destroyed || this.#connected.has(socket)) this.#all.set(socket, connection);
    return connection;
  }

  #forget(socket: Socket): void {
    this.#all.delete(socket);
    this.#connected.delete(socket);
  }
}

/** A pool passes a free connection on in the next tick. */
function answering(connection: Connection, emit: () => unknown): unknown {
  connection.isAnswering = true;
  try {
    return emit();
  } finally {
    // oxlint-disable-next-line no-restricted-globals -- it follows the callbacks of user code
    process.nextTick(() => (connection.isAnswering = false));
  }
}

function isJob(holder: Holder | undefined): boolean {
  return holder !== undefined && holder.isKept !== true;
}

/** Runs each call of a method of sockets through `wrap`. The method is looked up each time, since tracers replace those of streams. */
function around(
  name: 'connect' | 'write' | 'emit',
  wrap: (socket: Socket, args: readonly unknown[], call: () => unknown) => unknown,
): void {
  type Methods = Record<typeof name, (...args: unknown[]) => unknown>;
  const methods = Socket.prototype as unknown as Methods;
  const own = Object.hasOwn(methods, name) ? methods[name] : undefined;
  const inherited = Object.getPrototypeOf(methods) as Methods;
  methods[name] = function method(this: Socket, ...args): unknown {
    return wrap(this, args, () => Reflect.apply(own ?? inherited[name], this, args));
  };
}

/** Libraries unreference what is idle, and what only serves in the background. */
export function hasRef(resource: Socket | Server): boolean {
  const { _handle: handle } = resource as { readonly _handle?: Handle | null };
  return (handle?._parent ?? handle)?.hasRef?.() === true;
}
