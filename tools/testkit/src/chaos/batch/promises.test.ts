import { describe, expect, it } from 'vitest';
import type { Note } from './notes.ts';
import { brokenPromises } from './promises.ts';

const claimed = (at: number, claim: number, row = 7): Note => ({
  do: 'claimed',
  at,
  asked: at - 10,
  task: 'read',
  claim,
  rows: [row],
});
const put: Note = { do: 'put', at: 1, ids: [1, 2] };
const kept: Note = { do: 'kept', at: 2, ids: [1, 2] };
const read = (...ids: number[]): Note => ({ do: 'read', at: 9, ids });

describe('The promises of a batch', () => {
  it.each<[string, readonly Note[]]>([
    ['a row comes again after its lease', [claimed(100, 1), claimed(1_090, 2)]],
    ['an acknowledged put is there', [put, kept, read(1, 2)]],
    ['its rows were removed', [put, kept, { do: 'remove', at: 3, ids: [2] }, read(1)]],
    ['another put is absent', [put, read()]],
    ['another put is complete', [put, read(2, 1)]],
  ])('are kept if %s', (_, notes) => expect(brokenPromises(notes, 1_000)).toEqual([]));

  it.each<[string, readonly Note[], string]>([
    ['a row comes again during its lease', [claimed(1_089, 2), claimed(100, 1)], 'got row 7 again 1 ms before'],
    [
      'a row comes again after its acknowledgement',
      [claimed(100, 1), { do: 'done', at: 120, claim: 1 }, claimed(5_000, 2)],
      'after it had acknowledged it',
    ],
    ['a row of an acknowledged put is missing', [put, kept, read(1)], '1 of 2 rows of an acknowledged put are lost'],
    ['a row of another put is missing', [put, read(1)], 'visible in part'],
    ['a row exists twice', [put, read(1, 2, 2)], 'exists twice'],
    ['a service has seen a wrong cell', [{ do: 'wrong', at: 1, what: 'Row 3 has "x".' }], 'Row 3 has "x".'],
  ])('are broken if %s', (_, notes, sentence) => {
    expect(brokenPromises(notes, 1_000)).toEqual([expect.stringContaining(sentence)]);
  });
});
