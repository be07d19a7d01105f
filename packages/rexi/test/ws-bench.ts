import { request as httpRequest, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { systemClock } from '@muster/base';
import { WebSocket } from 'ws';
import { authorityOf, schemeOf } from '../src/handshake/authority.ts';
import { plain } from '../src/handshake/certificate.ts';
import { type Reply, reply, type HandshakeAnswer } from '../src/handshake/client.ts';
import type { Clock, Identity, Role, Transport } from '../src/seams.ts';
import { AddressCache } from '../src/transport/open-tcp.ts';
import { openTls, type Connection } from '../src/transport/tls-connection.ts';
import type { TlsOptions } from '../src/transport/tls-source.ts';
import { TlsSource } from '../src/transport/tls-source.ts';
import { answerOf } from '../src/transport/ws-options.ts';
import type { WsLimits } from '../src/transport/ws-limits.ts';
import { wsTransport } from '../src/transport/ws.ts';
import { coordinator, finish, secret, type LinkBench } from '../src/testing/link-bench.ts';
import { seededEntropy } from '../src/testing/seeded-entropy.ts';
import { virtualClock } from '@muster/base/testing';

/** Real sockets with a clock whose timers wait for the test. */
export interface WsBench extends LinkBench {
  readonly clock: Clock;
  /** Lets `ms` milliseconds pass for all timers of the transport. */
  advance(ms: number): void;
}

/** Timeout of a condition in ms. */
const patience = 10_000;

/** The certificates for TLS. */
export type Certificates = (who: { readonly id: string; readonly role: Role }) => TlsOptions;

/** With certificates, it uses TLS. */
export function wsBench(limits: Partial<WsLimits> = {}, certificates?: Certificates): WsBench {
  const time = virtualClock();
  // Sockets need real turns of the event loop, so `soon` is real too.
  const clock: Clock = { ...time, soon: (run) => systemClock.soon(run) };
  const entropy = seededEntropy('ws');
  const of = (tls?: TlsOptions): Transport => wsTransport({ clock, entropy, limits, tls });
  return {
    clock,
    entropy,
    transport: certificates ? each((identity) => of(certificates(identity))) : of(),
    address: `${certificates ? 'wss' : 'ws'}://127.0.0.1:0`,
    advance: (ms) => time.advance(ms),
    until,
    async quiet() {
      for (let turns = 0; turns < 30; turns++) await turn();
    },
    // On Linux this address leads to the same machine, but it is not a loopback name.
    alias: (address) => address.replace('127.0.0.1', '0.0.0.0'),
    async request(address, authorize) {
      const connection = certificates && (await opened(address, certificates(asker)));
      const shown = authorize?.(connection?.underlay ?? plain);
      const { answer, socket } = await upgrade(
        address,
        { authorization: shown?.authorization, 'rexi-build': shown?.build },
        connection,
      );
      socket.destroy();
      return answer;
    },
  };
}

/** A transport that is separate for each identity, like the processes in production. */
function each(of: (identity: Identity) => Transport): Transport {
  return {
    dial: (address, options) => of(options.identity).dial(address, options),
    listen: (address, options) => of(options.identity).listen(address, options),
  };
}

/** The identity for single requests. */
const asker = { id: 'c', role: 'coordinator' } as const;

/** A plain TLS connection of coordinator `c`. */
export async function opened(address: string, tls: TlsOptions): Promise<Connection | undefined> {
  if (schemeOf(address) === 'ws') return undefined;
  const material = await new TlsSource(tls).read(asker);
  return openTls(address, authorityOf(address), material, undefined, {
    clock: systemClock,
    addressCache: new AddressCache(),
    urgent: false,
    lost: new AbortController().signal,
    step: () => undefined,
  });
}

async function until(done: () => boolean): Promise<void> {
  const deadline = systemClock.now() + patience;
  while (!done()) {
    if (systemClock.now() > deadline) throw new Error(`The condition did not become true within ${patience} ms.`);
    await turn();
  }
}

/** The answer to a single upgrade request, and its socket. */
export interface BareAnswer {
  readonly answer: HandshakeAnswer;
  readonly message: IncomingMessage;
  readonly socket: Socket;
}

/** Sends an upgrade request. `headers` replace or extend the valid ones, and undefined removes one. */
export function upgrade(
  address: string,
  headers: Record<string, string | undefined> = {},
  connection?: Connection,
): Promise<BareAnswer> {
  const good = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': 'AAAAAAAAAAAAAAAAAAAAAA==',
    'sec-websocket-protocol': 'rexi.1',
  };
  const all = Object.entries({ ...good, ...headers }).filter(([, value]) => value !== undefined);
  return new Promise((resolve, reject) => {
    const over = connection ? { createConnection: () => connection.socket } : { agent: false };
    const url = address.replace(/^wss?:/, 'http:');
    const request = httpRequest(url, { headers: Object.fromEntries(all), ...over });
    const done = (message: IncomingMessage): void => {
      message.socket.on('error', () => undefined);
      resolve({ answer: answerOf(message), message, socket: message.socket });
    };
    request.on('response', done).on('upgrade', done).on('error', reject).end();
  });
}

/** Valid headers of a new coordinator for the listener at `address`. */
export async function authorize(bench: WsBench, address: string): Promise<Reply> {
  const challenge = await finish(bench, bench.request(address));
  return reply(address, { identity: coordinator(bench), secret }, bench.entropy, challenge);
}

/** An accepted WebSocket without our link, which can send anything. */
export async function stranger(bench: WsBench, address: string): Promise<{ ws: WebSocket; socket: Socket }> {
  const { authorization, build } = await authorize(bench, address);
  const ws = new WebSocket(address, 'rexi.1', {
    headers: { authorization, 'rexi-build': build },
    perMessageDeflate: false,
  });
  let socket: Socket | undefined;
  ws.once('upgrade', (response) => (socket = response.socket));
  await until(() => ws.readyState === WebSocket.OPEN);
  return { ws, socket: socket as Socket };
}
