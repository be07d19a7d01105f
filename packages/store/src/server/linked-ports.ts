// A client's connections to object servers: dials them on demand, and keeps them by server instance.

import { CallerContext, within } from '@muster/base';
import type { Clock, Entropy, Identity, Link, Transport } from '@muster/rexi';
import { ClusterError, newIdentity } from '@muster/rexi';
import { StoreError } from '../errors.ts';
import { nobodyLeaves } from '../single-flight.ts';
import { ServerChannel } from './server-channel.ts';
import { addressOfInstance } from './names.ts';
import type { ServerPorts } from './server-connector.ts';
import type { ServerKey } from './server-key.ts';
import { AnswerPolling } from './answer-polling.ts';
import { ClientMemory, type MemorySharing } from './sharing.ts';
import { WirePort } from './wire-port.ts';
import { serverChunk, serverConstants } from './wire.ts';

export interface LinkedPortsOptions {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly transport: Transport;
  readonly secret: Uint8Array;
  readonly closed?: () => void;
  readonly home: ServerPorts['home'];
  /** Finds the server that has the same name now. Default: the server never changes. */
  readonly next?: (() => Promise<ServerPorts['home'] | undefined>) | undefined;
  /** Maximum size of an object in bytes. */
  readonly largest?: number | undefined;
  /** Shares memory with servers on this machine. Default: only the socket is used. */
  readonly memory?: MemorySharing | undefined;
  /**
   * A clock whose `soon` is a tick of the event loop. With it, the client polls for fast answers. Default: it sleeps.
   */
  readonly turns?: Clock | undefined;
}

/** Maximum number of open connections. */
const max = 64;

/**
 * Opens and keeps connections to servers. A server on this machine is reached by its unix socket, whatever address its
 * keys contain. If nobody listens there and the key contains no other address, the server has ended.
 */
export function linkedPorts(options: LinkedPortsOptions): ServerPorts {
  const identity = newIdentity('peer', 'objects', options.entropy);
  const ports = new Map<string, Connection>();
  // The heartbeats of a connection must not count as work of the job that needs it first.
  const opener = new CallerContext();
  let isBusy = false;
  let { home } = options;
  let finding: Promise<ServerPorts['home'] | undefined> | undefined;
  const forget = (instance: string, connection: Connection): void => {
    if (ports.get(instance) === connection) ports.delete(instance);
  };
  const open = (key: Key): Connection => {
    const over = (): void => forget(key.instance, connection);
    const linked = (link: Link): void => {
      connection.link = link;
      hold(link, isBusy);
    };
    const connection: Connection = {
      dialled: opener.run(() => dial(options, identity, key, over, linked)),
      port: undefined,
      link: undefined,
    };
    connection.dialled.then((port) => (connection.port = port), over);
    ports.set(key.instance, connection);
    return connection;
  };
  return {
    get home() {
      return home;
    },
    async next(instance) {
      if (options.next === undefined) return false;
      // If several calls notice the end of a server, only one searches for the next.
      if (home.instance === instance) {
        home = (await (finding ??= options.next().finally(() => (finding = undefined)))) ?? home;
      }
      return home.instance !== instance;
    },
    busy(is) {
      isBusy = is;
      for (const { link } of ports.values()) hold(link, is);
    },
    to(key, signal) {
      const known = ports.get(key.instance);
      if (known?.port) return known.port;
      if (known === undefined) makeRoom(ports);
      return within((known ?? open(key)).dialled, { signal }, () => {
        throw new StoreError('cancelled');
      });
    },
    async close() {
      const all = [...ports.values()];
      ports.clear();
      options.closed?.();
      await Promise.all(all.map(({ dialled }) => dialled.then((port) => port.close()).catch(() => {})));
    },
  };
}

/** Sets whether the link keeps the process alive. */
function hold(link: Link | undefined, is: boolean): void {
  if (is) link?.ref?.();
  else link?.unref?.();
}

interface Connection {
  readonly dialled: Promise<WirePort>;
  /** Set once the connection is open. */
  port: WirePort | undefined;
  link: Link | undefined;
}

type Key = Pick<ServerKey, 'instance' | 'address'>;

/** Closes the oldest unused connection. @throws StoreError `full` */
function makeRoom(ports: Map<string, Connection>): void {
  if (ports.size < max) return;
  for (const [instance, { port }] of ports) {
    if (port === undefined || port.open > 0) continue;
    ports.delete(instance);
    return port.close();
  }
  throw new StoreError('full', { detail: `connections to ${max} object servers are in use` });
}

async function dial(
  options: LinkedPortsOptions,
  identity: Identity,
  key: Key,
  over: () => void,
  linked: (link: Link) => void,
): Promise<WirePort> {
  const { link, isHere } = await reach(options, identity, key);
  linked(link);
  return portOver(link, options, over, isHere ? options.memory : undefined);
}

function portOver(
  link: Link,
  { clock, largest, turns }: Pick<LinkedPortsOptions, 'clock' | 'largest' | 'turns'>,
  over: () => void,
  sharing?: MemorySharing,
): WirePort {
  const table = serverConstants;
  const polling = turns && new AnswerPolling(turns);
  const port: WirePort = new WirePort({
    instance: link.peer.incarnation,
    clock,
    chunk: serverChunk,
    send: (message, tail) => {
      channel.send(message, tail);
      if (message.type === 'request') polling?.asked();
    },
    hangUp: () => channel.close(1000, 'nobody asks any more'),
    ...(largest === undefined ? {} : { largest }),
  });
  const channel: ServerChannel = new ServerChannel(link, {
    clock,
    constants: table,
    message: (message) => {
      if (message.type !== 'heartbeat') polling?.answered();
      port.receive(message);
    },
    place: (id, offset, length) => port.place(id, offset, length),
    ended: ({ reason }) => {
      memory?.close();
      over();
      port.ended(reason === '' ? 'the connection to it has ended' : reason);
    },
  });
  const memory = sharing && new ClientMemory(sharing, port, (rings) => channel.share(rings));
  return port;
}

/** Returns the server's properties when it is ready. The link is closed afterwards. */
export async function hear(
  link: Link,
  clock: Clock,
): Promise<{ readonly instance: string; readonly address: string | undefined; readonly largest: number }> {
  const port = portOver(link, { clock }, () => {});
  try {
    const answer = (await port.ask({ op: 'hello' }, nobodyLeaves)) as Uint8Array;
    const { address, largest } = JSON.parse(Buffer.from(answer).toString()) as { address?: string; largest: number };
    return { instance: port.instance, address, largest };
  } finally {
    port.close();
  }
}

/** Opens a link to the instance, which has proved its identity. Also returns whether it is on this machine. */
async function reach(
  { transport, secret }: LinkedPortsOptions,
  identity: Identity,
  key: Key,
): Promise<{ readonly link: Link; readonly isHere: boolean }> {
  const { instance, address } = key;
  const options = { identity, secret, timeout: serverConstants.connect };
  for (const at of [addressOfInstance(instance), ...(address === undefined ? [] : [address])]) {
    const link = await transport.dial(at, options).catch((error: unknown) => unlessNobody(at, error));
    if (link === undefined) continue;
    if (link.peer.incarnation === instance) return { link, isHere: at.startsWith('unix:') };
    link.abort('another server was looked for');
  }
  throw new StoreError('server_gone', { store: instance });
}

/** Handles a failed dial. Returns undefined if nobody listens there or a local server is ending; otherwise rethrows. */
export function unlessNobody(address: string, error: unknown): undefined {
  const { detail = '' } = error instanceof ClusterError ? error : {};
  const isHere = address.startsWith('unix:');
  if (
    detail === 'ECONNREFUSED' ||
    (isHere && ['ECONNRESET', 'EPIPE', 'ENOTCONN', 'EOF', 'socket hang up'].includes(detail))
  )
    return undefined;
  throw error;
}
