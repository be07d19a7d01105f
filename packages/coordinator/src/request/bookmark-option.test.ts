import { expect, it } from 'vitest';
import { checkRequest } from '../contract/check-options.ts';

it.each(['null', '5', '"ab"'])('A bookmark that comes back with the range %s is rejected', (range) => {
  const startAfter = JSON.parse(`{ "parts": [{ "shard": 1, "range": ${range}, "after": 7 }] }`) as never;
  expect(() => checkRequest('stream', 'job', { startAfter })).toThrow(expect.objectContaining({ code: 'bad_options' }));
});
