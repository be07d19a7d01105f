import { expect, it } from 'vitest';
import { innermost, reasonOf } from './reason.ts';

const refused = Object.assign(new Error('connect ECONNREFUSED 127.0.0.1:9000'), { code: 'ECONNREFUSED' });

it.each([
  ['an error without a cause', new Error('no room'), 'no room'],
  [
    'the innermost of several causes',
    new Error('a', { cause: new Error('b', { cause: refused }) }),
    `a: ${refused.message}`,
  ],
  [
    'a cause that the message quotes already',
    new Error(`no: ${refused.message}`, { cause: refused }),
    `no: ${refused.message}`,
  ],
  [
    'the first of several addresses',
    new TypeError('fetch failed', { cause: new AggregateError([refused]) }),
    `fetch failed: ${refused.message}`,
  ],
  ['an error without a message', Object.assign(new Error(), { code: 'EPIPE' }), 'EPIPE'],
  ['what is no error', 'text', 'text'],
])('finds the reason of %s', (_, error, reason) => {
  expect(reasonOf(error)).toBe(reason);
});

it('ends for errors that are each the cause of the other', () => {
  const error = new Error('a');
  error.cause = new Error('b', { cause: error });
  expect(innermost(error)).toBeInstanceOf(Error);
});
