import { memoryLogs } from '@muster/log';
import { expect, it } from 'vitest';
import type { ActorLogs } from '../../../actor/src/node/agent/journal/actor-logs.ts';
import type { Log } from '../../../../packages/worker/src/log/log.ts';
import { FormerQueues } from './former-queues.ts';

it('A queue that another service runs on the same store counts as removed only when that has ended', async () => {
  const store = memoryLogs();
  const write = (log: string, text = '{}'): Promise<number> => store.open(log).append([Buffer.from(text)]);
  for (const log of ['bills/queue', '/owner/bills', 'post/queue']) await write(log);
  await write('/owner/post', 'null');
  const logs = { lasts: true, isShared: true, store: async () => store, holding: async () => 'here' };
  const former = new FormerQueues(logs as unknown as ActorLogs, {} as Log);
  await former.search(new Set(['mails']), ['mails']);
  expect(former.names).toEqual(['post']);
  await write('/owner/bills');
  await former.review();
  expect(former.names).toEqual(['post']);
  await former.review();
  expect(former.names).toEqual(['bills', 'post']);
});
