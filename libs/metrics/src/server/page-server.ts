// A small HTTP server for the metrics and health pages of a process.
import { ClusterError, isLoopback, untracedServer } from '@muster/base';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';

export interface PageAddress {
  readonly port: number;
  /** Default `127.0.0.1`, which only this machine can reach. */
  readonly host?: string;
}

export interface PageRequest {
  /** Without the query. */
  readonly path: string;
  readonly headers: IncomingMessage['headers'];
  /** Whether the server listens on loopback, so that only this machine can reach it. */
  readonly isLocal: boolean;
}

export interface Page {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

export interface PageServerOptions extends PageAddress {
  /** The option with the address, as errors name it in `detail`. */
  readonly option: string;
  readonly answer: (request: PageRequest) => Page;
}

/** A running page server. */
export interface PageServer {
  /** E.g. `http://127.0.0.1:7180`. */
  readonly address: string;
  /** Whether only this machine can reach it. */
  readonly isLocal: boolean;
  close(): Promise<void>;
}

/** Timeout for receiving a request, in ms. */
const requestTimeoutMs = 5_000;
const maxConnections = 64;

/**
 * Answers GET requests with short pages, for probes and scrapers. It has no authentication, so pages must not reveal secrets.
 * @throws ClusterError `bad_options` with the option as `detail` if it cannot listen.
 */
export async function servePages({ port, host = '127.0.0.1', option, answer }: PageServerOptions): Promise<PageServer> {
  let isLocal = false;
  // oxlint-disable-next-line no-restricted-globals -- most nodes serve no page, and need not load this
  const server = process.getBuiltinModule('node:http').createServer(
    {
      headersTimeout: requestTimeoutMs,
      requestTimeout: requestTimeoutMs,
      connectionsCheckingInterval: 1_000,
      maxHeaderSize: 8_192,
    },
    (request, response) => respond(request, response, isLocal, answer),
  );
  limitConnections(untracedServer(server));
  const { family, address, port: bound } = await listen(server, { port, host, option });
  const authority = `${family === 'IPv6' ? `[${address}]` : address}:${bound}`;
  isLocal = isLoopback(authority);
  return {
    address: `http://${authority}`,
    isLocal,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** Closes the oldest connection when there are too many, so that idle ones cannot lock a probe out. */
function limitConnections(server: Server): void {
  const open = new Set<Socket>();
  server.on('connection', (socket) => {
    open.add(socket.once('close', () => open.delete(socket)));
    if (open.size <= maxConnections) return;
    const [oldest = socket] = open;
    open.delete(oldest);
    oldest.destroy();
  });
}

/** A page with an object as JSON. */
export function jsonPage(status: number, body: object): Page {
  return { status, type: 'application/json', body: `${JSON.stringify(body)}\n` };
}

function respond(
  { method, url = '', headers }: IncomingMessage,
  response: ServerResponse,
  isLocal: boolean,
  answer: PageServerOptions['answer'],
): void {
  const [path = ''] = url.split('?');
  const { status, type, body } =
    method === 'GET' || method === 'HEAD'
      ? pageFor({ path, headers, isLocal }, answer)
      : jsonPage(405, { error: 'Only GET and HEAD are supported.' });
  // Requests are rare, and a kept connection would delay the end of the process.
  response.writeHead(status, { 'Content-Type': type, 'Cache-Control': 'no-store', Connection: 'close' });
  response.end(body);
}

/** Builds a page, or a 500 if that throws, so that the process goes on. */
function pageFor(request: PageRequest, answer: PageServerOptions['answer']): Page {
  try {
    return answer(request);
  } catch (error) {
    return jsonPage(500, { error: `The page cannot be made: ${String(error)}` });
  }
}

function listen(
  server: Server,
  { port, host, option }: Required<PageAddress> & { option: string },
): Promise<AddressInfo> {
  return new Promise((resolve, reject) => {
    const failed = (cause: NodeJS.ErrnoException): void => {
      const why = cause.code === 'EADDRINUSE' ? 'it is in use' : cause.message;
      const text = `The ${option} server cannot listen on ${host}:${port}: ${why}.`;
      reject(new ClusterError('bad_options', text, { detail: option, cause }));
    };
    server.once('error', failed);
    // Otherwise the workers of `node:cluster` would share the port, and answer in turns.
    server.listen({ port, host, exclusive: true }, () => {
      server.off('error', failed);
      // If no file descriptor is left for a connection, the connection fails, not the process.
      server.on('error', () => undefined);
      server.unref();
      resolve(server.address() as AddressInfo);
    });
  });
}
