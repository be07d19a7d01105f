// Streams rows as the body of a fetch `Response`, as NDJSON or server-sent events, and bytes as they are.
import { systemClock, refuseUnknown } from '@muster/base';
import type { Chunks } from './body.ts';
import { Body } from './body.ts';
import type { Bytes } from './bytes.ts';
import { BytesBody } from './bytes.ts';
import type { Format, NdjsonOptions, SseOptions } from './format.ts';
import { ndjson, sse } from './format.ts';
import type { Rows } from './rows.ts';
import { checkRows } from './rows.ts';

/**
 * `sendNdjson` for frameworks that return a `Response`, such as Hono. Resolves when there is a row.
 * @example
 * app.get('/search', (c) => ndjsonResponse(cluster.jobs.search.scatter({ text: c.req.query('q') })));
 */
export function ndjsonResponse<Row>(
  rows: Rows<Row>,
  options: NdjsonOptions<Row> & ResponseInit = {},
): Promise<Response> {
  refuseUnknown(options, ['stringify', 'headers', 'status', 'statusText'], 'ndjsonResponse');
  return respond(rows, ndjson(options), options);
}

/** `sendSse` for frameworks that return a `Response`, such as Hono. */
export function sseResponse<Row>(rows: Rows<Row>, options: SseOptions<Row> & ResponseInit = {}): Promise<Response> {
  refuseUnknown(options, ['stringify', 'event', 'id', 'heartbeat', 'headers', 'status', 'statusText'], 'sseResponse');
  return respond(rows, sse(options), options);
}

/**
 * `sendBytes` for frameworks that return a `Response`, such as Hono. Resolves when there is a byte.
 * @example
 * app.post('/convert', (c) => bytesResponse(cluster.jobs.convert(c.req.raw.body)));
 */
export async function bytesResponse(bytes: Bytes | PromiseLike<Bytes>, init: ResponseInit = {}): Promise<Response> {
  const body = new BytesBody(await bytes);
  return responseOf(body, body.headers, init);
}

async function respond<Row>(rows: Rows<Row>, format: Format<Row>, init: ResponseInit): Promise<Response> {
  checkRows(rows);
  return responseOf(new Body(rows, format, systemClock), format.headers, init);
}

async function responseOf(
  body: Chunks,
  defaults: Readonly<Record<string, string>>,
  init: ResponseInit,
): Promise<Response> {
  const { status, statusText, headers } = init;
  const all = new Headers(headers);
  for (const [name, value] of Object.entries(defaults)) if (!all.has(name)) all.set(name, value);
  const stream = streamOf(body, await body.next());
  return new Response(stream, { headers: all, ...(status && { status }), ...(statusText && { statusText }) });
}

/** Wraps the body in a stream without a buffer: a chunk is made only after the previous one was read. */
function streamOf(body: Chunks, first: Uint8Array | string | undefined): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder();
  let chunk = first;
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    try {
      // Skip empty chunks: after one, `pull` would not be called again.
      while (chunk === '') chunk = await body.next();
      if (chunk === undefined) return controller.close();
      controller.enqueue(typeof chunk === 'string' ? encoder.encode(chunk) : chunk);
      chunk = '';
    } catch (error) {
      body.end();
      const said = body.failure(error);
      if (said === undefined) return controller.error(error);
      controller.enqueue(encoder.encode(said));
      controller.close();
    }
  };
  return new ReadableStream({ pull, cancel: () => body.end() }, { highWaterMark: 0 });
}
