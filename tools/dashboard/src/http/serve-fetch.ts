// Adapts the dashboard to servers of the fetch standard: converts their `Request`, and builds their `Response`.

import type { PageRequest, Reply } from './exchange.ts';

/** Converts a `Request` of the fetch standard, as Hono and Deno have it, to the dashboard's own form. */
export function requestOfFetch(request: Request): PageRequest {
  const { pathname, search } = new URL(request.url);
  return {
    method: request.method,
    url: pathname + search,
    header: (name) => request.headers.get(name) ?? (name === 'host' ? new URL(request.url).host : undefined),
    body: () => request.text(),
    signal: request.signal,
  };
}

export function responseOf({ status, headers, body }: Reply): Response {
  const isEmpty = status === 304;
  if (typeof body === 'string') return new Response(isEmpty ? null : body, { status, headers });
  if (body instanceof Uint8Array) return new Response(new Uint8Array(body), { status, headers });
  return new Response(streamOf(body), { status, headers });
}

function streamOf(body: AsyncIterable<string>): ReadableStream<Uint8Array> {
  const chunks = body[Symbol.asyncIterator]();
  const encoder = new TextEncoder();
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (done === true) controller.close();
        else controller.enqueue(encoder.encode(value));
      },
      cancel: async () => void (await chunks.return?.()),
    },
    { highWaterMark: 0 },
  );
}
