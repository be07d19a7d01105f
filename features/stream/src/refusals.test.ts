import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Lab, next } from '../test/lab.ts';
import { dispatch, StreamConsumer } from './index.ts';

const refusal = (text: string): object => ({ code: 'bad_options', message: expect.stringContaining(text) });

describe('A filter', () => {
  it('that is async is refused by a producer and by a consumer', async () => {
    const lab = new Lab();
    const filter = (async () => false) as never;
    expect(() => lab.producer({ filter })).toThrow('not async');
    await expect(lab.consumer({ filter })).rejects.toMatchObject(refusal('filter'));
  });

  it('that returns a promise fails the send, or the consumer, whose events lose no attempt', async () => {
    const lab = new Lab();
    const filter = (() => Promise.reject(new Error('forbidden'))) as never;
    await using producer = lab.producer({ filter });
    await expect(producer.send('t', 0)).rejects.toMatchObject(refusal('promise'));
    await producer.close();
    await lab.fill(2);
    const consumer = await lab.consumer({ filter });
    await expect(consumer.receive()).rejects.toMatchObject(refusal('promise'));
    await consumer.close();
    expect(await lab.rest()).toEqual(['1/1', '2/1']);
  });
});

it.each([
  ['an object', () => ({ id: 1 })],
  ['a promise', () => Promise.resolve('a')],
  ['async', async () => 'a'],
])('A key of dispatch that is %s is refused before a job runs', async (_, key) => {
  const lab = new Lab();
  await lab.fill(1);
  const job = vi.fn(async () => {});
  await using consumer = await lab.consumer();
  await expect(dispatch(consumer, job, { key: key as never })).rejects.toMatchObject(refusal('key'));
  expect(job).not.toHaveBeenCalled();
});

it('A consumer without a group, beside a group, fails to close while an event waits for its retry', async () => {
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warned.mockRestore());
  const lab = new Lab();
  const consumer = await StreamConsumer.open({ subscriber: lab.events, topic: 't', clock: lab.clock });
  await lab.fill(1);
  await (await next(consumer)).retry();
  await expect(consumer.close()).rejects.toMatchObject({ code: 'closed', detail: 't' });
});
