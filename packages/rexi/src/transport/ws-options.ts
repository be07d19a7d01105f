// The `ws` options that dialler and listener share, and the mapping between HTTP headers and the handshake's values.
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
