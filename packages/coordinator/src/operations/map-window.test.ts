import { expect, it } from 'vitest';
import type { MapOptions } from '../contract/options.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import { MapWindow } from './map-window.ts';

const part = { shard: undefined, value: new Uint8Array(), nodes: ['a'] };

/** A window over one node with two executors. `sizeAfter` ends a call every so many ms, for a second. */
function windowOf(options: MapOptions) {
  const node = { places: new Map([['job', 2]]), takesJobs: true };
  const window = new MapWindow(
    { options: {}, incarnation: { nodes: [node] } } as unknown as Coordinator,
    'job',
    options,
  );
  let now = 0;
  const sizeAfter = (ms: number): number => {
    for (const end = now + 1_000; now < end; now += ms) {
      window.began(part, window.mark);
      window.ended(part, window.mark, now);
    }
    return window.size;
  };
  return { window, sizeAfter };
}

it.each([
  ['further ahead only while calls are short', {}, [16, 48, 16]],
  ['slow calls with a timeout only to free places', { timeout: 5_000 }, [2, 16, 2]],
])('A map sends %s', (_, options, sizes) => {
  expect([50, 0.2, 50].map(windowOf(options).sizeAfter)).toEqual(sizes);
});

it('A map sends no further ahead while a call runs that its node does not count', () => {
  const { window, sizeAfter } = windowOf({});
  window.began(part, undefined);
  expect(sizeAfter(0.2)).toBe(16);
});
