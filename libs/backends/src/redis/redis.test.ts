import { expect, it } from 'vitest';
import { checkOptions } from '@muster/base';
import { checkCombination, redisRules } from './options.ts';
import { Refusal } from './refusals.ts';
import { slotOf } from './slot.ts';

it.each([
  ['123456789', 0x31c3],
  ['foo', 12_182],
  ['a{foo}{b}', 12_182],
  ['{}foo', 9_500],
])('finds the slot of the key %s', (key, slot) => {
  expect(slotOf(key)).toBe(slot);
});

it.each([
  ['ERR Error running script (call to f_1): @user_script:4: OOM command not allowed, in XADD', 'full'],
  ["ERR The user executing the script can't run this command or subcommand, in XINFO", 'denied'],
  ['UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)', 'unreachable'],
  ['ERR WAIT cannot be used with replica instances. Please also note that writes are just local', 'unreachable'],
  ["NOGROUP No such key 'muster:{OOM}' or consumer group 'BUSY'", 'refused'],
  ['ERR something new', 'refused'],
])('takes "%s" for %s', (message, code) => {
  expect(new Refusal(new Error(message)).code).toBe(code);
});

it('does not repeat a login that a server has repeated', () => {
  const refusal = new Refusal(
    new Error('ERR unknown command `HELLO`, with args beginning with: `3`, `AUTH`, `s3cret`'),
  );
  expect([refusal.message, refusal.cause]).toEqual(['ERR unknown command `HELLO`', undefined]);
});

it.each([
  [{ sentinel: { name: 'a', addresses: ['host:26379'] } }, /sentinel.addresses must be/],
  [{ sentinel: { name: 'a', addresses: ['redis://a'] }, url: 'redis://b' }, /only one of/],
  [{ tls: { caFile: 'ca.pem' } }, /Unknown option "tls.caFile"/],
])('refuses the options %j', (options, complaint) => {
  expect(() => checkCombination(options as never)).toThrow(complaint);
});

it('refuses a password that is no text, without showing it', () => {
  const check = (): void => checkOptions({ password: 1234 }, redisRules, { of: 'redis' });
  expect(check).toThrow(/^password must be a text; got a value of type number\.$/);
});
