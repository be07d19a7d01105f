import type { IncomingMessage } from 'node:http';
import { ClusterError, isLoopback } from '@muster/base';
import { WebSocket } from 'ws';
import { authorityOf, schemeOf } from '../handshake/authority.ts';
import { reply, refusalOf, type HandshakeAnswer, type CredentialHeaders } from '../handshake/client.ts';
import { subprotocol } from '../handshake/transcript.ts';
import type { Clock, DialOptions, Entropy, Link, Peer } from '../seams.ts';
import { race } from './dial-race.ts';
import type { OpenWaiting } from '../reverse-dial/accept-nodes.ts';
import { dialFailed } from './failure.ts';
import type { Reached } from './open-tcp.ts';
import { openPlain, openTls, type Connection, type DialRun } from './tls-connection.ts';
import type { TlsSource } from './tls-source.ts';
import { answerOf, headersOf, maxHeaderSize, socketOptions } from './ws-options.ts';
import { knock } from './ws-knock.ts';
import { WsLink } from './ws-link.ts';
import type { WsLimits } from './ws-limits.ts';

/** What both halves of the transport use. */
export interface WsTools {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly limits: WsLimits;
  /** The certificates, if any. */
  readonly tls: (() => Promise<TlsSource>) | undefined;
  readonly reached: Reached;
  readonly openWaiting?: OpenWaiting | undefined;
}

/** Dials. The first request only fetches the challenge. If the listener closes its connection, the second one needs another. */
export function wsDial(address: string, options: DialOptions, tools: WsTools): Promise<Link> {
  const { clock, reached, openWaiting } = tools;
  const { urgent = false } = options;
  return race(clock, address, options, async (lost, step) => {
    const open = await connector(address, options, tools, { clock, reached, openWaiting, urgent, lost, step });
    const first = await open();
    const { answer, isOpen } = await knock(address, first, tools.entropy);
    step();
    const connection = isOpen ? first : await open();
    const { verify, ...shown } = reply(address, options, tools.entropy, answer, connection.underlay);
    return new Request({ address, tools, lost, connection, shown }).link(verify);
  });
}

/** Returns a function that opens connections, with TLS if the address says so. */
async function connector(
  address: string,
  { identity }: DialOptions,
  { tls }: WsTools,
  run: DialRun,
): Promise<() => Promise<Connection>> {
  const authority = authorityOf(address);
  const source = await tls?.();
  if (schemeOf(address) === 'ws') {
    if (source !== undefined && !isLoopback(authority)) throw unencrypted(address);
    return () => openPlain(address, authority, run);
  }
  if (source === undefined) throw needsTls(address);
  const material = await source.current(identity);
  return () => openTls(address, authority, material, source.pins, run);
}

function unencrypted(address: string): ClusterError {
  const text = `${address} is neither encrypted nor on this machine; with certificates set, use wss://.`;
  return new ClusterError('bad_options', text, { detail: 'ws' });
}

/** The error for `wss://` without certificates. */
export function needsTls(address: string): ClusterError {
  const text = `${address} needs certificates; pass tls: { ca, cert, key } (muster certs creates some for tests).`;
  return new ClusterError('bad_options', text, { detail: 'tls' });
}

interface RequestOptions {
  readonly address: string;
  readonly tools: WsTools;
  readonly lost: AbortSignal;
  readonly connection: Connection;
  readonly shown: CredentialHeaders;
}

/** The second upgrade request. Unless it results in a link, its socket is destroyed. */
class Request {
  readonly #address: string;
  readonly #tools: WsTools;
  readonly #lost: AbortSignal;
  readonly #ws: WebSocket;
  readonly #connection: Connection;
  readonly #hangUp = (): void => this.#ws.terminate();

  constructor({ address, tools, lost, connection, shown }: RequestOptions) {
    this.#address = address;
    this.#connection = connection;
    this.#tools = tools;
    this.#lost = lost;
    lost.throwIfAborted();
    this.#ws = new WebSocket(`${schemeOf(address)}://${authorityOf(address)}`, subprotocol, {
      ...socketOptions(tools.limits),
      createConnection: () => connection.socket,
      headers: headersOf(shown),
      maxHeaderSize,
      // Masks protect caches between browsers and servers. There are none here, and a mask of zeros costs nothing.
      generateMask: () => undefined,
    });
    lost.addEventListener('abort', this.#hangUp, { once: true });
    // `terminate` emits an error after the promise has settled.
    this.#ws.on('error', () => undefined);
  }

  /** Returns the link if `verify` accepts the headers of the 101. */
  link(verify: (answer: HandshakeAnswer) => Peer): Promise<Link> {
    return new Promise((resolve, reject) => {
      this.#answered((answer) => reject(refusalOf(this.#address, answer)), reject);
      this.#ws.once('upgrade', (response) => {
        try {
          const peer = verify(answerOf(response));
          this.#ws.once('open', () => resolve(this.#made(response, peer)));
        } catch (error) {
          reject(error);
          this.#hangUp(); // This must happen in the same turn, so that no frame is read.
        }
      });
    });
  }

  #answered(answered: (answer: HandshakeAnswer) => void, failed: (error: Error) => void): void {
    this.#ws.once('unexpected-response', (_request, response) => {
      answered(answerOf(response));
      this.#hangUp();
    });
    this.#ws.once('error', (error) => failed(dialFailed(this.#address, error)));
    this.#ws.once('close', () => this.#lost.removeEventListener('abort', this.#hangUp));
  }

  #made({ socket }: IncomingMessage, peer: Peer): WsLink {
    const { clock, limits } = this.#tools;
    const { tcp, reads } = this.#connection;
    const { closing, frame: largest } = limits;
    return new WsLink({
      ws: this.#ws,
      socket,
      tcp,
      peer,
      clock,
      closing,
      dialled: true,
      ...(reads && { reads, largest }),
    });
  }
}
