import { describe, expect, it } from 'vitest';
import { stranger, wsBench } from '../../../test/ws-bench.ts';
import { CloseCode } from '../../close-code.ts';
import type { Link } from '../../seams.ts';
import { dial, listen, Recorder } from '../../testing/link-bench.ts';

/** Records which frames were borrowed: those that `ws` has not read. */
class Borrower extends Recorder {
  readonly borrows = true;
  readonly borrowed: boolean[] = [];

  override frame(bytes: Uint8Array, isBorrowed = false): void {
    this.borrowed.push(isBorrowed);
    super.frame(Buffer.from(bytes));
  }
}

async function listening() {
  const bench = wsBench();
  const ends: { link: Link; heard: Borrower }[] = [];
  const accept = (link: Link): void => {
    const heard = new Borrower(link);
    ends.push({ link, heard });
    link.handle(heard);
  };
  const { listener } = await listen(bench, { accept });
  return { bench, ends, address: listener.address };
}

const texts = [1, 65_536, 300, 65_000, 65_536, 7].map((size, at) => `${at}`.repeat(size));

describe('A listener whose handler borrows frames', () => {
  it('reads them itself, and leaves the close to ws', async () => {
    const { bench, ends, address } = await listening();
    const { link } = await dial(bench, address);
    for (const text of texts) link.send([Buffer.from(text)]);
    link.close(1000, 'done');
    await bench.until(() => ends[0]?.heard.ends.length === 1);
    expect(ends[0]?.heard).toMatchObject({ texts, borrowed: texts.map(() => true), ends: [{ reason: 'done' }] });
  });

  it('leaves everything to ws from the first frame with a real mask, and so checks its rules', async () => {
    const { bench, ends, address } = await listening();
    const { ws, socket } = await stranger(bench, address);
    const unmasked = Buffer.of(0x82, 0x81, 0, 0, 0, 0, 97);
    socket.write(Buffer.concat([unmasked, Buffer.of(0x82, 0x81, 1, 2, 3, 4, 99), unmasked]));
    ws.send('a text frame');
    await bench.until(() => ends[0]?.heard.ends.length === 1);
    const closed = [{ code: CloseCode.badFrame }];
    expect(ends[0]?.heard).toMatchObject({ texts: ['a', 'b', 'a'], borrowed: [true, false, false], ends: closed });
  });

  it('reads no frame from the middle of another one if a paused link is reset', async () => {
    const { bench, ends, address } = await listening();
    const { socket } = await stranger(bench, address);
    const inner = Buffer.of(0x82, 0x81, 0, 0, 0, 0, 98);
    socket.write(Buffer.of(0x82, 0x81, 0, 0, 0, 0, 97, 0x82, 0x80 + inner.length, 0, 0, 0, 0));
    await bench.until(() => ends[0]?.heard.frames.length === 1);
    ends[0]?.link.pause();
    socket.write(inner);
    await bench.quiet();
    socket.resetAndDestroy();
    await bench.until(() => ends[0]?.heard.ends.length === 1);
    expect(ends[0]?.heard.texts).not.toContain('b');
  });
});
