import { describe, expect, it } from 'vitest';
import { ObjectSender } from './object-sender.ts';
import { ChunkCollector, piecesOf, whole } from './pieces.ts';
import { pattern, same } from '../testing/pattern.ts';

function cut(bytes: Uint8Array, sizes: readonly number[]): Uint8Array[] {
  let at = 0;
  return sizes.map((size) => new Uint8Array(bytes.subarray(at, (at += size))));
}

describe('an object that arrived in pieces', () => {
  const sizes = [100_000, 1, 2, 65_535, 10, 65_536, 70_000, 3];
  const bytes = pattern(sizes.reduce((sum, size) => sum + size, 0));
  const came = cut(bytes, sizes);
  const into = new ChunkCollector();
  for (const piece of came) into.add(piece);
  const object = into.end();

  it('has the same bytes; large pieces were not copied, and small ones were joined', () => {
    expect([object.length, same(whole(object), bytes)]).toEqual([bytes.length, true]);
    const pieces = piecesOf(object);
    expect(pieces.map(({ length }) => length)).toEqual([100_000, 3, 65_535, 10, 65_536, 70_000, 3]);
    expect(came.filter((piece) => pieces.includes(piece)).map(({ length }) => length)).toEqual([
      100_000, 65_536, 70_000,
    ]);
  });

  it('needs little more memory than its size, however small the pieces were', () => {
    const crumbs = new ChunkCollector();
    for (let i = 0; i < 300_000; i += 1) crumbs.add(bytes.subarray(i, i + 1));
    const pieces = piecesOf(crumbs.end());
    expect(pieces.length).toBe(Math.ceil(300_000 / 65_536));
    expect(pieces.reduce((sum, { buffer }) => sum + buffer.byteLength, 0)).toBeLessThan(330_000);
  });

  it('can be sent like any other', () => {
    const sender = new ObjectSender({ id: 1, bytes: object, credit: 2 ** 20, chunk: 50_000 });
    const chunks = sender.open().flatMap((message) => (message.type === 'object-chunk' ? [message] : []));
    expect(same(Buffer.concat(chunks.map((chunk) => chunk.bytes)), bytes)).toBe(true);
    expect(
      chunks.every(({ offset }, i) => offset === chunks.slice(0, i).reduce((sum, one) => sum + one.bytes.length, 0)),
    ).toBe(true);
    expect(sender.done).toBe(true);
  });
});
