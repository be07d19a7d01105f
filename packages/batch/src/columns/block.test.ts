import { expect, it, onTestFinished, vi } from 'vitest';
import { blocksOf } from './block.ts';
import { formOf } from './column.ts';

it('A block holds nothing of the memory that it was made in', () => {
  const used = vi.spyOn(Buffer, 'allocUnsafe').mockImplementation((size) => Buffer.alloc(size, 0xdb));
  onTestFinished(() => used.mockRestore());
  const columns = { text: ['a', 'bc', 'de'], small: Uint8Array.of(1, 2, 3) };
  const forms = Object.entries(columns).map(([name, column]) => formOf(name, column));
  const blocks = blocksOf(columns, { forms, count: 3, blockBytes: 1_000_000 });
  expect(blocks.map(({ bytes }) => bytes.includes(0xdb))).toEqual([false]);
});
