import { expect, it } from 'vitest';
import { Floods } from './floods.ts';

/** Runs 20 requests of `rows`, of which `atOnce` overlap, and ends them at 1,000 ms. */
function after({ atOnce = 20, ms = 1, parts = 1 }): Floods {
  const floods = new Floods();
  for (let first = 0; first < 20; first += atOnce) {
    const streams = Array.from({ length: atOnce * parts }, (_, at) => first + Math.floor(at / parts));
    for (const request of streams) floods.enter('rows', request);
    for (const request of streams) floods.leave('rows', request, 1_000 - ms, 1_000);
  }
  return floods;
}

it('Many short streams at once make one group of their job, and of no other', () => {
  expect(after({}).groupOf('rows', 99, 1_000)).toBe('rows');
  expect(after({}).groupOf('pages', 99, 1_000)).toBe(99);
});

it('Long streams are no flood, nor are short ones in turn, or the parts of one request', () => {
  for (const load of [{ ms: 500 }, { atOnce: 1 }, { atOnce: 1, parts: 32 }])
    expect(after(load).groupOf('rows', 99, 1_000)).toBe(99);
});

it('A flood ends with a pause, or with a long stream', () => {
  const floods = after({});
  expect(floods.groupOf('rows', 99, 1_200)).toBe(99);
  floods.enter('rows', 20);
  floods.leave('rows', 20, 0, 1_000);
  expect(floods.groupOf('rows', 99, 1_000)).toBe(99);
});

it('A flood outlasts a few streams that a busy machine has slowed, but not many', () => {
  const floods = after({});
  const endSlowly = (count: number): void => {
    for (let request = 20; request < 20 + count; request += 1) {
      floods.enter('rows', request);
      floods.leave('rows', request, 1_000, 1_120);
    }
  };
  endSlowly(3);
  expect(floods.groupOf('rows', 99, 1_120)).toBe('rows');
  endSlowly(10);
  expect(floods.groupOf('rows', 99, 1_120)).toBe(99);
});
