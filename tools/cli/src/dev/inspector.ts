/** The port of `muster dev --inspect`. It answers as Node's own inspector does, and executors connect to it too. */
import { ClusterError, isObject, systemClock } from '@muster/base';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:http';
import type { WebSocket } from 'ws';
import { WebSocketServer } from 'ws';
import type { Message } from './inspector-multiplexer.ts';
import { InspectorMultiplexer } from './inspector-multiplexer.ts';

export interface Inspector {
  /** `127.0.0.1:9229` */
  readonly address: string;
  /** The option of Node with which an executor joins. */
  readonly option: string;
  close(): void;
}

/**
 * Opens the port to which debuggers and executors connect. `title`: the target's name in debuggers.
 * @throws ClusterError `bad_options` if the port is in use
 */
export async function openInspector(port: number, title: string): Promise<Inspector> {
  const address = `127.0.0.1:${port}`;
  // The paths are random: a web page can open a WebSocket to this machine, but cannot read the list of targets.
  const [id, ofExecutors] = [randomUUID(), randomUUID()];
  const pages = pagesOf(address, id, title);
  const target = new InspectorMultiplexer(systemClock);
  const sockets = new WebSocketServer({ noServer: true, maxPayload: 0 });
  let attached: WebSocket | undefined;
  const attach = (socket: WebSocket): void => {
    attached?.terminate();
    attached = socket;
    target.attach((message) => socket.send(JSON.stringify(message)));
    listen(socket, (message) => void target.request(message).catch(() => socket.terminate()));
    socket.on('close', () => attached === socket && target.attach(undefined));
  };
  const join = (socket: WebSocket): void => {
    const executor = target.add((order) => socket.send(JSON.stringify(order)));
    listen(socket, (message) => executor.heard(message));
    socket.on('close', () => executor.gone());
  };
  const server = createServer((request, response) => {
    const page = isLocal(request) ? pages.get(request.url?.replace(/\/?(?:\?.*)?$/, '') ?? '') : undefined;
    response.writeHead(page === undefined ? 404 : 200, { 'content-type': 'application/json; charset=UTF-8' });
    response.end(JSON.stringify(page));
  }).on('upgrade', (request, socket, head) => {
    const take = { [`/${id}`]: attach, [`/${ofExecutors}`]: join }[request.url ?? ''];
    if (take !== undefined && isLocal(request)) sockets.handleUpgrade(request, socket, head, take);
    else socket.destroy();
  });
  await once(server.listen(port, '127.0.0.1'), 'listening').catch((cause: Error) => {
    const text = `The debugger's port ${port} cannot be opened (${cause.message}); name another one with --inspect-port.`;
    throw new ClusterError('bad_options', text, { cause });
  });
  const first = new URL('./inspected.js', import.meta.url);
  return {
    address,
    option: `--import=${first.href}?${encodeURIComponent(`ws://${address}/${ofExecutors}`)}`,
    close() {
      for (const socket of sockets.clients) socket.terminate();
      server.close().closeAllConnections();
    },
  };
}

/** Whether the Host header is a loopback name. Any other name means that a web page has rebound it to this machine. */
function isLocal({ headers }: IncomingMessage): boolean {
  return /^(?:localhost|127\.0\.0\.1|\[::1\])(?::\d+)?$/i.test(headers.host ?? '');
}

function pagesOf(address: string, id: string, title: string): ReadonlyMap<string, object> {
  const devtoolsFrontendUrl = `devtools://devtools/bundled/js_app.html?experiments=true&v8only=true&ws=${address}/${id}`;
  const facts = { id, title, type: 'node', description: 'node.js instance', url: 'file://', devtoolsFrontendUrl };
  const list = [{ ...facts, webSocketDebuggerUrl: `ws://${address}/${id}` }];
  // oxlint-disable-next-line no-restricted-globals -- executors run on the same Node
  const version = { Browser: `node.js/${process.version}`, 'Protocol-Version': '1.1' };
  return new Map(Object.entries({ '/json': list, '/json/list': list, '/json/version': version }));
}

function listen(socket: WebSocket, hear: (message: Message) => void): void {
  socket.on('error', () => undefined);
  socket.on('message', (data: Buffer) => {
    try {
      const message: unknown = JSON.parse(data.toString());
      if (isObject(message)) hear(message);
    } catch {
      socket.terminate();
    }
  });
}
