import { subscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';
import type { Server } from 'node:net';
import { Socket } from 'node:net';
import type { Holder } from '../job-contexts.ts';
import { onBehalfOf } from '../job-contexts.ts';
import type { Follower } from './belongings.ts';

/** How long a request may take that begins after its job, in ms. */
const lateRequestGrace = 5_000;

/** The request of `fetch`, as Node publishes it. */
interface Fetching {
  readonly completed: boolean;
  readonly aborted: boolean;
  readonly upgrade: string | null;
  readonly method: string;
}

/** Fields that the types of Node do not contain. */
type Requesting = ClientRequest & {
  readonly res?: { readonly complete: boolean };
  readonly upgradeOrConnect?: boolean;
};
interface Handle {
  hasRef?(): boolean;
  /** The handle below TLS. */
  readonly _parent?: Handle;
}

/** Reports the HTTP requests and the servers of user code. A connection that was upgraded is no request any more. */
export function followRequests(follower: Follower): void {
  const started = (isOpen: () => boolean): void => {
    const holder = follower.holder();
    if (holder === undefined) return;
    const isLate = holder.isOver;
    follower.note(holder, { what: 'sends HTTP requests' });
    follower.add({ holder, what: 'an HTTP request', isLate, grace: isLate ? lateRequestGrace : 0, isOpen });
  };
  subscribe('undici:request:create', (message) => {
    const { request } = message as { readonly request: Fetching };
    if (!request.upgrade && request.method !== 'CONNECT') started(() => !request.completed && !request.aborted);
  });
  subscribe('http.client.request.start', (message) => {
    const { request } = message as { readonly request: Requesting };
    started(() => !request.destroyed && request.res?.complete !== true && request.upgradeOrConnect !== true);
  });
  subscribe('tracing:net.server.listen:asyncEnd', (message) => {
    const { server } = message as { readonly server: Server };
    const holder = follower.likelyHolder();
    if (holder === undefined) return;
    follower.add({ holder, what: 'a server', isOpen: () => server.listening, counts: () => hasRef(server) });
  });
}

/**
 * The connections of user code. They may outlive the job that opened them, as those of a pool do, but not go on working for it.
 *
 * Node calls the listeners of a connection in the context of its opener, whoever uses it now. So if the opener has ended, they run on
 * behalf of `anybody`, and what arrives belongs to the holder that has written last.
 */
export class Connections {
  readonly #follower: Follower;
  readonly #anybody: Holder;
  /** Open connections, and whether a job has opened them. */
  readonly #open: Map<Socket, boolean> = new Map();
  readonly #writers: WeakMap<Socket, Holder | undefined> = new WeakMap();
  readonly #ignored: WeakSet<object> = new WeakSet();

  /** `anybody` has ended while no job runs. */
  constructor(follower: Follower, anybody: Holder) {
    this.#follower = follower;
    this.#anybody = anybody;
  }

  /** Whether a connection keeps the process alive. */
  get hasPool(): boolean {
    for (const socket of this.#open.keys()) if (hasRef(socket)) return true;
    return false;
  }

  /** Bytes that have arrived on the connections of jobs, also on those of HTTP/2, which emit nothing. Undefined: there are none. */
  get received(): number | undefined {
    const ofJobs = [...this.#open].filter(([socket, isOfJob]) => isOfJob && hasRef(socket));
    return ofJobs.length === 0 ? undefined : ofJobs.reduce((sum, [{ bytesRead }]) => sum + bytesRead, 0);
  }

  /** The stream belongs to the executor. */
  ignore(stream: object): void {
    this.#ignored.add(stream);
  }

  /** Follows all sockets of this process from now on. */
  follow(): void {
    around('connect', (socket, _args, call) => (this.#connecting(socket), call()));
    around('write', (socket, _args, call) => (this.#writing(socket), call()));
    around('emit', (socket, [event], call) => this.#emitting(socket, event, call));
  }

  #connecting(socket: Socket): void {
    const holder = this.#follower.holder();
    this.#open.set(socket, holder !== undefined && holder.isKept !== true);
    if (holder !== undefined) this.#follower.note(holder, { what: 'opens connections', isTraffic: true });
  }

  #writing(socket: Socket): void {
    if (this.#ignored.has(socket)) return;
    const holder = this.#follower.holder();
    this.#writers.set(socket, holder);
    // A pool may say goodbye before it closes an idle connection.
    if (holder?.isOver === true)
      this.#follower.note(holder, { what: 'writes to a connection', isTraffic: true, counts: () => socket.writable });
  }

  #emitting(socket: Socket, event: unknown, emit: () => unknown): unknown {
    if (this.#ignored.has(socket)) return emit();
    if (event === 'close') this.#open.delete(socket);
    this.#follower.step();
    const opener = this.#follower.holder();
    if (opener?.isOver !== true) return emit();
    const user = this.#writers.has(socket) ? this.#writers.get(socket) : opener;
    if ((event === 'data' || event === 'readable') && user?.isOver === true)
      this.#follower.note(user, { what: 'reads from a connection', isTraffic: true, counts: () => hasRef(socket) });
    return onBehalfOf(this.#anybody, emit);
  }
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
function hasRef(resource: Socket | Server): boolean {
  const { _handle: handle } = resource as { readonly _handle?: Handle | null };
  return (handle?._parent ?? handle)?.hasRef?.() === true;
}
