import { createHash } from 'node:crypto';
import { getEventListeners } from 'node:events';
import { createServer, type Server } from 'node:http';
import { connect, createServer as createTcpServer, type AddressInfo, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { bytes, deaf, dialling, failure, listen, onlyOne } from '../testing/link-bench.ts';
import { upgrade, wsBench } from '../../test/ws-bench.ts';

describe('A dial over sockets', () => {
  const servers: { close(): unknown }[] = [];
  afterEach(() => servers.splice(0).forEach((server) => server.close()));

  async function at(server: Server | ReturnType<typeof createTcpServer>): Promise<string> {
    servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  it('rejects a listener without a proof before it reads a frame, and closes the connection', async () => {
    const bench = wsBench();
    const { listener } = await listen(bench);
    let hungUp = false;
    const impostor = createServer().on('upgrade', async (request, socket) => {
      socket.on('error', () => undefined).once('end', () => (hungUp = true));
      expect(request.headers['sec-websocket-extensions']).toBeUndefined();
      if (request.headers.authorization === undefined) {
        const { answer } = await upgrade(listener.address);
        return socket.end(
          `HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: ${answer.challenge}\r\nContent-Length: 0\r\n\r\n`,
        );
      }
      hungUp = false;
      socket.resume();
      // A valid WebSocket answer with a proof of the right form, immediately followed by a frame.
      const key = `${request.headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
      const accept = createHash('sha1').update(key).digest('base64');
      const own = request.headers.authorization;
      return socket.write(
        `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Protocol: rexi.1\r\n` +
          `Sec-WebSocket-Accept: ${accept}\r\nRexi-Proof: ${own}\r\n\r\n\x82\x01x`,
        'latin1',
      );
    });
    const error = await failure(bench, bench.transport.dial(await at(impostor), dialling(bench)));
    expect(error).toMatchObject({ code: 'unauthorized', detail: 'server proof' });
    await bench.until(() => hungUp);
  });

  it('reports that the server is no Muster node', async () => {
    const bench = wsBench();
    const other = createServer((_request, response) => response.writeHead(404).end('not here'));
    const error = await failure(bench, bench.transport.dial(await at(other), dialling(bench)));
    expect(error).toMatchObject({ code: 'unreachable', detail: 'no node' });
  });

  it('names both versions if the node uses another one', async () => {
    const bench = wsBench();
    const sentence = 'This node speaks rexi.2; the client offered rexi.1.';
    const newer = createServer().on('upgrade', (_request, socket) =>
      socket.end(`HTTP/1.1 426 Upgrade Required\r\nRexi-Refused: version\r\nRexi-Reason: ${sentence}\r\n\r\n`),
    );
    const error = (await failure(bench, bench.transport.dial(await at(newer), dialling(bench)))) as Error;
    expect(error).toMatchObject({ code: 'version_mismatch' });
    expect(error.message).toContain(sentence);
  });

  it.each(['timeout', 'signal'] as const)('ends by its %s without leaving a socket or listener', async (by) => {
    const bench = wsBench();
    const sockets: Socket[] = [];
    const silent = createTcpServer((socket) => void sockets.push(socket.on('error', () => undefined).resume()));
    const controller = new AbortController();
    const options = dialling(bench, { timeout: 300, signal: controller.signal });
    const dialled = failure(bench, bench.transport.dial(await at(silent), options));
    await bench.until(() => sockets.length > 0);
    if (by === 'timeout') bench.advance(300);
    else controller.abort();
    expect(await dialled).toMatchObject({ code: by === 'timeout' ? 'unreachable' : 'cancelled' });
    await bench.until(() => sockets.every(({ destroyed }) => destroyed));
    expect(getEventListeners(controller.signal, 'abort')).toEqual([]);
  });

  /** Counts the connections that a dial needs. `closes`: the listener closes the first one, as in the first release. */
  async function connectionsOf(closes: boolean): Promise<number> {
    const bench = wsBench();
    let port = 0;
    let count = 0;
    const relay = createTcpServer((near) => {
      count += 1;
      const far = connect(port, '127.0.0.1').on('error', () => undefined);
      near.on('error', () => undefined).on('close', () => far.destroy());
      near.on('data', (data) => far.write(data));
      far.on('data', (data) => {
        const text = data.toString('latin1');
        if (!closes || !text.startsWith('HTTP/1.1 401')) return near.write(data);
        return near.end(text.replace('Connection: keep-alive', 'Connection: close'), 'latin1');
      });
    });
    const address = await at(relay);
    const { listener } = await listen(bench, { advertise: [address.slice('ws://'.length)] });
    port = Number(new URL(listener.address).port);
    const steps: number[] = [];
    const link = await bench.transport.dial(address, dialling(bench, { progress: () => steps.push(count) }));
    link.abort('seen');
    expect(steps).toEqual(closes ? [1, 1, 2] : [1, 1]);
    return count;
  }

  it('needs one connection, or two if the listener closes the first', async () => {
    expect([await connectionsOf(false), await connectionsOf(true)]).toEqual([1, 2]);
  });

  it.each([0, 1, 3, 7, 9])(
    'lends its frames also if %i bytes of the first ones arrive with the handshake',
    async (early) => {
      const bench = wsBench();
      let port = 0;
      let sendRest = (): unknown => undefined;
      const relay = createTcpServer((near) => {
        const far = connect(port, '127.0.0.1').on('error', () => undefined);
        near.on('error', () => undefined).on('close', () => far.destroy());
        near.pipe(far);
        let held = '';
        far.on('data', (data) => {
          const text = data.toString('latin1');
          if (held === '' && !text.startsWith('HTTP/1.1 101')) return void near.write(data);
          held += text;
          if (!held.endsWith('second')) return;
          const cut = held.indexOf('\r\n\r\n') + 4 + early;
          const rest = held.slice(cut);
          near.write(held.slice(0, cut), 'latin1');
          sendRest = () => near.write(rest, 'latin1');
          held = '';
        });
      });
      const address = await at(relay);
      const { listener, accepted } = await listen(bench, { advertise: [address.slice('ws://'.length)] });
      port = Number(new URL(listener.address).port);
      const dialled = bench.transport.dial(address, dialling(bench));
      await bench.until(() => accepted.length > 0);
      for (const text of ['first', 'second']) onlyOne(accepted).link.send([bytes(text)]);
      const link = await dialled;
      const heard: [string, boolean][] = [];
      link.handle({
        ...deaf,
        borrows: true,
        frame: (frame, isBorrowed = false) => heard.push([Buffer.from(frame).toString(), isBorrowed]),
      });
      sendRest();
      await bench.until(() => heard.length === 2);
      onlyOne(accepted).link.send([bytes('third')]);
      await bench.until(() => heard.length === 3);
      expect(heard.map(([text]) => text)).toEqual(['first', 'second', 'third']);
      expect(heard[2]).toEqual(['third', true]);
      link.abort('seen');
    },
  );

  it('rejects an invalid address', async () => {
    const bench = wsBench();
    for (const address of ['127.0.0.1:1', 'wss://a:1', 'ws://a:1/path', 'ws://u@a:1', 'ws://']) {
      expect(await failure(bench, bench.transport.dial(address, dialling(bench)))).toMatchObject({
        code: 'bad_options',
      });
    }
  });
});
