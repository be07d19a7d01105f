import { Duplex, Readable } from 'node:stream';
import { Lab } from '../../test/lab.ts';
import { describe, expect, it, vi } from 'vitest';
import { deadLetterGroup, deadLetterTopic } from '../consumer/dead-letters.ts';
import { StreamConsumer } from '../consumer/stream-consumer.ts';
import type { StreamEvent } from '../consumer/stream-event.ts';
import { MemoryEvents } from '../memory/memory-events.ts';
import { StreamProducer } from '../producer/stream-producer.ts';
import { dispatch } from './dispatch.ts';

describe('A dispatch that is stopped', () => {
  class Report {
    readonly #rows: AsyncIterable<unknown>;
    constructor(rows: AsyncIterable<unknown>) {
      this.#rows = rows;
    }
    rows() {
      return this.#rows;
    }
  }

  it.each<[string, (rows: AsyncIterable<Uint8Array>) => unknown]>([
    ['a private field', (rows) => new Report(rows)],
    ['a list', (rows) => ['head', rows]],
    ['a deep field', (rows) => ({ reports: [{ parts: { rows } }] })],
    ['a function', (rows) => ({ open: () => rows })],
    ['a Response', (rows) => new Response(ReadableStream.from(rows))],
  ])('hands an event back that is aborted while onResult has a stream in %s', async (_, wrap) => {
    const events = new MemoryEvents();
    const stream = await StreamConsumer.open({ subscriber: events, topic: 'frames', group: 'thumbnails' });
    await new StreamProducer({ publisher: events }).send('frames', 1);
    const stop = new AbortController();
    const job = async () => wrap(Readable.from([Buffer.of(1)]));
    const over = dispatch(stream, job, { signal: stop.signal, onResult: () => stop.abort() });
    expect(await over).toMatchObject({ done: 0, behind: 1 });
  });

  it('acknowledges an event that is aborted while onResult has plain data', async () => {
    const [own, stop] = [new Lab(), new AbortController()];
    await own.fill(1);
    const job = async () => ({ parts: [Buffer.of(1), new Map([[1n, new Date(0)]]), new Float64Array(1), undefined] });
    const options = { clock: own.clock, signal: stop.signal, onResult: () => stop.abort() };
    expect(await own.within(0, dispatch(await own.consumer(), job, options))).toMatchObject({ done: 1, behind: 0 });
  });

  it('ends a stream that a job returns too late, so that its error cannot end the process', async () => {
    const [own, stop, rows] = [new Lab(), new AbortController(), Readable.from([1])];
    await own.fill(1);
    const job = async () => (stop.abort(), rows);
    await own.within(0, dispatch(await own.consumer(), job, { clock: own.clock, signal: stop.signal }));
    expect(rows.destroyed).toBe(true);
    expect(() => rows.emit('error', new Error('aborted'))).not.toThrow();
  });

  it('leaves a stream open that a job returns too late, if it has a reader', async () => {
    const [own, stop, feed] = [new Lab(), new AbortController(), new Readable({ read() {} }).resume()];
    await own.fill(1);
    const job = async () => (stop.abort(), feed);
    await own.within(0, dispatch(await own.consumer(), job, { clock: own.clock, signal: stop.signal }));
    expect(feed.destroyed).toBe(false);
  });

  it('cancels a web stream that a job returns too late', async () => {
    const [own, stop, cancel] = [new Lab(), new AbortController(), vi.fn<() => void>()];
    await own.fill(1);
    const job = async () => (stop.abort(), new ReadableStream({ cancel }));
    await own.within(0, dispatch(await own.consumer(), job, { clock: own.clock, signal: stop.signal }));
    expect(cancel).toHaveBeenCalled();
  });

  it('makes a letter of a failed job without a group whose next dispatch is aborted too', async () => {
    const own = new Lab();
    const [{ clock }, stream] = [own, await own.consumer({ group: undefined })];
    await own.fill(1);
    const [first, second] = [new AbortController(), new AbortController()];
    clock.after(10, () => first.abort());
    const failing = () => Promise.reject(new Error('bad'));
    await own.within(20, dispatch(stream, failing, { clock, signal: first.signal }));
    const stopping = async () => second.abort();
    await own.within(0, dispatch(stream, stopping, { clock, signal: second.signal }));
    await own.within(1_000, stream.close());
    expect(await own.letters()).toMatchObject([{ value: 1, error: expect.stringMatching(/^bad /) as unknown }]);
  });

  it.each([100, 60_000])('makes a letter of a retry without a group that waits behind a job of %i ms', async (ms) => {
    const own = new Lab();
    const { clock } = own;
    const events = new MemoryEvents({ clock });
    const stream = await StreamConsumer.open({ subscriber: events, topic: 'frames', clock });
    const producer = new StreamProducer({ publisher: events, clock });
    await own.within(0, Promise.all([producer.send('frames', 'again'), producer.send('frames', 'slow')]));
    const job = async (event: StreamEvent<unknown>) => {
      if ((await event.get()) === 'again') await event.retry();
      else await new Promise<void>((resolve) => clock.after(ms, resolve));
    };
    const over = dispatch(stream, job, { clock, key: () => 'same', args: (event) => event });
    await clock.pass(10);
    await own.within(20_000, Promise.all([stream.close(), over]));
    const topic = deadLetterTopic('frames');
    const letters = await StreamConsumer.open({ subscriber: events, topic, group: deadLetterGroup, clock });
    expect(await letters.behind()).toBe(1);
    expect(await (await letters.receive())?.get()).toBe('again');
  });

  it('makes close reject if a replay without a group drops a failed job', async () => {
    const own = new Lab();
    const { clock } = own;
    const events = new MemoryEvents({ clock });
    const stream = await StreamConsumer.open({ subscriber: events, topic: 'frames', from: 'oldest', clock });
    await own.within(0, new StreamProducer({ publisher: events, clock }).send('frames', 1));
    const over = dispatch(stream, () => Promise.reject(new Error('bad')), { clock, backoff: 60_000 });
    await clock.pass(10);
    const closing = own.within(1_000, Promise.all([stream.close(), over]));
    await expect(closing).rejects.toMatchObject({ code: 'closed', cause: { message: 'bad' } });
  });
});

describe('A dispatch without onResult', () => {
  async function outcomeOf(result: unknown) {
    const own = new Lab();
    await own.fill(1);
    const job = async () => result;
    return own.within(0, dispatch(await own.consumer(), job, { clock: own.clock, attempts: 1 }));
  }

  it('leaves a queue alone that the job returns', async () => {
    const queue = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => {}) }) };
    expect(await outcomeOf(queue)).toMatchObject({ done: 1, failed: 0 });
  });

  it('reads a Duplex that is only a source', async () => {
    const own = new Lab();
    await own.fill(1);
    const rows = Duplex.from(['a']);
    await dispatch(await own.consumer(), async () => rows, { clock: own.clock });
    expect(rows.readableEnded).toBe(true);
  });

  it('leaves a stream alone that the job has destroyed', async () => {
    expect(await outcomeOf(Readable.from([1]).destroy())).toMatchObject({ done: 1, failed: 0 });
  });

  it('leaves a web stream alone that the job has read', async () => {
    const rows = ReadableStream.from([]);
    await rows.getReader().read();
    expect(await outcomeOf(rows)).toMatchObject({ done: 1, failed: 0 });
  });
});
