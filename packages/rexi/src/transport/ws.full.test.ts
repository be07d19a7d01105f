import { describe, expect, it } from 'vitest';
import { ownBuild } from '../capabilities.ts';
import { peerOf } from '../peer.ts';
import { newIdentity } from '../handshake/identity.ts';
import { holdPort } from '@muster/rigs/held-port';
import { bytes, dial, failure, listen, onlyOne, pair, Recorder } from '../testing/link-bench.ts';
import { linkSuite } from '../testing/link-suite.ts';
import { stranger, wsBench } from '../../test/ws-bench.ts';
import { WsLink } from './ws-link.ts';

linkSuite('ws', () => wsBench(), { describe, it, expect });

describe('A listener on loopback', () => {
  const names = ['127.0.0.1', 'localhost', '[::1]'];
  it.each(names.flatMap((bound) => names.map((dialled) => [bound, dialled])))(
    'that is bound to %s is reached as %s',
    async (bound = '', dialled = '') => {
      const bench = wsBench();
      using held = await holdPort();
      const { port } = held;
      const { listener } = await listen(bench, {}, `ws://${bound}:${port}`);
      const { link } = await dial(bench, `ws://${dialled}:${port}`);
      link.abort('seen');
      await listener.close();
      const error = await failure(bench, dial(bench, `ws://${dialled}:${port}`));
      expect(error).toMatchObject({ code: 'unreachable', detail: 'ECONNREFUSED' });
    },
  );
});

describe('a link over ws', () => {
  it('combines everything that one run of code sends into one write, right after it', async () => {
    const bench = wsBench();
    const { listener, accepted } = await listen(bench);
    const { ws, socket } = await stranger(bench, listener.address);
    const peer = peerOf(newIdentity('worker', 'w', bench.entropy), ownBuild);
    const link = new WsLink({ ws, socket, peer, clock: bench.clock, closing: 1_000, dialled: true });
    link.handle(new Recorder(link));
    for (const text of ['a', 'b', 'c']) link.send([bytes(text)]);
    expect(socket.writableCorked).toBe(1);
    await Promise.resolve();
    expect(socket.writableCorked).toBe(0);
    await bench.until(() => onlyOne(accepted).heard.frames.length === 3);
  });

  it.each(['ETIMEDOUT', 'EHOSTUNREACH'])(
    'reports an end by %s as silent, because nobody closed the link',
    async (code) => {
      const bench = wsBench();
      const { listener } = await listen(bench);
      const { ws, socket } = await stranger(bench, listener.address);
      const link = new WsLink({
        ws,
        socket,
        peer: peerOf(newIdentity('worker', 'w', bench.entropy), ownBuild),
        clock: bench.clock,
        closing: 1_000,
        dialled: true,
      });
      const heard = new Recorder(link);
      link.handle(heard);
      socket.destroy(Object.assign(new Error('read'), { code }));
      await bench.until(() => heard.ends.length > 0);
      expect(heard.ends).toEqual([{ by: 'silent', code: 1006, reason: code }]);
    },
  );

  const frame = Buffer.of(0x82, 0x81, 0, 0, 0, 0, 0x78);
  it.each([
    ['destroy', 'peer', ''],
    ['resetAndDestroy', 'reset', ''],
    ['destroy', 'peer', frame],
    ['resetAndDestroy', 'reset', frame],
  ] as const)(
    "tells a close by the peer's kernel from a reset, which may come from a router (%s: %s), also right behind data: %j",
    async (how, by, data) => {
      const bench = wsBench();
      const { listener, accepted } = await listen(bench);
      const { socket } = await stranger(bench, listener.address);
      await bench.until(() => accepted.length > 0);
      if (data !== '') socket.write(data);
      socket[how]();
      await bench.until(() => onlyOne(accepted).heard.ends.length > 0);
      expect(onlyOne(accepted).heard.ends).toEqual([{ by, code: 1006, reason: '' }]);
    },
  );

  it('shortens a reason between characters', async () => {
    const bench = wsBench();
    const { near, far } = await pair(bench);
    near.link.close(4000, `${'x'.repeat(122)}ä and more`);
    await bench.until(() => far.heard.ends.length > 0);
    expect(far.heard.ends).toEqual([{ by: 'peer', code: 4000, reason: 'x'.repeat(122) }]);
  });

  it('resets a peer that does not answer a close in time', async () => {
    const bench = wsBench({ closing: 700 });
    const { listener, accepted } = await listen(bench);
    const { socket } = await stranger(bench, listener.address);
    await bench.until(() => accepted.length > 0);
    socket.pause();
    onlyOne(accepted).link.close(4000, 'bye');
    await bench.quiet();
    bench.advance(699);
    await bench.quiet();
    expect(onlyOne(accepted).heard.ends).toEqual([]);
    bench.advance(1);
    await bench.until(() => onlyOne(accepted).heard.ends.length > 0);
    expect(onlyOne(accepted).heard.ends).toEqual([{ by: 'self', code: 4000, reason: 'bye' }]);
    socket.destroy();
  });

  it('leaves a silent peer half a second after its close, which the peer still reads', async () => {
    const bench = wsBench({ closing: 5_000 });
    const { near, far } = await pair(bench);
    far.link.pause();
    near.link.close(4000, 'bye');
    await bench.quiet();
    bench.advance(499);
    await bench.quiet();
    expect(near.heard.ends).toEqual([]);
    bench.advance(1);
    await bench.until(() => near.heard.ends.length > 0);
    far.link.resume();
    await bench.until(() => far.heard.ends.length > 0);
    expect(far.heard.ends).toEqual([{ by: 'peer', code: 4000, reason: 'bye' }]);
  });
});
