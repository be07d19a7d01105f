import { expect, it } from 'vitest';
import { EngineError } from '../errors.ts';
import { reply } from './reply.ts';

it.each([
  [9, 9],
  [9_000_000, undefined],
])('A conflict of values with %d bytes is told with them only if a message can carry them', (bytes, told) => {
  const value = 'x'.repeat(bytes);
  const conflicts = [{ path: '/a', id: 'a', field: 'v', mine: value, theirs: value }];
  const answer = reply(() => {
    throw new EngineError('conflict', { conflicts });
  });
  const [first] = answer.is === 'error' ? answer.conflicts : [];
  expect([first?.path, (first?.mine as string | undefined)?.length]).toEqual(['/a', told]);
});
