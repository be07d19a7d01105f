import { createHmac } from 'node:crypto';
import { proofBytes, same } from '../handshake/evidence.ts';
import { readBytes, readText, writeBytes, writeText } from '../handshake/header.ts';
import { isId } from '../handshake/identity.ts';
import { sentence } from '../handshake/refusal.ts';
import { roleKey } from '../handshake/role-key.ts';
import { fieldBytes, listenerRole, nonceBytes } from '../handshake/transcript.ts';
import type { Credential } from '../seams.ts';
import type { Socket } from 'node:net';

/*
 * Writes and reads the text lines of reverse dialling. They are exchanged on a connection that a node has opened,
 * before the service uses it as if it had dialled the node:
 *
 *     node                                               service
 *       | <- rexi-wait.1 tls NONCE ------------------------ |
 *       | -- ID PROOF ------------------------------------> |
 *       | <- wait ----------------------------------------- |   or `no REASON SENTENCE`
 *       |                       …                           |
 *       | <- use ------------------------------------------ |   a link is needed
 *       | -- here ----------------------------------------> |
 *       | <- the first bytes of TLS or HTTP --------------- |
 */

/** The first word of a service, with the version. */
const title = 'rexi-wait.1';

/** Distinguishes this proof from others with the same key. */
const domain = 'rexi wait';

/** Maximum length of a line in bytes. The longest one has about 240. */
export const lineBytes = 512;

/** The lines without variable parts. */
export const waitLine = 'wait';
export const useLine = 'use';
export const hereLine = 'here';

/** The first line that a service sends. */
export interface Greeting {
  /** Whether links use TLS. */
  readonly secure: boolean;
  readonly nonce: Uint8Array;
}

export function writeGreeting({ secure, nonce }: Greeting): string {
  return `${title} ${secure ? 'tls' : 'plain'} ${writeBytes(nonce)}`;
}

/** Undefined: the line is not a greeting, or is one of another version. */
export function readGreeting(line: string): Greeting | undefined {
  const [word, kind, text, ...rest] = line.split(' ');
  const nonce = readBytes(text, nonceBytes);
  if (word !== title || (kind !== 'tls' && kind !== 'plain') || nonce === undefined || rest.length > 0)
    return undefined;
  return { secure: kind === 'tls', nonce };
}

/** The node's answer: who it is, and that it knows the secret. */
export function writeAnswer(id: string, greeting: Greeting, secret: Credential): string {
  return `${writeText(id)} ${writeBytes(proofOf(id, greeting, secret))}`;
}

/** The id of the node, or why it is refused. */
export function readAnswer(
  line: string,
  greeting: Greeting,
  secret: Uint8Array,
): { readonly id: string } | { readonly refused: 'malformed' | 'proof' } {
  const [text, printed, ...rest] = line.split(' ');
  const id = readText(text);
  const proof = readBytes(printed, proofBytes);
  if (id === undefined || !isId(id) || proof === undefined || rest.length > 0) return { refused: 'malformed' };
  return same(proof, proofOf(id, greeting, secret)) ? { id } : { refused: 'proof' };
}

function proofOf(id: string, { secure, nonce }: Greeting, secret: Credential): Uint8Array {
  const fields = [domain, nonce, id, secure ? 'tls' : 'plain'];
  return createHmac('sha256', roleKey(secret, listenerRole))
    .update(Buffer.concat(fields.flatMap(fieldBytes)))
    .digest();
}

export function writeRefusal(reason: string, text: string): string {
  return `no ${reason} ${sentence(text)}`;
}

/** Undefined: the line is no refusal. */
export function readRefusal(line: string): { readonly reason: string; readonly text: string } | undefined {
  const [, reason, text] = /^no ([a-z-]{1,24}) (.*)$/.exec(line) ?? [];
  return reason === undefined || text === undefined ? undefined : { reason, text: sentence(text) };
}

/** Reads lines from a socket until the returned function is called. Closes the socket if a line is too long, or if anything follows the last one. */
export function readLines(socket: Socket, take: (line: string) => void): () => void {
  let text = '';
  let isOver = false;
  const read = (chunk: Buffer): void => {
    text += chunk.toString('latin1');
    for (;;) {
      const end = text.indexOf('\n');
      if (end < 0 || isOver) break;
      const line = text.slice(0, end);
      text = text.slice(end + 1);
      take(line);
    }
    if (text.length > (isOver ? 0 : lineBytes)) socket.destroy();
  };
  socket.on('data', read);
  return () => {
    isOver = true;
    socket.off('data', read);
  };
}
