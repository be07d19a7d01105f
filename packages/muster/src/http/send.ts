// Streams rows into a response of node:http, Express or Fastify, as NDJSON or server-sent events, and bytes as they are.
import { badOptions, systemClock, refuseUnknown } from '@muster/base';
import type { ServerResponse } from 'node:http';
import type { Http2ServerResponse } from 'node:http2';
import type { Chunks } from './body.ts';
import { Body } from './body.ts';
import type { Bytes } from './bytes.ts';
import { BytesBody } from './bytes.ts';
import type { Format, NdjsonOptions, SseOptions } from './format.ts';
import { ndjson, sse } from './format.ts';
import type { Rows } from './rows.ts';
import { checkRows } from './rows.ts';

type NodeResponse = ServerResponse | Http2ServerResponse;

/** The part of Fastify's reply that is used here. */
export interface HttpReply {
  readonly raw: NodeResponse;
  readonly statusCode: number;
  hijack(): unknown;
  getHeaders(): Readonly<Record<string, number | string | string[] | undefined>>;
}

/** A response of node:http, node:http2 or Express, or Fastify's reply. */
export type HttpResponse = NodeResponse | HttpReply;

/**
 * Sends rows as one JSON value a line, as fast as the client reads. If the client disconnects, the jobs stop. If the request fails before the first
 * row, nothing is sent and the error is thrown, so that you can answer it. After the first row, the body is cut off and the error is thrown.
 * @example
 * app.get('/search', (req, res) => sendNdjson(res, cluster.jobs.search.scatter({ text: req.query.q })));
 * @throws ClusterError `bad_options` if this is not a response, or these are not rows.
 */
export function sendNdjson<Row>(to: HttpResponse, rows: Rows<Row>, options: NdjsonOptions<Row> = {}): Promise<void> {
  refuseUnknown(options, ['stringify'], 'sendNdjson');
  return send(to, rows, ndjson(options));
}

/**
 * Sends rows as server-sent events, for the `EventSource` of browsers. After the last row comes an event `end`, except after a subscription that a shutdown has ended. If the request fails after the first
 * row, an event `failed` is sent and the error is thrown.
 * @example
 * app.get('/events', (req, res) => sendSse(res, cluster.jobs.search.scatter({ text: req.query.q }), { event: 'hit' }));
 */
export function sendSse<Row>(to: HttpResponse, rows: Rows<Row>, options: SseOptions<Row> = {}): Promise<void> {
  refuseUnknown(options, ['stringify', 'event', 'id', 'heartbeat'], 'sendSse');
  return send(to, rows, sse(options));
}

/**
 * Sends the stream, blob or file that a job has returned, as fast as the client reads. If the client disconnects, the job stops. If it fails before the
 * first byte, nothing is sent and the error is thrown. Afterwards, the body is cut off and the error is thrown.
 * A blob sets `content-type` and `content-length`, and a file also its name, unless you have set those headers.
 * @example
 * app.post('/convert', async (req, res) => sendBytes(res, await cluster.jobs.convert(req)));
 * @throws ClusterError `bad_options` if this is not a response, or these are not bytes.
 */
export async function sendBytes(to: HttpResponse, bytes: Bytes | PromiseLike<Bytes>): Promise<void> {
  const body = new BytesBody(await bytes);
  if (isResponse(to)) return sendChunks(new Sending(to, body.headers), body);
  body.end();
  throw badOptions(
    "Bytes are sent to a response of node:http, node:http2 or Express, or to Fastify's reply; for Hono and the fetch standard there is bytesResponse.",
  );
}

async function send<Row>(to: HttpResponse, rows: Rows<Row>, format: Format<Row>): Promise<void> {
  checkRows(rows);
  if (!isResponse(to)) {
    await rows.return?.(); // Nobody else would end their jobs.
    throw badOptions(
      "Rows are sent to a response of node:http, node:http2 or Express, or to Fastify's reply; for Hono and the fetch standard there are ndjsonResponse and sseResponse.",
    );
  }
  return sendChunks(new Sending(to, format.headers), new Body(rows, format, systemClock));
}

async function sendChunks(response: Sending, body: Chunks): Promise<void> {
  response.whenGone(() => body.end());
  try {
    for (let chunk = await body.next(); chunk !== undefined && !response.isGone; chunk = await body.next()) {
      await response.write(chunk);
    }
    response.end();
  } catch (error) {
    if (response.isGone) return;
    response.fail(body.failure(error));
    throw error;
  } finally {
    body.end();
    response.release();
  }
}

function isResponse(to: unknown): boolean {
  if (typeof to !== 'object' || to === null) return false;
  if ('hijack' in to) return 'raw' in to && isResponse(to.raw);
  return 'headersSent' in to && 'write' in to && 'on' in to;
}

/** Writes to a Node response or a Fastify reply with backpressure, and notices when the client disconnects. */
class Sending {
  readonly #to: HttpResponse;
  readonly #raw: NodeResponse;
  readonly #headers: Readonly<Record<string, string>>;
  #isClosed: boolean;
  #gone: () => void = () => undefined;
  #wake: (() => void) | undefined;

  constructor(to: HttpResponse, headers: Readonly<Record<string, string>>) {
    this.#to = to;
    this.#headers = headers;
    this.#raw = 'hijack' in to ? to.raw : to;
    this.#isClosed = this.#raw.closed;
    this.#raw.on('drain', this.#wakeWriter);
    this.#raw.on('close', this.#closed);
  }

  get isGone(): boolean {
    return this.#isClosed || this.#raw.destroyed || this.#raw.socket?.destroyed === true;
  }

  whenGone(gone: () => void): void {
    this.#gone = gone;
    if (this.isGone) gone();
  }

  /** Resolves when more can be written, or the client has gone. */
  async write(chunk: Uint8Array | string): Promise<void> {
    this.#begin();
    if (chunk.length === 0 || writeTo(this.#raw, chunk) || this.isGone) return;
    await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  end(): void {
    if (this.isGone) return;
    this.#begin();
    this.#raw.end();
  }

  /** Ends the response after an error. If nothing was sent yet, the caller answers instead. */
  fail(text: string | undefined): void {
    if (!this.#raw.headersSent) return;
    if (text !== undefined) this.#raw.end(text);
    // Destroy after the written rows are flushed, so the client gets them and sees that the body is cut off.
    else writeTo(this.#raw, '', () => this.#raw.destroy());
  }

  release(): void {
    // The client is gone, so Fastify need not send a reply.
    if (this.isGone && 'hijack' in this.#to) this.#to.hijack();
    this.#raw.off('drain', this.#wakeWriter);
    this.#raw.off('close', this.#closed);
  }

  /** Sets the headers. It runs with the first chunk, so that the caller can send an error response until then. */
  #begin(): void {
    const raw = this.#raw;
    if (raw.headersSent) return;
    if ('hijack' in this.#to) {
      raw.statusCode = this.#to.statusCode;
      for (const [name, value] of Object.entries(this.#to.getHeaders()))
        if (value !== undefined) raw.setHeader(name, value);
      this.#to.hijack();
    }
    for (const [name, value] of Object.entries(this.#headers)) if (!raw.hasHeader(name)) raw.setHeader(name, value);
  }

  readonly #closed = (): void => {
    this.#isClosed = true;
    this.#gone();
    this.#wakeWriter();
  };

  readonly #wakeWriter = (): void => {
    this.#wake?.();
    this.#wake = undefined;
  };
}

/** Both response types have `write`, but no single call fits the overloads of both. */
function writeTo(response: NodeResponse, chunk: Uint8Array | string, written?: () => void): boolean {
  return (response as ServerResponse).write(chunk, written);
}
