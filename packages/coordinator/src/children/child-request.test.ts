import type { ChildBegin } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import { expect, it } from 'vitest';
import { ChildRequest } from './child-request.ts';

it('A job that reads slowly gets the newest progress of each child, and each line or its count', async () => {
  const codec = new ValueCodec();
  const begin = { verb: 'call', job: 'chat', options: {}, news: { progress: true, log: true } } as ChildBegin;
  const parts = Array.from({ length: 100 }, (_, part) => part);
  const { head } = await new ChildRequest(begin, codec).begin(begin, codec.pack(0), (_begin, _args, options) => {
    for (const part of parts) {
      const from = { ref: `job-${part}`, node: 'w1', trace: undefined };
      options.onProgress?.('begun', part, from);
      for (let n = 0; n < 200; n++) options.onLog?.({ message: 'hello' }, part, from);
      options.onLog?.({ message: '50 lines dropped', fields: { dropped: 50 } }, part, from);
      options.onProgress?.('done', part, from);
    }
  });
  const progress = new Map<unknown, unknown>();
  const lines = new Map<unknown, number>();
  for (const { of, part, value } of head.notices ?? []) {
    if (of === 'progress') progress.set(part, value);
    else lines.set(part, (lines.get(part) ?? 0) + ((value as { fields?: { dropped: number } }).fields?.dropped ?? 1));
  }
  expect([...progress]).toEqual(parts.map((part) => [part, 'done']));
  expect([...lines]).toEqual(parts.map((part) => [part, 250]));
  expect(head.notices?.length).toBeLessThanOrEqual(1_024 + 2 * parts.length);
});
