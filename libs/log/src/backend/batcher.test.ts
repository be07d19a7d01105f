import { systemClock } from '@muster/base';
import { expect, it } from 'vitest';
import { Batcher } from './batcher.ts';

const turn = (): Promise<void> => new Promise((resolve) => systemClock.soon(resolve));

/** Requests share a key if they begin with the same letter. A batch is answered when the test ends it. */
function batching(atOnce: number) {
  const sent: (readonly string[])[] = [];
  const ends: ((error?: Error) => void)[] = [];
  const send = (requests: readonly string[]): Promise<string[]> =>
    new Promise((resolve, reject) => {
      sent.push(requests);
      ends.push((error) => (error ? reject(error) : resolve(requests.map((each) => each.toUpperCase()))));
    });
  const batcher = new Batcher({ clock: systemClock, atOnce, size: 3, keyOf: (each) => each.charAt(0), send });
  return { sent, ends, add: (...requests: string[]) => Promise.all(requests.map((each) => batcher.add(each))) };
}

it('A request leaves in its turn, and those that arrive meanwhile leave together', async () => {
  const { sent, ends, add } = batching(1);
  const first = add('a');
  await turn();
  const second = add('b');
  await turn();
  const third = add('c');
  expect(sent).toEqual([['a']]);
  ends[0]?.();
  await first;
  await turn();
  ends[1]?.();
  expect([await first, await second, await third]).toEqual([['A'], ['B'], ['C']]);
  expect(sent).toEqual([['a'], ['b', 'c']]);
});

it('A batch is bounded, and has no key twice', async () => {
  const { sent, add } = batching(2);
  void add('a1', 'a2', 'b', 'c', 'd', 'a3');
  await turn();
  expect(sent.map(String)).toEqual(['a1,b,c', 'a2,d']);
});

it('A batch that fails gives its error to its own requests only', async () => {
  const { ends, add } = batching(1);
  const failed = add('a', 'b', 'c');
  const later = add('d');
  await turn();
  ends[0]?.(new Error('lost'));
  await expect(failed).rejects.toThrow('lost');
  await turn();
  ends[1]?.();
  expect(await later).toEqual(['D']);
});
