import type { ClientOptions, ServerOptions } from 'ws';
import type { WsLimits } from './ws-limits.ts';
import type { IncomingMessage } from 'node:http';
import { buildHeader } from '../handshake/build.ts';
import type { HandshakeAnswer, CredentialHeaders } from '../handshake/client.ts';
import { refusedHeader, sentenceHeader } from '../handshake/refusal.ts';

/** Maximum size of all headers of a request or answer, in bytes. */
export const maxHeaderSize: number = 8 * 1024;

/** The `ws` options that both sides share. */
export function socketOptions(limits: WsLimits): ClientOptions & ServerOptions {
  const options = {
    perMessageDeflate: false,
    maxPayload: limits.frame,
    maxFragments: limits.fragments,
    maxBufferedChunks: limits.bufferedChunks,
    maxPendingAutoPongs: limits.pendingPongs,
  };
  return options;
}

/** Bytes of a unix socket's address in Linux. */
const pathLength = 108;

/**
 * A name in the abstract namespace of unix sockets, as sockets want it. Node 20 fills the address with zeros, and newer versions do not;
 * these would be two names. So they are always there.
 */
export function abstract(name: string): { readonly path: string } {
  return { path: `\0${name}`.padEnd(pathLength, '\0') };
}

/** The name as the first release binds it on Node 22 and newer. */
export function abstractUnfilled(name: string): { readonly path: string } {
  return { path: `\0${name}` };
}

/** The headers of a request. */
export function headersOf(shown: CredentialHeaders | undefined): Record<string, string> {
  if (shown === undefined) return {};
  const { authorization, build } = shown;
  return { Authorization: authorization, ...(build !== undefined && { [buildHeader]: build }) };
}

/** Extracts what the handshake needs from an answer. */
export function answerOf({ statusCode = 0, headers }: IncomingMessage): HandshakeAnswer {
  const header = (name: string): string | undefined => [headers[name.toLowerCase()]].flat()[0];
  return {
    status: statusCode,
    challenge: header('WWW-Authenticate'),
    refused: header(refusedHeader),
    sentence: header(sentenceHeader),
    proof: header('Rexi-Proof'),
    build: header(buildHeader),
    protocol: header('Sec-WebSocket-Protocol'),
  };
}
