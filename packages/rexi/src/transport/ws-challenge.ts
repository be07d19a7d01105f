// The first request of a WebSocket dial, which fetches the listener's challenge for the handshake.
import { request, type IncomingMessage } from 'node:http';
import { authorityOf } from '../handshake/authority.ts';
import { refusalOf, type HandshakeAnswer } from '../handshake/client.ts';
import { subprotocol } from '../handshake/transcript.ts';
import { dialFailed } from './failure.ts';
import type { Entropy } from '../seams.ts';
import type { Connection } from './tls-connection.ts';
import { answerOf, maxHeaderSize } from './ws-options.ts';

/** A listener's first answer. */
export interface ChallengeResponse {
  readonly answer: HandshakeAnswer;
  /** Whether the next request may use the same connection. A proxy may close it. */
  readonly isOpen: boolean;
}

/** Asks a listener for its challenge. */
export function requestChallenge(
  address: string,
  { socket, tcp }: Connection,
  entropy: Entropy,
): Promise<ChallengeResponse> {
  const headers = {
    Host: authorityOf(address),
    Connection: 'Upgrade',
    Upgrade: 'websocket',
    'Sec-WebSocket-Version': '13',
    'Sec-WebSocket-Key': Buffer.from(entropy.bytes(16)).toString('base64'),
    'Sec-WebSocket-Protocol': subprotocol,
  };
  return new Promise((resolve, reject) => {
    const asked = request({ createConnection: () => socket, headers, maxHeaderSize });
    asked.on('response', (response: IncomingMessage) => {
      const answer = answerOf(response);
      const isOpen = response.headers.connection?.toLowerCase() === 'keep-alive';
      if (!isOpen) {
        tcp.destroy();
        return resolve({ answer, isOpen });
      }
      // Until then, the request still reads from the socket.
      asked.once('close', () => resolve({ answer, isOpen: !socket.destroyed }));
      response.resume();
    });
    asked.on('upgrade', (response: IncomingMessage) => {
      tcp.destroy();
      reject(refusalOf(address, answerOf(response)));
    });
    asked.on('error', (error) => reject(dialFailed(address, error)));
    asked.end();
  });
}
