// Checks, as a step of a chaos scenario, that a node refuses a peer with an unsupported protocol version.
import { subprotocol } from '@muster/rexi';
import { once } from 'node:events';
import { connect } from 'node:net';
import { ChaosError } from '../chaos-error.ts';

/** The first bytes of a coordinator that only offers an unknown version of the protocol. */
export const otherVersion = 'rexi.0';
const recorded = [
  'GET / HTTP/1.1',
  'Host: 127.0.0.1',
  'Connection: Upgrade',
  'Upgrade: websocket',
  'Sec-WebSocket-Version: 13',
  'Sec-WebSocket-Key: bXVzdGVyLWNoYW9zLTAwMA==',
  `Sec-WebSocket-Protocol: ${otherVersion}`,
  '\r\n',
].join('\r\n');

/**
 * Connects to a node as a peer with an unsupported protocol version. @throws ChaosError unless the node refuses it and names both
 * versions.
 */
export async function comeAsOldPeer(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1').setTimeout(5_000);
  let answer = '';
  socket.on('timeout', () => socket.destroy()).on('data', (chunk: string) => (answer += chunk));
  socket.write(recorded);
  await once(socket, 'close');
  const refused = answer.startsWith('HTTP/1.1 426') && answer.includes(otherVersion) && answer.includes(subprotocol);
  if (!refused)
    throw new ChaosError(
      `A peer of another version must be refused with both versions; got "${answer.slice(0, 400)}".`,
    );
}
