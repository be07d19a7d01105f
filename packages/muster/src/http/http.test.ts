import { reportInterruption } from '@muster/base';
import { once } from 'node:events';
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { createServer } from 'node:http';
import * as http2 from 'node:http2';
import type { AddressInfo, Server, Socket } from 'node:net';
import { connect } from 'node:net';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { HttpResponse, Rows } from './index.ts';
import { fromRequest, ndjsonResponse, sendNdjson, sendSse, sseResponse } from './index.ts';

const servers: Server[] = [];
afterEach(() => servers.splice(0).forEach((server) => server.close()));

/** A server of one handler; its port. */
async function serve(handler: RequestListener): Promise<number> {
  const server = createServer(handler);
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** A client that has asked and can be cut off. */
function ask(port: number, requests = 1): Socket {
  const socket = connect(port, '127.0.0.1');
  socket.write('GET / HTTP/1.1\r\nHost: here\r\n\r\n'.repeat(requests));
  return socket;
}

/** Rows that are told apart by a number, with a word of who has ended them. */
class Counted implements Rows<{ n: number }> {
  made = 0;
  isEnded = false;
  #end: () => void = () => undefined;
  readonly #most: number;
  readonly #failsAt: number;
  readonly #text: string;

  constructor({ most = Infinity, failsAt = Infinity, size = 0 } = {}) {
    this.#most = most;
    this.#failsAt = failsAt;
    this.#text = 'x'.repeat(size);
  }

  async *batches(): AsyncGenerator<readonly { n: number }[]> {
    while (this.made < this.#most && !this.isEnded) {
      if (this.made === this.#failsAt) throw new Error('broken on purpose');
      yield [{ n: this.made++, ...(this.#text && { text: this.#text }) }];
    }
    if (this.#most === 0) await new Promise<void>((resolve) => (this.#end = resolve));
  }

  return(): Promise<unknown> {
    this.isEnded = true;
    this.#end();
    return Promise.resolve();
  }

  [Symbol.asyncIterator](): AsyncIterator<{ n: number }> {
    throw new Error('rows go by the batch where they can');
  }
}

describe('fromRequest', () => {
  it('is aborted when the client goes away, with a reason that says so', async () => {
    const signals: AbortSignal[] = [];
    const client = ask(await serve((req) => void signals.push(fromRequest(req), fromRequest({ raw: req }))));
    await expect.poll(() => signals).toHaveLength(2);
    expect(signals[0]).toBe(signals[1]);
    expect(signals[0]?.aborted).toBe(false);
    client.destroy();
    await expect.poll(() => signals[0]?.aborted).toBe(true);
    expect(signals[0]?.reason).toMatchObject({ code: 'cancelled', message: 'The HTTP client has gone.' });
  });

  it('is aborted for an event of SvelteKit, although that never aborts a request whose body was read', async () => {
    const request = new Request('http://localhost/');
    const signals: AbortSignal[] = [];
    const client = ask(await serve((req) => void signals.push(fromRequest({ request, platform: { req } }))));
    await expect.poll(() => signals).toHaveLength(1);
    client.destroy();
    await expect.poll(() => signals[0]?.aborted).toBe(true);
    // Its development server has no platform.
    expect(fromRequest({ request, platform: undefined })).toBe(request.signal);
  });

  it('leaves requests alone that were answered, on a connection that more come over', async () => {
    const requests: { signal: AbortSignal; res: ServerResponse }[] = [];
    const client = ask(await serve((req, res) => void requests.push({ signal: fromRequest(req), res })), 3);
    await expect.poll(() => requests).toHaveLength(3);
    const finished = Promise.all(requests.slice(0, 2).map(({ res }) => once(res, 'finish')));
    for (const { res } of requests.slice(0, 2)) res.end('done');
    await finished;
    client.destroy();
    await expect.poll(() => requests[2]?.signal.aborted).toBe(true);
    expect(requests.map(({ signal }) => signal.aborted)).toEqual([false, false, true]);
  });

  it('is aborted at once for a client that has gone before', async () => {
    const gone: IncomingMessage[] = [];
    const client = ask(await serve((req) => void gone.push(req)));
    await expect.poll(() => gone).toHaveLength(1);
    client.destroy();
    await expect.poll(() => gone[0]?.socket.destroyed).toBe(true);
    expect(gone.map((req) => fromRequest(req).aborted)).toEqual([true]);
  });

  it('is aborted when a stream of HTTP/2 is reset, and its neighbour is not', async () => {
    const signals: AbortSignal[] = [];
    const server = http2.createServer((req) => void signals.push(fromRequest(req)));
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const client = http2.connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const [first] = [client.request(), client.request()].map((stream) => stream.on('error', () => undefined));
    await expect.poll(() => signals).toHaveLength(2);
    first?.close(http2.constants.NGHTTP2_CANCEL);
    await expect.poll(() => signals[0]?.aborted).toBe(true);
    expect(signals[1]?.aborted).toBe(false);
    client.destroy();
    await expect.poll(() => signals[1]?.aborted).toBe(true);
  });

  it("takes a request of the fetch standard, and Hono's context", () => {
    const { signal } = new AbortController();
    const request = { signal, url: '/' };
    expect([request, { raw: request }, { req: { raw: request } }].map(fromRequest)).toEqual([signal, signal, signal]);
  });

  it('refuses what is no request', () => {
    expect(() => fromRequest({} as IncomingMessage)).toThrow(/takes a request: node:http's/);
    expect(() => fromRequest(undefined as unknown as IncomingMessage)).toThrow(/takes a request/);
  });
});

/** How a call of one of the helpers has ended. */
async function answered(
  rows: Rows<{ n: number }>,
  how: (to: HttpResponse, rows: Rows<{ n: number }>) => Promise<void>,
): Promise<{ status: number; type: string | null; body: string; error: unknown }> {
  let error: unknown;
  const port = await serve((_req, res) => {
    how(res, rows).catch((caught: unknown) => {
      error = caught;
      if (!res.headersSent) res.writeHead(500).end('said by the service');
    });
  });
  const answer = await fetch(`http://127.0.0.1:${port}/`);
  let body = '';
  try {
    for await (const text of answer.body?.pipeThrough(new TextDecoderStream()) ?? []) body += text;
  } catch {
    body += 'and is cut off';
  }
  return { status: answer.status, type: answer.headers.get('content-type'), body, error };
}

describe('Rows as NDJSON', () => {
  it('are lines of JSON, many to a chunk, and none for none', async () => {
    expect(await answered(new Counted({ most: 2 }), sendNdjson)).toMatchObject({
      status: 200,
      type: 'application/x-ndjson; charset=utf-8',
      body: '{"n":0}\n{"n":1}\n',
    });
    const none = (async function* () {})() as AsyncIterable<{ n: number }>;
    expect(await answered(none, sendNdjson)).toMatchObject({ status: 200, body: '' });
  });

  it('are refused to what is no response, and their jobs are ended', async () => {
    const rows = new Counted();
    for (const to of [undefined, {}, { hijack: () => undefined }, new Response()])
      await expect(sendNdjson(to as never, rows)).rejects.toMatchObject({ code: 'bad_options' });
    expect([rows.isEnded, rows.made]).toEqual([true, 0]);
    const port = await serve((_req, res) => {
      sendSse(res, Promise.resolve(42) as never).catch(({ message }: Error) => res.end(message));
    });
    expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toContain('Rows are what stream()');
    await expect(ndjsonResponse([1] as never)).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('leave an error before the first row to the service, with nothing sent', async () => {
    const ended = await answered(new Counted({ failsAt: 0 }), sendNdjson);
    expect(ended).toMatchObject({ status: 500, body: 'said by the service', error: { message: 'broken on purpose' } });
  });

  it('are cut off by an error behind the first, so that nobody takes them for all', async () => {
    const ended = await answered(new Counted({ failsAt: 1 }), sendNdjson);
    expect(ended).toMatchObject({
      status: 200,
      body: '{"n":0}\nand is cut off',
      error: { message: 'broken on purpose' },
    });
  });

  it('end when the client goes away, be they many or be there none for long', async () => {
    for (const rows of [new Counted({ size: 1_000 }), new Counted({ most: 0 })]) {
      let state = 'new';
      const client = ask(
        await serve((_req, res) => {
          state = 'asked';
          void sendNdjson(res, rows).then(() => (state = 'over'));
        }),
      );
      await expect.poll(() => state).toBe('asked');
      client.destroy();
      await expect.poll(() => [state, rows.isEnded]).toEqual(['over', true]);
    }
  });

  it('wait for a client that reads slowly, and go on where it was', async () => {
    const size = 10_000;
    const rows = new Counted({ most: 3_000, size });
    const client = ask(await serve((_req, res) => void sendNdjson(res, rows)));
    client.pause();
    let before = -1;
    // No more come when what the kernel holds is full.
    await vi.waitFor(
      () => {
        const now = rows.made;
        const isStill = now > 0 && now === before;
        before = now;
        expect(isStill).toBe(true);
      },
      { interval: 100, timeout: 10_000 },
    );
    expect(rows.made).toBeLessThan(2_500);
    let bytes = 0;
    client.on('data', (chunk) => (bytes += chunk.length)).resume();
    await expect.poll(() => [rows.made, bytes > 3_000 * size]).toEqual([3_000, true]);
    client.destroy();
  });

  it('come as a Response, which makes no chunk ahead of its reader', async () => {
    const rows = new Counted({ size: 10 });
    const response = await ndjsonResponse(rows, { status: 203, headers: { 'x-own': 'yes' } });
    expect([response.status, response.headers.get('x-own')]).toEqual([203, 'yes']);
    expect(rows.made).toBe(1);
    const reader = (response.body as ReadableStream<Uint8Array>).getReader();
    expect(Buffer.from((await reader.read()).value ?? '').toString()).toBe('{"n":0,"text":"xxxxxxxxxx"}\n');
    expect(rows.made).toBe(1);
    await reader.cancel();
    expect(rows.isEnded).toBe(true);
  });

  it('leave an error before the first row to whoever wants the Response, and break it off later', async () => {
    await expect(ndjsonResponse(new Counted({ failsAt: 0 }))).rejects.toThrow('broken on purpose');
    const response = await ndjsonResponse(new Counted({ failsAt: 1 }));
    await expect(response.text()).rejects.toThrow('broken on purpose');
  });
});

describe('Rows as server-sent events', () => {
  const options = { event: 'city', id: ({ n }: { n: number }) => n };

  it('have a name and an id, and an end that says how many they were', async () => {
    const ended = await answered(new Counted({ most: 2 }), (to, rows) => sendSse(to, rows, options));
    expect(ended.type).toBe('text/event-stream; charset=utf-8');
    expect(ended.body).toBe(
      'event: city\nid: 0\ndata: {"n":0}\n\nevent: city\nid: 1\ndata: {"n":1}\n\nevent: end\ndata: {"rows":2}\n\n',
    );
  });

  it('say that they have failed, and by what code, and no more', async () => {
    const said = 'data: {"n":0}\n\nevent: failed\ndata: {"code":"failed","retryable":false}\n\n';
    const ended = await answered(new Counted({ failsAt: 1 }), sendSse);
    expect(ended).toMatchObject({ body: said, error: { message: 'broken on purpose' } });
    expect(await (await sseResponse(new Counted({ failsAt: 1 }))).text()).toBe(said);
  });

  it('say a word when there is no row for long, so that proxies leave the connection open', async () => {
    const rows = new Counted({ most: 0 });
    const client = ask(await serve((_req, res) => void sendSse(res, rows, { heartbeat: 5 })));
    let text = '';
    client.on('data', (chunk) => (text += String(chunk)));
    await expect.poll(() => text.split('\n:\n\n').length).toBeGreaterThan(2);
    client.destroy();
    await expect.poll(() => rows.isEnded).toBe(true);
  });

  it('have bigints as numbers, or as strings where a number would be rounded', async () => {
    async function* counts() {
      yield { count: 3n, ids: [2n ** 53n + 1n] };
    }
    expect(await (await sseResponse(counts())).text()).toContain('{"count":3,"ids":["9007199254740993"]}');
  });

  it('take no id that would begin a field of its own, and give text of many lines as that', async () => {
    const forged = answered(new Counted({ most: 1 }), (to, rows) => sendSse(to, rows, { id: () => '1\ndata: no' }));
    expect(await forged).toMatchObject({ status: 500, error: { code: 'bad_options' } });
    const lines = answered(new Counted({ most: 1 }), (to, rows) => sendSse(to, rows, { stringify: () => 'a\nb' }));
    expect((await lines).body).toContain('data: a\ndata: b\n\n');
  });
});

it('Server-sent events have no `end` if a shutdown interrupts their source, also behind a generator', async () => {
  async function* source(): AsyncGenerator<number> {
    yield 1;
    reportInterruption();
  }
  async function* doubled(): AsyncIterable<number> {
    for await (const row of source()) yield 2 * row;
  }
  expect(await (await sseResponse(doubled())).text()).toBe('data: 2\n\n:\n\n');
});
