import { virtualClock } from '@muster/base/testing';
import { expect, it, onTestFinished } from 'vitest';
import { InboxReader } from './reader.ts';

const cut = (): Promise<never> => Promise.reject(new Error('The server is away.'));

it('A temporary queue that is cut off from its inbox says that another copy may repeat its jobs', async () => {
  const warning = await new Promise<string>((warn, crash) => {
    const reader = new InboxReader({
      open: async () => ({ lease: cut, oldest: cut, has: cut, remove: cut, close() {} }),
      owner: { inboxTaken: ['running'], inboxCleared() {} },
      take: cut,
      async saved() {},
      isUnfinished: () => true,
      crash,
      warn,
      clock: virtualClock(),
      signal: new AbortController().signal,
    });
    onTestFinished(() => reader.close());
  });
  expect(warning).toMatch(/The server is away.*another copy of the service may now run/);
});
