import { expect, it } from 'vitest';
import { aSecret, checkOptions, oneOf } from './rules.ts';

const check = (options: object) => () => checkOptions(options, { password: aSecret, url: oneOf('') }, { of: 'it' });

it('A refused password is not shown, only its type', () => {
  expect(check({ password: 987_654 })).toThrow('password must be a non-empty string; got a value of type number.');
});

it('A refused address without a scheme hides its token', () => {
  expect(check({ url: 'secret@host:4222' })).toThrow('got "***@host:4222".');
});

it.each(['secret', 'se@cret', 'se/cret', 'a secret/', 'se\ncret'])(
  'A refused address hides the password %j',
  (word) => {
    expect(check({ url: `redis://user:${word}@host` })).toThrow('got "redis://***@host".');
  },
);
