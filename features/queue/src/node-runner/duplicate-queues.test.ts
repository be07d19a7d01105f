import { expect, it } from 'vitest';
import { DuplicateQueues } from './duplicate-queues.ts';

it('A queue that two nodes keep is a trouble from when that was first seen, until only one is left', async () => {
  let now = 0;
  const duplicates = new DuplicateQueues({ now: () => now });
  const after = async (ms: number, nodes: string[]): Promise<unknown> => {
    now += ms;
    await duplicates.check('uploads', async () => nodes);
    return duplicates.troubleOf('uploads');
  };
  expect(await after(0, [])).toBeUndefined();
  expect(await after(100, ['a', 'b'])).toBeUndefined();
  expect(await after(2_000, ['a', 'b'])).toMatchObject({ ms: 0, why: expect.stringContaining('a and b') as string });
  expect(await after(6_000, ['a', 'b'])).toMatchObject({ queue: 'uploads', ms: 6_000, isDouble: true });
  expect(await after(2_000, [])).toBeUndefined();
});
