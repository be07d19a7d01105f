// Adapts the dashboard to `node:http` and Express: reads their requests, and writes replies to their responses.

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { PageRequest, Reply } from './exchange.ts';

/** The maximum size of a request's body, in bytes. */
const maxBody = 262_144;

/** A request of `node:http`. Express keeps the whole path in `originalUrl`. */
export function requestOf(
  request: IncomingMessage & { readonly originalUrl?: string; readonly body?: unknown },
  response: ServerResponse,
): PageRequest {
  const gone = new AbortController();
  response.once('close', () => gone.abort());
  // The browser may have left while the service checked its login.
  if (response.destroyed) gone.abort();
  return {
    method: request.method ?? 'GET',
    url: request.originalUrl ?? request.url ?? '/',
    // HTTP/2 has the host in a header of its own.
    header: (name) =>
      [request.headers[name] ?? (name === 'host' ? request.headers[':authority'] : undefined)].flat()[0],
    body: () => bodyOf(request),
    signal: gone.signal,
  };
}

/**
 * Reads the body. The service's parser may have read it already; a parser that has not may still have set `body` to
 * `{}`.
 */
async function bodyOf(request: IncomingMessage & { readonly body?: unknown }): Promise<string> {
  const { body = '' } = request;
  if (request.readableDidRead)
    return typeof body === 'string' || Buffer.isBuffer(body) ? body.toString() : JSON.stringify(body);
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBody) throw new RangeError(`The body may have at most ${maxBody} bytes.`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** Ends a response after an error, whatever was sent before. */
export function sendFailure(response: ServerResponse): void {
  if (!response.headersSent) response.writeHead(500);
  if (!response.writableEnded) response.end();
}

/** Writes a reply to a response of `node:http`. Resolves when all of it was handed over, or the browser has gone. */
export async function send(response: ServerResponse, { status, headers, body }: Reply, isHead = false): Promise<void> {
  response.writeHead(status, headers);
  if (isHead) return void response.end();
  if (typeof body === 'string' || body instanceof Uint8Array) return void response.end(body);
  const gone = new AbortController();
  response.once('close', () => gone.abort());
  try {
    for await (const chunk of body) {
      if (gone.signal.aborted) break;
      // A slow browser gets the next chunk when it has read this one.
      if (!response.write(chunk)) await once(response, 'drain', { signal: gone.signal }).catch(() => undefined);
    }
  } catch {
    // The page connects again.
  }
  response.end();
}
