import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { Outbox, type Batch } from './outbox.ts';

const event = { body: Buffer.from('x'), isKey: false, metadata: undefined, id: undefined };

/** An outbox, and the numbers of events that have left together. */
function lab(batch: Partial<Batch>, publish = async (): Promise<void> => {}) {
  const clock = virtualClock();
  const batches: number[] = [];
  const outbox = new Outbox({
    batch: { count: 1_000, bytes: 1_000_000, ms: 0, ...batch },
    room: 100,
    clock,
    publish: (events) => {
      batches.push(events.length);
      return publish();
    },
  });
  return { clock, batches, outbox, add: (bytes = 10) => outbox.add(bytes, event) };
}

describe('Events of a topic leave together', () => {
  it('at the end of a turn by default', async () => {
    const { clock, batches, add } = lab({});
    for (const _ of [1, 2, 3]) void add();
    expect(batches).toEqual([]);
    await clock.settle();
    expect(batches).toEqual([3]);
  });

  it('when the time since the first of them is over', async () => {
    const { clock, batches, add } = lab({ ms: 20 });
    void add();
    await clock.pass(19);
    void add();
    expect(batches).toEqual([]);
    await clock.pass(1);
    expect(batches).toEqual([2]);
  });

  it.each<[string, Partial<Batch>]>([
    ['events', { count: 3 }],
    ['bytes', { bytes: 30 }],
  ])('as soon as there are enough %s', async (_, batch) => {
    const { clock, batches, add } = lab({ ms: 60_000, ...batch });
    for (const _ of [1, 2]) void add();
    await clock.pass(1_000);
    expect(batches).toEqual([]);
    void add();
    expect(batches).toEqual([3]);
  });

  it.each<Partial<Batch>>([{ count: 3 }, { bytes: 30 }])(
    'with %o also if their values are stored one by one',
    async (batch) => {
      const { clock, batches, outbox } = lab({ ms: Infinity, ...batch });
      for (const ms of [1, 2, 3]) void outbox.add(10, new Promise((resolve) => clock.after(ms, () => resolve(event))));
      await clock.pass(10);
      expect(batches).toEqual([1, 1, 1]);
    },
  );

  it.each([0, 1])('also behind a batch that has waited for a stored value, with %i flushes', async (flushes) => {
    const { clock, batches, outbox, add } = lab({ ms: Infinity, count: 3 });
    void add();
    void outbox.add(10, new Promise((resolve) => clock.after(1, () => resolve(event))));
    void (flushes > 0 ? outbox.flush() : add());
    for (const _ of [1, 2, 3]) void add();
    await clock.pass(10);
    expect(batches).toEqual([1, 2 - flushes, 3]);
  });

  it('also if another send was cancelled in between', async () => {
    const { clock, batches, outbox, add } = lab({ ms: Infinity, count: 3 });
    const stop = new AbortController();
    void add();
    const cancelled = outbox.add(10, event, stop.signal);
    stop.abort();
    await expect(cancelled).rejects.toMatchObject({ code: 'cancelled' });
    for (const _ of [1, 2]) void add();
    await clock.pass(10);
    expect(batches).toEqual([3]);
  });

  it('also after a pause behind a full batch', async () => {
    const { clock, batches, add } = lab({ ms: 20, count: 3 });
    for (let round = 0; round < 2; round += 1) {
      for (const _ of [1, 2, 3]) void add();
      await clock.pass(30);
    }
    expect(batches).toEqual([3, 3]);
  });
});

it('Events beyond the room of a topic are refused until others have left', async () => {
  let arrive = (): void => {};
  const { clock, add } = lab({}, () => new Promise((resolve) => (arrive = resolve)));
  const first = add(90);
  await expect(add(20)).rejects.toMatchObject({ code: 'overloaded' });
  await clock.settle();
  await expect(add(20)).rejects.toMatchObject({ code: 'overloaded' });
  arrive();
  await first;
  await clock.settle();
  const next = add(20);
  await clock.settle();
  arrive();
  await next;
});
