import { AsyncLocalStorage, createHook } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';

const newSockets = 'net.client.socket';

/**
 * Unrefs the sockets and timers that `open` starts, so that they do not keep the process alive. If it fails, its sockets are
 * closed. The client of NATS offers neither, so async hooks find them. Hooks slow promises down, so they are on only meanwhile.
 */
export async function unheld<T>(open: () => Promise<T>): Promise<T> {
  const inside = new AsyncLocalStorage<true>();
  const sockets: Socket[] = [];
  const timers: NodeJS.Timeout[] = [];
  const noteSocket = (message: unknown): void => {
    if (inside.getStore()) sockets.push((message as { readonly socket: Socket }).socket);
  };
  const hook = createHook({
    init(_id, type, _trigger, resource) {
      if (type === 'Timeout' && inside.getStore()) timers.push(resource as NodeJS.Timeout);
    },
  }).enable();
  subscribe(newSockets, noteSocket);
  try {
    return await inside.run(true, open);
  } catch (error) {
    for (const socket of sockets) socket.destroy();
    throw error;
  } finally {
    unsubscribe(newSockets, noteSocket);
    hook.disable();
    inside.disable();
    for (const each of [...sockets, ...timers]) each.unref();
  }
}
