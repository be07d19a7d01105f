// Dials a `unix:NAME` address: runs the handshake over a unix socket, and returns a `UnixLink`.
import { request, type IncomingMessage } from 'node:http';
import { connect, type ConnectOpts, type IpcSocketConnectOpts, type Socket } from 'node:net';
import { os } from '@muster/base/os';
import { authorityOf } from '../handshake/authority.ts';
import { reply, type HandshakeAnswer, type CredentialHeaders } from '../handshake/client.ts';
import { LinkProofs } from '../handshake/link-proofs.ts';
import { subprotocol } from '../handshake/transcript.ts';
import type { DialOptions, Link } from '../seams.ts';
import { race } from './dial-race.ts';
import { dialFailed } from './failure.ts';
import { SocketReads } from './socket-reads.ts';
import { UnixLink, type UnixLinkOptions } from './unix-link.ts';
import type { WsTools } from './ws-dial.ts';
import { answerOf, headersOf, maxHeaderSize } from './ws-options.ts';

/** A listener's answer and its socket. */
type Answered = Required<Pick<UnixLinkOptions, 'socket' | 'reads' | 'head'>> & { readonly answer: HandshakeAnswer };

/** Dials a name of this machine. After the normal handshake, frames use the simple form of unix sockets. */
export function unixDial(address: string, name: string, options: DialOptions, tools: WsTools): Promise<Link> {
  const { clock, limits, entropy } = tools;
  return race(clock, address, options, async (lost) => {
    const challenge = await ask(address, name, lost);
    challenge.socket.destroy();
    const { verify, opening, ...shown } = reply(address, options, entropy, challenge.answer);
    const { answer, socket, reads, head } = await ask(address, name, lost, shown);
    try {
      const [peer, proofs] = [verify(answer), new LinkProofs(tools.keyring, opening)];
      return new UnixLink({ socket, reads, head, peer, proofs, clock, largest: limits.frame, closing: limits.closing });
    } catch (error) {
      socket.destroy();
      throw error;
    }
  });
}

/** Connects to the process that has the name. */
async function connected(address: string, name: string, lost: AbortSignal, { onread }: SocketReads): Promise<Socket> {
  try {
    return await opened({ path: os.sockets.pathOf(name), onread }, lost);
  } catch (error) {
    const cause = error as NodeJS.ErrnoException;
    // Callers know by one detail that a name has no owner.
    throw dialFailed(address, cause, cause.code === 'ENOENT' ? 'ECONNREFUSED' : undefined);
  }
}

function opened(to: IpcSocketConnectOpts & ConnectOpts, lost: AbortSignal): Promise<Socket> {
  lost.throwIfAborted();
  const socket = connect(to);
  const hangUp = (): void => void socket.destroy();
  lost.addEventListener('abort', hangUp, { once: true });
  socket.once('close', () => lost.removeEventListener('abort', hangUp));
  return new Promise((resolve, reject) => {
    socket.once('connect', () => resolve(socket)).once('error', reject);
    socket.once('close', () => reject(new Error('closed')));
  });
}

/** One upgrade request. Its socket is the caller's then. */
async function ask(address: string, name: string, lost: AbortSignal, shown?: CredentialHeaders): Promise<Answered> {
  const reads = new SocketReads();
  const socket = reads.of(await connected(address, name, lost, reads));
  const headers = {
    Host: authorityOf(address),
    Connection: 'Upgrade',
    Upgrade: 'rexi',
    'Sec-WebSocket-Protocol': subprotocol,
    ...headersOf(shown),
  };
  return new Promise((resolve, reject) => {
    const answered = (response: IncomingMessage, _socket?: Socket, head: Buffer = Buffer.alloc(0)): void =>
      resolve({ answer: answerOf(response), socket, reads, head });
    request({ createConnection: () => socket, headers, maxHeaderSize })
      .on('upgrade', answered)
      .on('response', (response) => answered(response))
      .on('error', (error) => reject(dialFailed(address, error)))
      .end();
  });
}
