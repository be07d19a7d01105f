import { expect, it } from 'vitest';
import { needsAnswer } from './protocols.ts';

it.each([
  ['a simple query of Postgres', 'Q\0\0\0\x0bVACUUM\0', true],
  ['a query of Postgres with parameters', 'E\0\0\0\x09\0\0\0\0\0S\0\0\0\x04', true],
  ['a query of MySQL', '\x05\0\0\0\x03DO 1', true],
  ['a message of NATS', 'PUB done 1\r\nx\r\n', false],
  ['a message of AMQP', '\x03\0\x01\0\0\0\x01x\xce', false],
  ['a request of NATS', 'PUB ask inbox 1\r\nx\r\n', undefined],
  ['a line of a logger', 'Queue is empty\n', undefined],
])('The bytes of %s say whether an answer must follow', (_, text, expected) => {
  expect(needsAnswer(Buffer.from(text, 'latin1'))).toBe(expected);
});
