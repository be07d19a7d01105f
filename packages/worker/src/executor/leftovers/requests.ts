import { subscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';
import type { Server } from 'node:net';
import type { Follower } from './belongings.ts';
import { lateGrace } from './belongings.ts';
import { hasRef } from './connections.ts';

/** The request of `fetch`, as Node publishes it. */
interface Fetching {
  readonly completed: boolean;
  readonly aborted: boolean;
  readonly upgrade: string | null;
  readonly method: string;
}

/** With fields that the types of Node do not contain. */
type Requesting = ClientRequest & {
  readonly res?: { readonly complete: boolean };
  readonly upgradeOrConnect?: boolean;
};

/** Reports the HTTP requests and the servers of user code. A connection that was upgraded is no request any more. */
export function followRequests(follower: Follower): void {
  const started = (isOpen: () => boolean): void => {
    const holder = follower.holder();
    if (holder === undefined) return;
    const isLate = holder.isOver;
    follower.note(holder, { what: 'sends HTTP requests' });
    follower.add({
      holder,
      what: 'an HTTP request',
      isLate,
      isDoubtful: isLate,
      grace: isLate ? lateGrace : 0,
      isOpen,
    });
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
    const holder = follower.holder();
    if (holder === undefined) return;
    follower.add({ holder, what: 'a server', isOpen: () => server.listening, counts: () => hasRef(server) });
  });
}
