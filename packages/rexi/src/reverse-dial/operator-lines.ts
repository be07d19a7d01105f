import { createHmac } from 'node:crypto';
import { proofBytes, same } from '../handshake/evidence.ts';
import { readBytes, readText, writeBytes, writeText } from '../handshake/header.ts';
import { isId } from '../handshake/identity.ts';
import { keyedRoles, roleKey } from '../handshake/role-key.ts';
import { fieldBytes } from '../handshake/transcript.ts';
import type { Credential, Role } from '../seams.ts';
import type { Greeting } from './greeting.ts';
import type { Socket } from 'node:net';
import { hereLine, writeRefusal } from './greeting.ts';

/*
 * Operators cannot reach nodes that dial services, so a service proxies their connections. The lines of that exchange:
 *
 *     operator                                           service
 *       | <- rexi-wait.1 tls NONCE ------------------------ |
 *       | -- list ROLE PROOF -----------------------------> |   or `reach ID ROLE PROOF`
 *       | <- node ID, node ID, … end ---------------------- |   or `here`: what follows is between operator and node
 */

/** Distinguishes this proof from others with the same key. */
const domain = 'rexi reach';

export const endLine = 'end';

/** An operator wants a connection to a node, or without an id the list of all. */
export interface OperatorRequest {
  readonly role: Role;
  readonly id?: string | undefined;
}

export function writeQuestion(question: OperatorRequest, greeting: Greeting, credential: Credential): string {
  const { role, id } = question;
  const proof = writeBytes(proofOf(question, greeting, credential));
  return `${id === undefined ? 'list' : `reach ${writeText(id)}`} ${role} ${proof}`;
}

/** Undefined: the line is no question. */
export function readQuestion(
  line: string,
  greeting: Greeting,
  secret: Uint8Array,
): OperatorRequest | { readonly refused: 'proof' } | undefined {
  const [, text, name, printed] = /^(?:list|reach (\S+)) (\S+) (\S+)$/.exec(line) ?? [];
  const role = keyedRoles.find((known) => known === name);
  const [id, proof] = [readText(text), readBytes(printed, proofBytes)];
  if (role === undefined || proof === undefined || (text !== undefined && !isId(id ?? ''))) return undefined;
  const question = { role, id };
  return same(proof, proofOf(question, greeting, secret)) ? question : { refused: 'proof' };
}

function proofOf({ role, id = '' }: OperatorRequest, { secure, nonce }: Greeting, credential: Credential): Uint8Array {
  const fields = [domain, nonce, id, secure ? 'tls' : 'plain'];
  return createHmac('sha256', roleKey(credential, role))
    .update(Buffer.concat(fields.flatMap(fieldBytes)))
    .digest();
}

export function writeNode(id: string): string {
  return `node ${writeText(id)}`;
}

/** Undefined: the line names no node. */
export function readNode(line: string): string | undefined {
  const id = readText(/^node (\S+)$/.exec(line)?.[1]);
  return id !== undefined && isId(id) ? id : undefined;
}

/** A service's view of the nodes that have dialled it. */
export interface KnownNodes {
  readonly ids: readonly string[];
  /** Opens a connection to one of them, unless `lost` is aborted before. */
  open(id: string, lost: AbortSignal): Promise<Socket>;
}

/** Answers an operator whose role is proven: with the list of nodes, or with a connection to one, which checks the role again. */
export async function passOperator(socket: Socket, { id }: OperatorRequest, nodes: KnownNodes): Promise<void> {
  const say = (...lines: string[]): string => lines.map((line) => `${line}\n`).join('');
  if (id === undefined) return void socket.end(say(...nodes.ids.map(writeNode), endLine));
  if (!nodes.ids.includes(id))
    return void socket.end(say(writeRefusal('absent', `the node "${id}" has not dialled it`)));
  const lost = new AbortController();
  const leave = (): void => lost.abort(new Error('The operator has left.'));
  socket.once('close', leave);
  const node = await nodes.open(id, lost.signal).catch(() => undefined);
  if (node === undefined) return void socket.destroy();
  socket.write(say(hereLine));
  socket.once('close', () => node.destroy()).pipe(node);
  node.once('close', () => socket.destroy()).pipe(socket);
}
