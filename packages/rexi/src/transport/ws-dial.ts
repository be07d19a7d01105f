// The dialling side of the WebSocket transport: connects, runs both requests of the handshake, and returns a `WsLink`.
import { ClusterError, isLoopback, onAbort } from '@muster/base';
import { WebSocket } from 'ws';
import { authorityOf, schemeOf } from '../handshake/authority.ts';
import { reply, refusalOf, type Reply } from '../handshake/client.ts';
import type { Keyring } from '../handshake/keyring.ts';
import { LinkProofs } from '../handshake/link-proofs.ts';
import { subprotocol } from '../handshake/transcript.ts';
import type { Clock, Credential, DialOptions, Entropy, Link } from '../seams.ts';
import { race } from './dial-race.ts';
import type { OpenWaiting } from '../reverse-dial/accept-nodes.ts';
import { dialFailed } from './failure.ts';
import type { AddressCache } from './open-tcp.ts';
import { openPlain, openTls, type Connection, type DialRun } from './tls-connection.ts';
import type { TlsSource } from './tls-source.ts';
import { answerOf, headersOf, maxHeaderSize, socketOptions } from './ws-options.ts';
import { requestChallenge } from './ws-challenge.ts';
import { WsLink } from './ws-link.ts';
import type { WsLimits } from './ws-limits.ts';

/** The dependencies that the dialler and the listener share. */
export interface WsTools {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly limits: WsLimits;
  /** The certificates, if any. */
  readonly tls: (() => Promise<TlsSource>) | undefined;
  readonly keyring?: Keyring<Credential> | undefined;
  readonly addressCache: AddressCache;
  readonly openWaiting?: OpenWaiting | undefined;
}

/**
 * Dials a listener over WebSocket and performs the handshake. The first request only fetches the challenge. If the listener
 * closes its connection, the second one needs another.
 */
export function wsDial(address: string, options: DialOptions, tools: WsTools): Promise<Link> {
  const { clock, addressCache, openWaiting } = tools;
  const { urgent = false } = options;
  return race(clock, address, options, async (lost, step) => {
    const open = await connector(address, options, tools, { clock, addressCache, openWaiting, urgent, lost, step });
    const first = await open();
    const { answer, isOpen } = await requestChallenge(address, first, tools.entropy);
    step();
    const connection = isOpen ? first : await open();
    const shown = reply(address, options, tools.entropy, answer, connection.underlay);
    return upgrade(address, connection, shown, tools, lost);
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

/** The second upgrade request. Unless `verify` accepts the headers of its 101, its socket is destroyed. */
function upgrade(address: string, over: Connection, shown: Reply, tools: WsTools, lost: AbortSignal): Promise<Link> {
  const { clock, limits, keyring } = tools;
  lost.throwIfAborted();
  const ws = new WebSocket(`${schemeOf(address)}://${authorityOf(address)}`, subprotocol, {
    ...socketOptions(limits),
    createConnection: () => over.socket,
    headers: headersOf(shown),
    maxHeaderSize,
    // Masks protect caches between browsers and servers. There are none here, and a mask of zeros costs nothing.
    generateMask: () => undefined,
  });
  const leave = onAbort(lost, () => ws.terminate());
  ws.once('close', leave);
  return new Promise((resolve, reject) => {
    const fail = (error: unknown): void => (reject(error), ws.terminate());
    // `terminate` emits an error after the promise has settled.
    ws.on('error', (error) => reject(dialFailed(address, error)));
    ws.once('unexpected-response', (_request, response) => fail(refusalOf(address, answerOf(response))));
    ws.once('upgrade', (response) => {
      try {
        const [peer, proofs] = [shown.verify(answerOf(response)), new LinkProofs(keyring, shown.opening)];
        const { closing, frame: largest } = limits;
        ws.once('open', () =>
          resolve(new WsLink({ ...over, ws, peer, proofs, clock, closing, largest, dialled: true })),
        );
      } catch (error) {
        fail(error); // This must happen in the same turn, so that no frame is read.
      }
    });
  });
}
