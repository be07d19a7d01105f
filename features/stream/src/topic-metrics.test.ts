import { setImmediate } from 'node:timers/promises';
import { shared } from '@muster/metrics';
import { countsOf } from '@muster/metrics/testing';
import { expect, it, onTestFinished } from 'vitest';
import { addConsumer, removeConsumer } from './consumer/open-consumers.ts';
import { MemoryEvents, StreamConsumer, StreamProducer } from './index.ts';

it('adds events to the metrics of the process, and how each delivery has ended', async () => {
  const events = new MemoryEvents();
  const topic = 'counted';
  const consumer = await StreamConsumer.open<number>({
    subscriber: events,
    backoff: 0,
    topic,
    group: 'a',
    attempts: 2,
    ordered: false,
  });
  const producer = new StreamProducer({ publisher: events });
  await Promise.all([1, 2, 3].map((n) => producer.send(topic, n)));
  await producer.closeTopic(topic);
  const ends = { 1: 'acknowledge', 2: 'retry', 3: 'reject' } as const;
  for (let event = await consumer.receive(); event; event = await consumer.receive()) {
    const end = event.attempt > 1 ? 'acknowledge' : ends[(await event.get()) as 1 | 2 | 3];
    if (end === 'reject') await event.reject(new Error('never'));
    else await event[end]();
  }
  expect(countsOf(shared, 'muster_stream_events_sent_total')).toMatchObject({ counted: 3 });
  expect(countsOf(shared, 'muster_stream_events_received_total')).toMatchObject({ counted: 4 });
  expect(countsOf(shared, 'muster_stream_events_ended_total')).toMatchObject({
    'counted acknowledged': 2,
    'counted retried': 1,
    'counted dead': 1,
  });
  expect(countsOf(shared, 'muster_stream_publish_duration_seconds')['counted']).toBeGreaterThan(0);
  await consumer.close();
  await producer.close();
});

it('shows how many events a group has not acknowledged: what the broker answers is part of the next page', async () => {
  // Another broker, which never answers, changes nothing.
  const silent = { topic: 'silent', group: 'a', behind: () => new Promise<number>(() => undefined) };
  addConsumer(silent, {});
  onTestFinished(() => removeConsumer(silent));
  const subscriber = new MemoryEvents();
  const open = (group?: string): Promise<StreamConsumer> =>
    StreamConsumer.open({ subscriber, topic: 'late', ...(group !== undefined && { group }) });
  const consumers = [await open('billing'), await open('billing'), await open()];
  await using producer = new StreamProducer({ publisher: subscriber });
  await Promise.all([1, 2, 3].map((n) => producer.send('late', n)));
  await (await consumers[0]?.receive())?.acknowledge();
  const shown = (): unknown => {
    const { 'late billing': billing, late: alone } = countsOf(shared, 'muster_stream_events_behind');
    return { billing, alone };
  };
  expect(shown()).toEqual({});
  await setImmediate();
  expect(shown()).toEqual({ billing: 2, alone: 3 });
  for (const consumer of consumers) await consumer.close();
  expect(shown()).toEqual({});
});
