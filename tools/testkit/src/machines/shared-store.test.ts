import { seededEntropy } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { EventLoop } from '../simulation/event-loop.ts';
import { Machine } from '../simulation/machine.ts';
import { SimProcess } from '../simulation/sim-process.ts';
import { SharedStore } from './shared-store.ts';

function open(): { shared: SharedStore; store: ReturnType<SharedStore['open']>; loop: EventLoop } {
  const loop = new EventLoop((error) => {
    throw error;
  });
  const { clock } = new SimProcess(loop, new Machine('c1', 1, 0), 'c1/p');
  const shared = new SharedStore(seededEntropy(1));
  return { shared, store: shared.open(clock), loop };
}

it('a working store returns its values, also to later lives of a process', async () => {
  const { shared, store, loop } = open();
  const { key } = await store.put({ a: 1 });
  await store.close();
  const later = shared.open(new SimProcess(loop, new Machine('c1', 1, 0), 'c1/q').clock);
  expect(await later.get(key)).toEqual({ a: 1 });
});

it('a failing store rejects requests, counts the affected ones, and recovers', async () => {
  const { shared, store } = open();
  const felt: string[] = [];
  const heal = shared.health.ail('full', () => felt.push('full'));
  await expect(store.put('x')).rejects.toMatchObject({ code: 'full' });
  heal();
  const { key } = await store.put('x');
  shared.health.ail('failing', () => felt.push('failing'));
  await expect(store.exists(key)).rejects.toMatchObject({ code: 'lost' });
  expect(felt).toEqual(['full', 'failing']);
});

it('a slow store does not answer within a shorter timeout', async () => {
  const { shared, store, loop } = open();
  const { key } = await store.put('x');
  await store.drop(key);
  shared.health.ail('slow', () => undefined);
  const answer = store.get(key, { timeout: 500 }).catch((error: unknown) => error);
  await loop.run(600e6);
  expect(await answer).toMatchObject({ code: 'timeout' });
});

it('a store reports once that it has lost everything', async () => {
  const { shared, store } = open();
  const { key } = await store.put('x'.repeat(10));
  expect([shared.health.lose(), shared.health.lose()]).toEqual([true, false]);
  await expect(store.exists(key)).resolves.toBe(false);
});
