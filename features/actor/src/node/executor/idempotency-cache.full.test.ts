import { expect, it } from 'vitest';
import type { Reply } from './idempotency-cache.ts';
import { maxKeyAgeMs, maxKeys, maxReplyBytes, IdempotencyCache } from './idempotency-cache.ts';

const reply = (id: unknown, at = 0, bytes = 1): Reply => ({
  id: String(id),
  at,
  is: 'value',
  bytes: new Uint8Array(bytes),
});

it('An actor remembers its latest keys, however many it has had', () => {
  const replies = new IdempotencyCache();
  for (let n = 0; n < 10 * maxKeys; n += 1) replies.add(reply(n));
  const kept = replies.list(0);
  expect([kept.length, kept[0]?.id, kept[0]?.is]).toEqual([maxKeys, String(9 * maxKeys), 'value']);
});

it('A key expires after a day, and may then be used anew', () => {
  const replies = new IdempotencyCache();
  replies.add(reply('a'));
  expect(replies.get('a', maxKeyAgeMs - 1)).toBeDefined();
  expect([replies.get('a', maxKeyAgeMs), replies.list(maxKeyAgeMs)]).toEqual([undefined, []]);
  replies.add(reply('a', maxKeyAgeMs));
  expect(replies.get('a', maxKeyAgeMs + 1)).toBeDefined();
});

it('Large replies displace older replies, but not their keys', () => {
  const replies = new IdempotencyCache();
  for (const id of ['a', 'b', 'b', 'c']) replies.add(reply(id, 0, maxReplyBytes / 2));
  expect(replies.list(0).map(({ is }) => is)).toEqual(['forgotten', 'value', 'value']);
});

it('The copies of a snapshot do not replace what was written after its start', () => {
  const replies = new IdempotencyCache();
  replies.add(reply('b'));
  replies.addOlder([reply('a'), { id: 'b', at: 0, is: 'begun' }]);
  expect(replies.list(0).map(({ id, is }) => `${id} ${is}`)).toEqual(['a value', 'b value']);
});
