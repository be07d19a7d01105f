import { describe, expect, it } from 'vitest';
import { StreamConsumer, StreamProducer } from '../index.ts';
import { eventsSuite } from '../testing/index.ts';
import { MemoryEvents } from './memory-events.ts';

eventsSuite({ describe, it }, 'MemoryEvents', {
  isDurable: true,
  open() {
    const events = new MemoryEvents();
    return { publisher: events, subscriber: events };
  },
});

it('A loop that sends full batches to MemoryEvents lets the rest of the process run', async () => {
  const producer = new StreamProducer({ publisher: new MemoryEvents(), batch: { count: 1 } });
  let hasRun = false;
  setImmediate(() => (hasRun = true));
  for (let n = 0; n < 200; n += 1) await producer.send('t', n);
  expect(hasRun).toBe(true);
  await producer.close();
});

it('A loop that retries at once lets the rest of the process run', async () => {
  const events = new MemoryEvents();
  const consumer = await StreamConsumer.open({ subscriber: events, topic: 't', attempts: 100_000 });
  const producer = new StreamProducer({ publisher: events });
  await Promise.all([producer.send('t', 1), producer.close()]);
  const state = { hasRun: false, isDone: false };
  setImmediate(() => (state.hasRun = true));
  for await (const event of consumer) {
    if (state.hasRun) state.isDone = true;
    else await event.retry({ after: 0 });
  }
  expect(state.isDone).toBe(true);
  await consumer.close();
});

describe('a member of a group that another member removes', () => {
  it('fails instead of waiting for events that cannot come', async () => {
    const events = new MemoryEvents();
    const member = await events.subscribe('t', { group: 'g' });
    const other = await events.subscribe('t', { group: 'g' });
    const outcome = member.read(1).catch((error: unknown) => error);
    await other.close({ removeGroup: true });
    await events.publish('t', [{ bytes: new Uint8Array(1), number: 1, hasObject: false }], { producer: 'p' });
    await events.end('t', 'p');
    expect(await outcome).toMatchObject({ code: 'bad_options' });
    await expect(member.read(1)).rejects.toThrow('"g" was removed');
  });

  it('hears the end if the group has missed nothing', async () => {
    const events = new MemoryEvents();
    const member = await events.subscribe('t', { group: 'g' });
    const other = await events.subscribe('t', { group: 'g' });
    await events.end('t', 'p');
    await other.close({ removeGroup: true });
    expect(await member.read(1)).toBeUndefined();
  });
});
