import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, Server } from 'node:net';
import { describe, expect, it, vi } from 'vitest';
import { dialling, failure, listen } from '../testing/link-bench.ts';
import { endsSuite } from '../testing/link-ends.ts';
import { framesSuite, pressureSuite } from '../testing/link-frames.ts';
import { wsBench, type WsBench } from '../../test/ws-bench.ts';

let count = 0;
const unixBench = (): WsBench => ({ ...wsBench(), address: `unix:muster-test-${process.pid}-${(count += 1)}` });

describe('ws over a unix socket as a transport', () => {
  const words = { describe, it, expect };
  framesSuite(unixBench, words);
  pressureSuite(unixBench, words);
  endsSuite(unixBench, words);

  it('sends data at the end of the running code, and earlier data with what is sent now', async () => {
    const bench = unixBench();
    const { listener } = await listen(bench);
    const link = await bench.transport.dial(bench.address, dialling(bench));
    link.send([new Uint8Array(10)]);
    expect(link.queued).toBeGreaterThan(0);
    link.sendNow?.([[new Uint8Array(5)]]);
    expect(link.queued).toBe(0);
    link.abort('over');
    await listener.close();
  });

  it('allows one listener per name, and a new one as soon as the first has ended', async () => {
    const bench = unixBench();
    const { listener } = await listen(bench);
    expect(listener.address).toBe(bench.address);
    expect(await failure(bench, listen(bench))).toMatchObject({ code: 'bad_options', detail: 'EADDRINUSE' });
    await listener.close();
    const again = await listen(bench);
    await again.listener.close();
  });

  it('continues to listen after a connection that could not be accepted', async () => {
    const bench = unixBench();
    const listening = vi.spyOn(Server.prototype, 'listen');
    const { listener } = await listen(bench);
    const [own] = listening.mock.contexts as Server[];
    listening.mockRestore();
    own?.emit('error', Object.assign(new Error('accept EMFILE'), { code: 'EMFILE' }));
    const dialled = bench.transport.dial(bench.address, dialling(bench));
    await expect(dialled).resolves.toBeDefined();
    (await dialled).abort('over');
    await listener.close();
  });

  it('has one name on all versions of Node, and is found under that of the first release', async () => {
    const bench = unixBench();
    const { listener } = await listen(bench);
    const name = bench.address.slice('unix:'.length);
    const bound = readFileSync('/proc/net/unix', 'latin1')
      .split('\n')
      .filter((line) => line.includes(name));
    expect(bound.map((line) => line.slice(line.indexOf('@')).length)).toEqual([108]);
    await listener.close();

    const older = createServer((socket) => socket.end('HTTP/1.1 503 Later\r\nContent-Length: 0\r\n\r\n'));
    await once(older.listen({ path: `\0${name}` }), 'listening');
    const error = await failure(bench, bench.transport.dial(bench.address, dialling(bench)));
    expect(error).toMatchObject({ code: 'unreachable', detail: 'no node' });
    older.close();
  });

  it('reports at once that nothing listens at a name', async () => {
    const bench = unixBench();
    const error = await failure(bench, bench.transport.dial(bench.address, dialling(bench)));
    expect(error).toMatchObject({ code: 'unreachable', detail: 'ECONNREFUSED' });
  });

  it.each(['unix:', 'unix:/tmp/x', 'unix:A', `unix:${'a'.repeat(97)}`])('rejects the address %s', async (address) => {
    const bench = unixBench();
    expect(await failure(bench, listen(bench, {}, address))).toMatchObject({ code: 'bad_options' });
  });
});
