// `serveDashboard`: runs the dashboard on an HTTP server of its own, behind a login or a random token.
import { once } from 'node:events';
import type { IncomingMessage, RequestListener, Server } from 'node:http';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { badOptions, checkOptions, systemClock } from '@muster/base';
import { aListOfHosts, dashboard } from './dashboard.ts';
import { foreignHost, isOwnHost } from './http/same-origin.ts';
import { send, sendFailure } from './http/serve-node.ts';
import { LoginGuard } from './login/login-guard.ts';
import { Logins } from './login/logins.ts';
import { TokenGate } from './login/token-gate.ts';
import type { DashboardOptions } from './options.ts';

/** Options of `serveDashboard`. */
export interface ServeOptions extends Omit<DashboardOptions, 'may' | 'cluster' | 'hosts'> {
  /** Host and port. Port 0 selects a free one. Default `127.0.0.1:7190`. */
  readonly listen?: string;
  /** Other names than those of loopback by which browsers may ask for the page. Default: none. */
  readonly hosts?: readonly string[];
  /** People who may log in, a line each, as `muster dashboard login` prints them. Required beyond loopback. */
  readonly logins?: string;
  /** The proxy at `publicUrl` has a login of its own, so a page without `logins` needs no token. Every account of this machine can then use it. Default: false. */
  readonly proxyChecksLogins?: boolean;
  /** Certificate and key for HTTPS, as PEM. */
  readonly tls?: { readonly cert: string; readonly key: string };
}

/** A server that has nothing but the dashboard. */
export interface DashboardServer extends AsyncDisposable {
  /** The URL of the page. Without `logins`, it has the token as its query. */
  readonly url: string;
  close(): Promise<void>;
}

/**
 * Serves the dashboard at an address of its own. Without logins, it admits only those who have the random token in its `url`, and each of
 * them may do what the given handles may.
 * @throws ClusterError `bad_options`
 */
export async function serveDashboard(options: ServeOptions): Promise<DashboardServer> {
  const { listen = '127.0.0.1:7190', hosts = [], logins, proxyChecksLogins, tls, ...rest } = options;
  checkOptions({ hosts }, { hosts: aListOfHosts }, { of: 'the dashboard' });
  const { clock = systemClock } = options.seams ?? {};
  const { host, port } = addressOf(listen);
  const isSecure = tls !== undefined || (rest.publicUrl?.startsWith('https:') ?? false);
  checkExposure(host, logins, isSecure);
  const login = logins === undefined ? undefined : new LoginGuard(new Logins(logins), clock, isSecure);
  const gate = login ?? (proxyChecksLogins === true ? undefined : new TokenGate(isSecure));
  const ownRole = rest.operator === undefined ? 'observer' : 'operator';
  const page = dashboard({
    ...rest,
    may: (request) => (login === undefined ? ownRole : login.who(request as IncomingMessage)),
  });
  const answer: RequestListener = async (request, response) => {
    try {
      if (!isOwnHost(request.headers.host, [host, ...hosts], rest.publicUrl))
        return await send(response, foreignHost(request.headers.host, '--host'));
      if (gate === undefined || !(await gate.answer(request, response))) await page.node(request, response);
    } catch {
      sendFailure(response);
    }
  };
  const server = tls === undefined ? createServer(answer) : createSecureServer(tls, answer);
  await listening(server, host, port);
  const { port: bound } = server.address() as AddressInfo;
  const close = async (): Promise<void> => {
    await page.close();
    server.closeAllConnections();
    if (server.listening) await new Promise((resolve) => server.close(resolve));
  };
  const shown = host.includes(':') ? `[${host}]` : host;
  const query = gate instanceof TokenGate ? `?token=${gate.token}` : '';
  const url = `${tls === undefined ? 'http' : 'https'}://${shown}:${bound}/${query}`;
  return { url, close, [Symbol.asyncDispose]: close };
}

async function listening(server: Server, host: string, port: number): Promise<void> {
  // Otherwise the workers of `node:cluster` would all get the same free port.
  server.listen({ port, host, exclusive: port === 0 });
  try {
    await once(server, 'listening');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === 'EADDRINUSE' ? 'another process listens there; choose another port with --listen' : message;
    throw badOptions(`Cannot listen at ${host}:${port}: ${why}.`, { cause: error });
  }
}

function addressOf(listen: string): { readonly host: string; readonly port: number } {
  const [, host = '', port = ''] = /^(.+):(\d{1,5})$/.exec(listen) ?? [];
  if (host === '' || Number(port) > 65_535)
    throw badOptions(`listen must be HOST:PORT; got ${JSON.stringify(listen)}.`);
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) };
}

/** Rejects an address beyond loopback unless the dashboard has both logins and TLS. */
function checkExposure(host: string, logins: string | undefined, isSecure: boolean): void {
  if (/^(127\.\d+\.\d+\.\d+|localhost|::1)$/.test(host)) return;
  if (logins === undefined)
    throw badOptions(`Beyond loopback, the dashboard needs a login: --login FILE. It would listen at ${host}.`);
  if (!isSecure)
    throw badOptions(
      'Passwords would travel in clear text: use --cert and --key, or --public-url https://… if a proxy in front of the dashboard has TLS.',
    );
}
