// Detects jobs that keep using a socket after their end. It wraps `connect`, `write` and `emit` of all sockets,
// attributes the traffic to jobs, and reports late traffic and unanswered commands to `LeftoverCheck`.

import type { Server } from 'node:net';
import { Socket } from 'node:net';
import type { Holder } from '../job-contexts.ts';
import { currentHolder, onBehalfOf } from '../job-contexts.ts';
import type { Follower } from './resource-owners.ts';
import { lateGrace } from './resource-owners.ts';
import { ClientQueues } from './client-queues.ts';
import { needsAnswer } from './protocols.ts';
import { RedisCommands } from './redis-commands.ts';

// oxlint-disable-next-line no-restricted-globals -- Node's own, from before the timers of user code are followed
const atEndOfTick = setImmediate;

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
  /** The last writer, which owns the data that arrives. */
  user: Holder | undefined;
  /** Whether another holder than the opener has written to it. */
  isShared: boolean;
  /** The last write, until anything arrives. */
  unanswered?: { readonly by: Holder } | undefined;
  /** Undefined: it speaks another protocol, or has not written yet. */
  redis?: RedisCommands | undefined;
  hasWritten?: boolean;
  /** When it was opened or written to for a job, until anything arrives. */
  askedAt?: number | undefined;
  /** Whether its last write expects an answer. Undefined: unknown. */
  needsAnswer?: boolean | undefined;
  /** Whether data has arrived in this tick of the event loop; only known while it may be working off a queue. */
  isAnswering?: boolean;
}

/**
 * Tracks the connections of user code, and which job uses each. They may outlive the job that opened them, as those of
 * a pool do, but not go on working for it.
 *
 * Node calls the listeners of a connection in the context of its opener, whoever uses it now, and a pool sends the next query from
 * there. So if the opener has ended, they run on behalf of `anybody`. Incoming data belongs to the last writer, or to the opener if nothing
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

  /** When a connection was last written to for a job. */
  askedAt: number = -Infinity;

  /** `anybody` is the holder of work that any job may have caused. It counts as ended while no job runs. */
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

  /**
   * Whether a job's write after `since` is still unanswered. Unless `mustAnswer`, a peer that has never sent anything
   * is waited for only one second.
   */
  awaitsAnswer(since: number, mustAnswer: boolean): boolean {
    return [...this.#connected].some((socket) => {
      const { askedAt = -Infinity, needsAnswer: isNeeded = true } = this.#all.get(socket) ?? {};
      return (
        (isNeeded || mustAnswer) &&
        askedAt >= since &&
        hasRef(socket) &&
        (mustAnswer || socket.bytesRead > 0 || this.#now() - askedAt < answerGrace)
      );
    });
  }

  /** Whether a database still works on a query that a job has sent since that time. */
  hasQuery(since: number): boolean {
    return [...this.#all].some(
      ([socket, each]) => each.needsAnswer === true && (each.askedAt ?? -Infinity) >= since && hasRef(socket),
    );
  }

  /** Whether a running job may wait for a connection that this holder has opened. */
  isLent(holder: Holder): boolean {
    return [...this.#all.values()].some(
      ({ opener, user, isShared }) => opener === holder && isShared && user?.isOver === false,
    );
  }

  /** Excludes a stream of the executor itself. */
  ignore(stream: object): void {
    this.#ignored.add(stream);
  }

  /** Follows all sockets of this process from now on. */
  follow(beforeConnect: () => void): void {
    around('connect', (socket, _args, call) => (beforeConnect(), this.#connecting(socket), call()));
    around('write', (socket, [chunk], call) => (this.#writing(socket, chunk), call()));
    around('emit', (socket, [event, chunk], call) => this.#emitting(socket, event, chunk, call));
  }

  #connecting(socket: Socket): void {
    const opener = this.#follower.holder();
    this.#connected.add(socket);
    this.#add(socket, opener).askedAt = isJob(opener) ? this.#now() : undefined;
    aroundOnread(socket, (chunk, call) => this.#emitting(socket, 'data', chunk, call));
    if (opener !== undefined) this.#follower.note(opener, { what: 'opens connections', isTraffic: true });
  }

  #writing(socket: Socket, chunk: unknown): void {
    if (this.#ignored.has(socket)) return;
    const holder = this.#follower.holder();
    const connection = this.#of(socket, holder);
    connection.isShared ||= holder !== connection.opener && holder !== this.#anybody;
    connection.user = holder;
    connection.needsAnswer = socket.bytesRead > 0 ? needsAnswer(chunk) : undefined;
    if (isJob(holder) && holder?.mayLeave !== true) this.askedAt = connection.askedAt = this.#now();
    if (!isJob(connection.opener)) this.#followQueue(socket, connection, holder);
    if (connection.hasWritten !== true) connection.redis = RedisCommands.beginningWith(chunk);
    connection.hasWritten = true;
    if (connection.redis !== undefined) this.#awaitReply(socket, connection, connection.redis, chunk);
    else if (holder === undefined) connection.unanswered = undefined;
    else if (holder !== connection.unanswered?.by) this.#awaitAnswer(socket, connection, holder);
    // Heartbeats of an idle client go over an unreferenced socket. A pool may say goodbye before it closes a connection.
    if (holder?.isOver === true && hasRef(socket))
      this.#follower.note(holder, { what: 'writes to a connection', isTraffic: true, counts: () => socket.writable });
  }

  #followQueue(socket: Socket, connection: Connection, holder: Holder | undefined): void {
    if (holder !== undefined && isJob(holder))
      return this.#queues.writtenByJob(connection, connection.opener, holder, this.#now());
    const job = this.#queues.writtenByClient(connection, connection.isAnswering === true, this.#now());
    if (job === undefined) return;
    this.askedAt = connection.askedAt = this.#now();
    const activity = { what: 'has queries in the queue of a connection', counts: () => hasRef(socket) };
    // While other jobs run, the queries may be theirs.
    this.#follower.note(job.hasFailed === true ? job : this.#anybody, activity);
  }

  /**
   * Tracks a Redis command until its reply. A client sends the commands that it got before it was ready in its own
   * context; these count if the job that loaded the client has failed.
   */
  #awaitReply(socket: Socket, { opener, user, isShared }: Connection, redis: RedisCommands, chunk: unknown): void {
    const command = redis.sent(chunk);
    const holder = isJob(user) ? user : isShared ? undefined : user?.loader;
    if (holder === undefined || (holder !== user && holder.isOver && holder.hasFailed !== true)) return;
    // A kept client sends it again when it has lost its connection.
    const isRepeated = (): boolean => !socket.writable && holder === user && !isJob(opener) && opener?.isOver !== true;
    const counts = (): boolean => isRepeated() || (hasRef(socket) && (holder === user || holder.hasFailed === true));
    this.#unanswered(holder, () => !redis.isAnswered(command) && (socket.writable || isRepeated()), counts);
  }

  /**
   * A blocking command or a long query shows no traffic, and may take what is meant for others. But some protocols answer nothing. So it
   * counts only if the job has failed, or has the connection to itself.
   */
  #awaitAnswer(socket: Socket, connection: Connection, holder: Holder): void {
    const write = (connection.unanswered = { by: holder });
    // Neither the input of a child nor the connection of a logger ever answers.
    if (!socket.readable || (socket.bytesRead === 0 && holder !== connection.opener)) return;
    const counts = (): boolean =>
      hasRef(socket) && (holder.hasFailed === true || (holder === connection.opener && !connection.isShared));
    this.#unanswered(holder, () => connection.unanswered === write && socket.writable, counts);
  }

  #unanswered(holder: Holder, isOpen: () => boolean, counts: () => boolean): void {
    const isLate = holder.isOver;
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
      isOpen,
      counts,
    });
  }

  #emitting(socket: Socket, event: unknown, chunk: unknown, emit: () => unknown): unknown {
    const isData = event === 'data' || event === 'readable';
    const connection = isData && !this.#ignored.has(socket) ? this.#of(socket, currentHolder()) : this.#all.get(socket);
    if (event === 'close') this.#forget(socket);
    if (connection === undefined) return emit();
    if (isData) connection.askedAt = connection.unanswered = undefined;
    if (event === 'data') connection.redis?.received(chunk);
    const { opener } = connection;
    const asker = isData && !isJob(opener) ? this.#queues.received(connection, this.#now()) : undefined;
    // A client may have sent all queries at once. After a return, steady data is more likely a subscription of its own.
    if (asker?.hasFailed === true) this.#follower.note(asker, { what: 'gets answers', counts: () => hasRef(socket) });
    if (asker !== undefined) return answering(connection, emit);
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

/** Clients send their next query at once, with `process.nextTick`, or at the end of this tick of the event loop. */
function answering(connection: Connection, emit: () => unknown): unknown {
  connection.isAnswering = true;
  try {
    return emit();
  } finally {
    atEndOfTick(() => (connection.isAnswering = false)).unref();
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

/** A socket with the option `onread` emits no data. Node keeps its callback under a symbol. */
function aroundOnread(socket: Socket, wrap: (chunk: Uint8Array, call: () => unknown) => unknown): void {
  const key = Object.getOwnPropertySymbols(socket).find(({ description }) => description === 'kBufferCb');
  const read: unknown = key && Reflect.get(socket, key);
  if (key === undefined || typeof read !== 'function') return;
  const followed = (size: number, buffer: Uint8Array): unknown =>
    wrap(buffer.subarray(0, size), () => read.call(socket, size, buffer));
  Reflect.set(socket, key, followed);
}

/** Whether the socket or server keeps the process alive. Libraries unreference idle and background connections. */
export function hasRef(resource: Socket | Server): boolean {
  const { _handle: handle } = resource as { readonly _handle?: Handle | null };
  return (handle?._parent ?? handle)?.hasRef?.() === true;
}
