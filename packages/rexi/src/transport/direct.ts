import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { ownBuild } from '../capabilities.ts';
import { peerOf } from '../peer.ts';
import type { Clock, Entropy, Identity, Link, Listener, ListenOptions, Transport } from '../seams.ts';
import { DirectLink } from './direct-link.ts';
import { dialFailed, listenFailed } from './failure.ts';
import { wsDefaults } from './ws-limits.ts';

const host = '127.0.0.1';

/**
 * Links one node to the coordinators in its own process, without sockets or authentication. For the `muster` command,
 * the node also listens on a free loopback port. The WebSocket code is loaded at the first connection to that port.
 * The listener does not keep the process alive.
 */
export function directTransport(tools: { readonly clock: Clock; readonly entropy: Entropy }): Transport {
  let node: (ListenOptions & Pick<Listener, 'address'>) | undefined;
  return {
    // oxlint-disable-next-line require-await -- a failure has to come as a rejection, as with sockets
    async dial(address, { identity }) {
      if (address === node?.address) return linkTo(node, identity, tools.clock);
      throw dialFailed(address, Object.assign(new Error(address), { code: 'ECONNREFUSED' }));
    },
    async listen(wanted, options) {
      const server = createServer({ pauseOnConnect: true, noDelay: true }).unref();
      server.maxConnections = wsDefaults.connections;
      // If no file descriptor is left for a connection, the connection fails, not the process.
      server.on('error', () => undefined);
      await once(server.listen({ host, port: 0, exclusive: true }), 'listening').catch((error: Error) => {
        throw listenFailed(wanted, error);
      });
      const { port } = server.address() as AddressInfo;
      let door: Promise<(socket: Socket) => void> | undefined;
      server.on('connection', (socket) => {
        socket.unref().on('error', () => undefined);
        door ??= import('./ws-listen.ts').then(({ wsDoor }) => wsDoor(host, port, options, tools));
        door.then((enter) => enter(socket)).catch(() => socket.destroy());
      });
      node = { ...options, address: `ws://${host}:${port}` };
      // oxlint-disable-next-line require-await -- the port is free at once
      return { address: node.address, close: async () => void (server.close(), (node = undefined)) };
    },
  };
}

/**
 * The node reads at once, so that a job starts early. Its answers wait for a tick, or a loop of refused calls would starve all
 * timers.
 */
function linkTo(node: ListenOptions, identity: Identity, clock: Clock): Link {
  const near = new DirectLink(peerOf(node.identity, ownBuild), (run) => clock.soon(run));
  const far = new DirectLink(peerOf(identity, ownBuild), (run) => (clock.next ? clock.next(run) : clock.soon(run)));
  near.join(far);
  node.accept(far);
  return near;
}
