import { expect, it } from 'vitest';
import { packRecord, readRecord } from './record.ts';

it('A record at a position that no number can hold is corrupt', () => {
  const record = packRecord(Buffer.alloc(12), 2 ** 60, [Buffer.of(1)]);
  expect(() => readRecord(record)).toThrow(expect.objectContaining({ code: 'corrupt' }));
});
