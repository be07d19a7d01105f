// The part of the link suite that tests how links close, abort and report their end.
import type { Link, LinkEnd } from '../seams.ts';
import {
  bytes,
  dial,
  dialling,
  failure,
  finish,
  listen,
  pair,
  Recorder,
  type MakeBench,
  type TestFunctions,
} from './link-bench.ts';

/** Not every transport can tell a reset from a close. */
function withoutResets({ by, ...end }: LinkEnd): LinkEnd {
  return { ...end, by: by === 'reset' ? 'peer' : by };
}

/** Tests that both sides of a link are informed of every end exactly once. */
export function endsSuite(makeBench: MakeBench, { describe, it, expect }: TestFunctions): void {
  describe('the end', () => {
    it('by close reports code and reason to both sides, after the frames before it', async () => {
      const bench = await makeBench();
      const { near, far } = await pair(bench);
      near.link.send([bytes('last words')]);
      near.link.close(4007, 'stalled');
      await bench.until(() => near.heard.ends.length > 0 && far.heard.ends.length > 0);
      expect(far.heard.texts).toEqual(['last words']);
      expect(far.heard.ends).toEqual([{ by: 'peer', code: 4007, reason: 'stalled' }]);
      expect(near.heard.ends).toEqual([{ by: 'self', code: 4007, reason: 'stalled' }]);
    });

    it('keeps the reason of each side if both close', async () => {
      const bench = await makeBench();
      const { near, far } = await pair(bench);
      near.link.close(4008, 'near');
      far.link.close(4009, 'far');
      await bench.until(() => near.heard.ends.length > 0 && far.heard.ends.length > 0);
      expect(near.heard.ends).toEqual([{ by: 'self', code: 4008, reason: 'near' }]);
      expect(far.heard.ends).toEqual([{ by: 'self', code: 4009, reason: 'far' }]);
    });

    it('by abort appears to the peer as a reset, or as a close without a reason', async () => {
      const bench = await makeBench();
      const { near, far } = await pair(bench);
      near.link.abort('gone');
      await bench.until(() => near.heard.ends.length > 0 && far.heard.ends.length > 0);
      expect(far.heard.ends.map(withoutResets)).toEqual([{ by: 'peer', code: 1006, reason: '' }]);
      expect(near.heard.ends).toEqual([{ by: 'self', code: 1006, reason: 'gone' }]);
    });

    it('by abort does not wait for a peer that does not read', async () => {
      const bench = await makeBench();
      const { near, far } = await pair(bench);
      far.link.pause();
      for (let i = 0; i < 512; i++) near.link.send([new Uint8Array(65_536)]);
      await bench.quiet();
      near.link.abort('stalled');
      await bench.until(() => near.heard.ends.length > 0);
      expect(near.heard.ends).toEqual([{ by: 'self', code: 1006, reason: 'stalled' }]);
    });

    it('reaches a link that is closed while it is paused', async () => {
      const bench = await makeBench();
      const { near, far } = await pair(bench);
      near.link.pause();
      far.link.send([bytes('unread')]);
      await bench.quiet();
      near.link.close(4007, 'stalled');
      await bench.until(() => near.heard.ends.length > 0 && far.heard.ends.length > 0);
      expect(near.heard.texts).toEqual([]);
      expect(far.heard.ends).toEqual([{ by: 'peer', code: 4007, reason: 'stalled' }]);
    });

    it('keeps the first reason if a close is followed by an abort', async () => {
      const bench = await makeBench();
      const { near } = await pair(bench);
      near.link.close(4007, 'stalled');
      near.link.abort('and gone');
      await bench.until(() => near.heard.ends.length > 0);
      expect(near.heard.ends).toEqual([{ by: 'self', code: 4007, reason: 'stalled' }]);
    });

    it('is reported to a handler that is set later', async () => {
      const bench = await makeBench();
      const links: Link[] = [];
      const at = await listen(bench, { accept: (link) => void links.push(link) });
      const near = await dial(bench, at.listener.address);
      near.link.abort('gone');
      await bench.until(() => near.heard.ends.length > 0);
      await bench.quiet();
      const [late] = links as [Link];
      const heard = new Recorder(late);
      late.handle(heard);
      expect(heard.ends).toEqual([]);
      await bench.until(() => heard.ends.length > 0);
      expect(heard.ends.map(withoutResets)).toEqual([{ by: 'peer', code: 1006, reason: '' }]);
    });

    it('is the last event, comes once, and never during the call that causes it', async () => {
      const bench = await makeBench();
      const { near, far } = await pair(bench);
      for (let i = 0; i < 20; i++) {
        near.link.send([bytes('to far')]);
        far.link.send([bytes('to near')]);
      }
      near.link.close(1000, 'done');
      near.link.close(4000, 'again');
      expect(near.heard.ends).toEqual([]);
      await bench.until(() => near.heard.ends.length > 0 && far.heard.ends.length > 0);
      near.link.send([bytes('too late')]);
      near.link.abort('again');
      far.link.abort('again');
      await bench.quiet();
      for (const { heard } of [near, far]) {
        expect(heard.ends.length).toBe(1);
        expect(heard.heard.at(-1)).toBe('ended');
      }
      expect(far.heard.texts).toEqual(Array.from({ length: 20 }, () => 'to far'));
    });

    it('stops the delivery to the side that has closed', async () => {
      const bench = await makeBench();
      const { near, far } = await pair(bench);
      far.link.send([bytes('crossing')]);
      near.link.close(1000, '');
      await bench.until(() => near.heard.ends.length > 0);
      expect(near.heard.texts).toEqual([]);
    });

    it('of the listener does not affect its links', async () => {
      const bench = await makeBench();
      const { near, far, at } = await pair(bench);
      await finish(bench, at.listener.close());
      near.link.send([bytes('still here')]);
      await bench.until(() => far.heard.frames.length > 0);
      expect(far.heard.ends).toEqual([]);
      const error = await failure(bench, bench.transport.dial(at.listener.address, dialling(bench)));
      expect(error).toMatchObject({ code: 'unreachable' });
    });
  });
}
