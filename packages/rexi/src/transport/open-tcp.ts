// Opens the TCP connection of a dial. An urgent dial races further attempts at the last known address, so that a
// session resumes quickly after a network fault.
import type { Socket } from 'node:net';
import { onAbort } from '@muster/base';
import type { Clock } from '../seams.ts';
import type { OpenWaiting } from '../reverse-dial/accept-nodes.ts';
import { isWaitingName } from '../reverse-dial/waiting-name.ts';
import { connectTcp } from './connect-tcp.ts';

/** Milliseconds between two attempts of an urgent dial. TCP itself repeats a lost request only after a second. */
const interval = 100;

/** Attempts that wait beside the first one. So each of them waits for a second, which is enough for any distance. */
const maxSpares = 10;

/** Number of names whose address is remembered. */
const maxNames = 1_024;

/**
 * The address at which each name was last reached. Urgent dials use it as well, because the resolver may be cut off, and the
 * name may have other addresses that are dead.
 */
export class AddressCache {
  readonly #addresses: Map<string, string> = new Map();

  get(authority: string): string | undefined {
    return this.#addresses.get(authority);
  }

  note(authority: string, address: string | undefined): void {
    if (address === undefined) return;
    this.#addresses.delete(authority);
    this.#addresses.set(authority, address);
    const [oldest = ''] = this.#addresses.keys();
    if (this.#addresses.size > maxNames) this.#addresses.delete(oldest);
  }
}

export interface TcpRun {
  readonly clock: Clock;
  readonly addressCache: AddressCache;
  /** Aborted if the dial has failed or was cancelled. Closes everything that was opened for it. */
  readonly lost: AbortSignal;
  /** Whether others wait for the connection. */
  readonly urgent: boolean;
  /** Opens connections to nodes that dial services themselves. */
  readonly openWaiting?: OpenWaiting | undefined;
}

/**
 * Opens a TCP connection to `host:port`. If it is urgent, more attempts begin while the first one waits. Only the first one can
 * fail. `connect`: replaced in tests.
 */
export async function openTcp(
  authority: string,
  run: TcpRun,
  connect: typeof connectTcp = connectTcp,
): Promise<Socket> {
  const { addressCache, lost, urgent, openWaiting } = run;
  lost.throwIfAborted();
  if (openWaiting !== undefined && isWaitingName(authority)) return openWaiting(authority, lost, urgent);
  const attempt = (address?: string): Socket => {
    const socket = connect(authority, address).setNoDelay(true);
    socket.once(
      'close',
      onAbort(lost, () => void socket.destroy()),
    );
    return socket;
  };
  const first = attempt();
  const address = urgent ? addressCache.get(authority) : undefined;
  const socket = await (address === undefined ? connected(first) : firstOf(first, () => attempt(address), run));
  addressCache.note(authority, socket.remoteAddress);
  return socket;
}

/** Later errors are left to the socket's owner. */
function connected(socket: Socket): Promise<Socket> {
  return new Promise((resolve, reject) => {
    socket.once('connect', () => resolve(socket)).on('error', reject);
  });
}

/** Returns the socket that is connected first, and closes the others. */
async function firstOf(first: Socket, again: () => Socket, { clock, lost }: TcpRun): Promise<Socket> {
  const spares: Socket[] = [];
  let used: Socket | undefined;
  let isOver = false;
  const spare = new Promise<Socket>((resolve) => {
    const next = (): void => {
      if (isOver || lost.aborted) return;
      if (spares.length === maxSpares) spares.shift()?.destroy();
      const socket = again();
      spares.push(socket);
      connected(socket).then(resolve, () => undefined);
      clock.after(interval, next);
    };
    clock.after(interval, next);
  });
  try {
    return (used = await Promise.race([connected(first), spare]));
  } finally {
    isOver = true;
    for (const socket of [first, ...spares]) if (socket !== used) socket.destroy();
  }
}
