import { expect, it } from 'vitest';
import { aSecret, checkOptions, oneOf, refuseUnknown } from './rules.ts';

const check = (options: object) => () => checkOptions(options, { password: aSecret, url: oneOf('') }, { of: 'it' });

it('A refused password is not shown, only its type', () => {
  expect(check({ password: 987_654 })).toThrow('password must be a non-empty string; got a value of type number.');
});

it('A refused address without a scheme hides its token', () => {
  expect(check({ url: 'secret@host:4222' })).toThrow('got "***@host:4222".');
});

it.each([
  ['a:secret@one, a:secret@two', '***@two'],
  [' a:secret@host', '***@host'],
  [':secret@host', '***@host'],
  ['se/cret@host:4222', '***@host:4222'],
  ['redis://host/0?password=se&cret', 'redis://host/0?password=***'],
  ['host:6379,password=se@cret', 'host:6379,password=***'],
  ['host:6379, password=secret', 'host:6379, password=***'],
  ['password=secret,host', 'password=***'],
  ['redis://host?auth=secret', 'redis://host?auth=***'],
  ['redis://a:secret;password=x@host', 'redis://***;password=***'],
  ['a:secret&token=x@host:6379', '***&token=***'],
  ['ann@example.com', 'ann@example.com'],
])('The refused address %j is shown as %j', (url, text) => {
  expect(check({ url })).toThrow(`got "${text}".`);
});

it.each(['secret', 'se@cret', 'se/cret', 'a secret/', 'se\ncret'])(
  'A refused address hides the password %j',
  (word) => {
    expect(check({ url: `redis://user:${word}@host` })).toThrow('got "redis://***@host".');
  },
);

it('An unknown option is refused, with the nearest known one', () => {
  expect(() => refuseUnknown<object, 'limits'>({ limit: 1 }, ['limits'], 'it')).toThrow(
    'Unknown option "limit" for it; did you mean "limits"? Known options: limits.',
  );
});

it.each<[string, object]>([
  ['an undefined option', { absent: undefined }],
  ['an instance of a class', Object.assign(new Map(), { other: 1 })],
  ["a job's context", { signal: new AbortController().signal, log: () => {}, node: 'n1' }],
])('The check of names accepts %s', (_, options) => {
  expect(() => refuseUnknown(options, ['signal'], 'get')).not.toThrow();
});
