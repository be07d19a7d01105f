// Implements `fromRequest`, which turns an HTTP request of any common framework into an abort signal.
import { badOptions, ClusterError, isObject } from '@muster/base';
import { subscribe } from 'node:diagnostics_channel';
import type { IncomingMessage } from 'node:http';
import type { Http2ServerRequest } from 'node:http2';
import type { Socket } from 'node:net';

/** A request of the fetch standard. */
interface WebRequest {
  readonly signal: AbortSignal;
}

type NodeRequest = IncomingMessage | Http2ServerRequest;

/** A request of node:http, node:http2, Express, Fastify, Hono, Koa or the fetch standard, the context of Hono or Koa, or the event of SvelteKit. */
export type HttpRequest =
  | NodeRequest
  | WebRequest
  | { readonly raw: NodeRequest | WebRequest }
  | { readonly request: WebRequest; readonly platform?: unknown }
  | { readonly req: NodeRequest | { readonly raw: WebRequest } };

/** The signal of each request, so that repeated calls return the same one. */
const signals = new WeakMap<NodeRequest, AbortSignal>();

/** Requests of each connection whose response is not complete. With keep-alive, a connection has many, one after the other. */
const waiting = new WeakMap<Socket, Map<NodeRequest, AbortController>>();

/** Requests whose response is complete. A hook that runs after the response may be the first to ask for a signal. */
const answered = new WeakSet<NodeRequest>();

/**
 * Returns a signal that is aborted when the client disconnects before its response is complete. Pass it to a request of the cluster, and its jobs
 * stop too.
 * @example
 * const rows = cluster.jobs.search.scatter({ text }, { signal: fromRequest(req) });
 * @throws ClusterError `bad_options` if this is not an HTTP request.
 */
export function fromRequest(request: HttpRequest): AbortSignal {
  const raw = rawOf(request);
  if (raw === undefined)
    throw badOptions(
      "fromRequest takes a request: node:http's, Express's or Fastify's, a Request of the fetch standard, the context of Hono or Koa, or the event of SvelteKit.",
    );
  if (!('socket' in raw)) return raw.signal;
  const known = signals.get(raw);
  if (known !== undefined) return known;
  const gone = new AbortController();
  signals.set(raw, gone.signal);
  if ('stream' in raw) watchStream(raw, gone);
  else watch(raw, gone);
  return gone.signal;
}

/**
 * Unwraps a framework's request. The wrappers of Fastify and Koa have a `socket` too, but Node reports the end of a
 * response only for its own request.
 */
function rawOf(request: unknown): NodeRequest | WebRequest | undefined {
  if (!isObject(request)) return undefined;
  const shape = request as Partial<Record<'socket' | 'signal' | 'raw' | 'req' | 'platform' | 'request', unknown>>;
  const inner = 'httpVersion' in request ? undefined : (rawOf(shape.raw) ?? rawOf(shape.req));
  if (inner !== undefined) return inner;
  if ('socket' in request || isObject(shape.signal)) return request as NodeRequest | WebRequest;
  // SvelteKit no longer aborts its own request once the body has been read. Its adapter for Node has the real one.
  return rawOf(shape.platform) ?? rawOf(shape.request);
}

/** Watches an HTTP/2 request, which has a stream of its own. The stream is missing if the request has ended. */
function watchStream({ stream }: { readonly stream?: Http2ServerRequest['stream'] }, gone: AbortController): void {
  if (stream === undefined || stream.destroyed) abort(gone);
  else stream.once('aborted', () => abort(gone));
}

function watch(request: IncomingMessage, gone: AbortController): void {
  const { socket } = request;
  if (answered.has(request)) return;
  if (socket.destroyed) return abort(gone);
  forgetFinished();
  const known = waiting.get(socket);
  if (known !== undefined) return void known.set(request, gone);
  const own = new Map<NodeRequest, AbortController>([[request, gone]]);
  waiting.set(socket, own);
  socket.once('close', () => own.forEach(abort));
}

function abort(gone: AbortController): void {
  gone.abort(new ClusterError('cancelled', 'The HTTP client has gone.'));
}

let isSubscribed = false;

/**
 * Stops watching each request when its response is finished. A request does not know its response, so this uses Node's
 * diagnostics channel.
 */
function forgetFinished(): void {
  if (isSubscribed) return;
  isSubscribed = true;
  subscribe('http.server.response.finish', (message) => {
    const { request, socket } = message as { readonly request: IncomingMessage; readonly socket: Socket };
    if (waiting.get(socket)?.delete(request) !== true) answered.add(request);
  });
}
