/** Opens one connection to NATS: picks a server that answers, sets up TLS, and logs in. */
import { readFile } from 'node:fs/promises';
import { connect, isIP, type Socket } from 'node:net';
import { resolve as fullPath } from 'node:path';
import type * as Transport from '@nats-io/transport-node';
import { orUndefined, systemEntropy, type Clock } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import { innermost, reasonOf } from '../reason.ts';
import { failureOf } from './errors.ts';
import { partsOf, type NatsOptions } from './options.ts';
import { unheld } from './unheld.ts';

export interface DialOptions extends NatsOptions {
  readonly servers: readonly string[];
  readonly timeout: number;
  readonly clock: Clock;
  readonly transport: typeof Transport;
}

/** The maximum wait in ms for a server to close a probing socket after its greeting. */
const partingMs = 250;

/**
 * Connects and logs in to one of the NATS servers. The client does not reconnect, and does not keep the process alive. `last`:
 * the server info of the previous connection, with the other members of its cluster.
 * @throws BackendError
 */
export async function dial(options: DialOptions, last?: Transport.ServerInfo): Promise<Transport.NatsConnection> {
  const given = options.servers.map((address) => partsOf(address).host);
  const login = await loginOf(options);
  const all = [...new Set([...given, ...(last?.connect_urls ?? [])])];
  const start = (systemEntropy.bytes(1)[0] ?? 0) % all.length;
  let left = [...all.slice(start), ...all.slice(0, start)];
  let refusal: unknown;
  try {
    while (left.length > 0) {
      const host = await firstToGreet(left, options);
      left = left.filter((other) => other !== host);
      // Members are announced by their IP addresses, which certificates seldom name.
      const tls = tlsOf(options, given.includes(host) ? host : (given[0] as string), last);
      try {
        const loaded = tls && (await withContents(tls));
        return await unheld(() => logIn(options, host, login, loaded));
      } catch (error) {
        refusal = explained(error);
      }
    }
  } catch (error) {
    refusal ??= error;
  }
  const { code, detail } = failureOf(refusal);
  const text = `connecting to NATS at ${given.join(', ')} has failed: ${detail}`;
  throw new BackendError(code === 'timeout' ? 'unreachable' : code, text, { cause: refusal });
}

/** Adds the likely cause to a reset during login. The server's own message is lost if the client is still writing. */
function explained(cause: unknown): unknown {
  const { code, message } = innermost(cause) as NodeJS.ErrnoException;
  if ((code !== 'EPIPE' && code !== 'ECONNRESET') || message.includes('TLS')) return cause;
  const guess = 'a server cuts a login off if the account has reached its limit of connections';
  return new BackendError('unreachable', `${message} (${guess})`, { cause });
}

/**
 * The options that name files, with full paths: later connections, and jobs, may have another working directory.
 * @throws BackendError `refused`
 */
export function filesOf({ credentialsFile, tls }: NatsOptions): Pick<NatsOptions, 'credentialsFile' | 'tls'> {
  return { ...withFullPaths({ credentialsFile }), tls: typeof tls === 'object' ? withFullPaths(tls) : tls };
}

function withFullPaths<T extends object>(options: T): T {
  const entries = Object.entries(options).map(([name, value]: [string, unknown]) => {
    if (!name.endsWith('File') || typeof value !== 'string') return [name, value];
    // Errors about a file show its path, so that must not be the secret itself.
    if (/\n|---+ ?BEGIN|^SU[A-Z2-7]{56}$/.test(value))
      throw new BackendError('refused', `"${name}" must be the path of a file, not its content`);
    return [name, fullPath(value)];
  });
  return Object.fromEntries(entries) as T;
}

/**
 * Reads the TLS files in advance. The client would read them while nothing listens to its socket, and a reset at that
 * time would end the process.
 */
async function withContents(tls: object): Promise<object> {
  const { caFile, certFile, keyFile, ...others } = tls as Transport.TlsOptions;
  return {
    ...others,
    ...(caFile && { ca: await readFile(caFile) }),
    ...(certFile && { cert: await readFile(certFile) }),
    ...(keyFile && { key: await readFile(keyFile) }),
  };
}

function logIn(
  options: DialOptions,
  host: string,
  login: Transport.NodeConnectionOptions,
  tls: object | undefined,
): Promise<Transport.NatsConnection> {
  const { transport, timeout } = options;
  // Node 20 does not tell of a socket that TLS opens by itself.
  const socket = isHandshakeFirst(options) && { socket: socketTo(host).on('error', () => {}) };
  return transport.connect({
    ...login,
    ...(tls && { tls: { ...tls, ...socket } as object }),
    servers: host,
    // That socket serves one attempt, not one for each address of the host.
    ...(socket && { resolve: false }),
    timeout,
    // A client that reconnects lets requests wait for answers that cannot come, and hides why logins fail.
    reconnect: false,
    // Each heartbeat of the client would start a timer that keeps the process alive.
    pingInterval: 2 ** 31 - 1,
    // Otherwise, an error would be created for each request in advance, which takes a quarter of the request's time.
    noAsyncTraces: true,
  });
}

/**
 * Probes all hosts at once, and returns the first that greets. The client would wait for silent servers one by one, and
 * miss a full server's refusal after its greeting. The server closes first, so that the probe does not take its last
 * free connection.
 */
async function firstToGreet(hosts: readonly string[], options: DialOptions): Promise<string> {
  const { clock, timeout } = options;
  const greeting = isHandshakeFirst(options) ? 'connect' : 'data';
  const sockets: Socket[] = [];
  const timer = clock.after(timeout, () => {
    for (const socket of sockets) socket.destroy(new Error(`no answer within ${timeout} ms`));
  });
  const greets = (host: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = socketTo(host).unref();
      sockets.push(socket);
      let failure: Error | undefined = new Error('the server has closed the connection');
      socket.on('error', (error) => failure && reject(error));
      socket.once('close', () => (failure ? reject(failure) : resolve(host)));
      socket.once(greeting, () => {
        failure = undefined;
        socket.setTimeout(partingMs, () => socket.destroy()).end();
      });
      socket.on('data', (said) => {
        if (said.includes("-ERR 'maximum connections")) reject(new Error('the server has reached its max_connections'));
      });
    });
  try {
    return await Promise.any(hosts.map(greets));
  } catch (error) {
    throw (error as AggregateError).errors[0];
  } finally {
    timer.cancel();
    for (const socket of sockets) socket.destroy();
  }
}

function isHandshakeFirst({ tls }: DialOptions): boolean {
  return typeof tls === 'object' && tls.handshakeFirst === true;
}

function socketTo(host: string): Socket {
  return connect({ port: Number(new URL(`nats://${host}`).port || 4222), host: hostnameOf(host), noDelay: true });
}

function hostnameOf(host: string): string {
  return new URL(`nats://${host}`).hostname.replaceAll(/[[\]]/g, '');
}

function tlsOf(
  { tls, servers }: DialOptions,
  host: string,
  last: Transport.ServerInfo | undefined,
): object | undefined {
  const name = hostnameOf(host);
  const isDemanded = Boolean(tls) || servers.some((address) => partsOf(address).scheme === 'tls');
  if (!isDemanded && (isIP(name) || !(last?.tls_required ?? last?.tls_available))) return undefined;
  const own = Object.entries(typeof tls === 'object' ? tls : {}).filter(([, part]) => part !== undefined);
  // Without `host`, the certificate of an IP address would be compared with "localhost".
  return { ...(isIP(name) ? { host: name } : { servername: name }), ...Object.fromEntries(own) };
}

/** Options come before the login in an address. */
async function loginOf(options: DialOptions): Promise<Transport.NodeConnectionOptions> {
  const inAddress = options.servers.map((address) => partsOf(address).login).find(Boolean);
  const [, first, second] = (/^([^:]*)(?::(.*))?$/s.exec(inAddress ?? '') ?? []).map((part) => part && decoded(part));
  const pass = options.password ?? second;
  const user = options.user ?? (pass === undefined ? undefined : first);
  const token = options.token ?? (user === undefined ? first : undefined);
  return {
    ...(user && { user }),
    ...(pass && { pass }),
    ...(token && { token }),
    authenticator: await keysOf(options),
  };
}

async function keysOf({ credentialsFile, nkey, transport }: DialOptions): Promise<Transport.Authenticator[]> {
  try {
    const file = credentialsFile && (await readFile(credentialsFile, 'utf8'));
    const keys = [
      ...(file === undefined ? [] : [transport.credsAuthenticator(Buffer.from(`${file.replaceAll('\r', '')}\n`))]),
      ...(nkey === undefined ? [] : [transport.nkeyAuthenticator(Buffer.from(nkey.trim()))]),
    ];
    // Otherwise, a bad key would only show as a closed connection.
    for (const sign of keys) sign('nonce');
    return keys;
  } catch (cause) {
    const what = credentialsFile === undefined ? '"nkey"' : `the credentials file ${credentialsFile}`;
    throw new BackendError('refused', `${what} cannot be used: ${reasonOf(cause)}`, { cause });
  }
}

/** A `%` that begins no escape stands for itself. */
function decoded(text: string): string {
  return orUndefined(() => decodeURIComponent(text)) ?? text;
}
