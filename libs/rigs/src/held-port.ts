import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';

/** A port on loopback at which nobody listens but the test that holds it. */
export interface HeldPort extends Disposable {
  readonly port: number;
}

/**
 * Holds a port in both families, since a dial to one loopback address tries the other, too. Connections of this process leave from it, so
 * no other program is given it, while a listener of the test may come and go.
 */
export async function holdPort(): Promise<HeldPort> {
  for (;;) {
    const first = await leaveFrom('127.0.0.1', 0);
    const second = await leaveFrom('::1', first.port).catch((error: NodeJS.ErrnoException) => {
      first[Symbol.dispose]();
      if (error.code !== 'EADDRINUSE') throw error;
    });
    if (second === undefined) continue;
    return { port: first.port, [Symbol.dispose]: () => [first, second].forEach((one) => one[Symbol.dispose]()) };
  }
}

/** Opens a connection that leaves from a port, to a server of its own. */
async function leaveFrom(host: string, localPort: number): Promise<HeldPort> {
  const open: Socket[] = [];
  const server: Server = createServer((socket) => void open.push(socket)).listen(0, host);
  await once(server, 'listening');
  const socket = connect({ host, port: (server.address() as AddressInfo).port, localAddress: host, localPort });
  open.push(socket);
  const end = (): void => {
    for (const one of open) one.destroy();
    server.close();
  };
  try {
    await once(socket, 'connect');
  } catch (error) {
    end();
    throw error;
  }
  return { port: socket.localPort ?? 0, [Symbol.dispose]: end };
}
