import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { MemoryBackend } from '../stores/memory.ts';
import { BackedLogs } from './backed-logs.ts';

/** Counts how often it is asked. */
class Counting extends MemoryBackend {
  count = 0;

  override newest(log: string): Promise<Uint8Array | undefined> {
    this.count += 1;
    return super.newest(log);
  }

  override read(log: string, after: number): AsyncGenerator<readonly Uint8Array[]> {
    this.count += 1;
    return super.read(log, after);
  }
}

it('A reader fails if its store loses entries that were there when it began', async () => {
  const backend = new MemoryBackend();
  const log = new BackedLogs({ name: 'memory', reach: 'process', backend }).open('a');
  await log.append([Buffer.from('x')]);
  const read = backend.read.bind(backend);
  backend.read = (_, after) => read('empty', after);
  await expect(log.read()[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'conflict' });
});

it('A follower waits for the next entry without asking its store again', async () => {
  const clock = virtualClock();
  const backend = new Counting();
  const log = new BackedLogs({ name: 'memory', reach: 'process', backend, clock }).open('a');
  const next = log.follow()[Symbol.asyncIterator]().next();
  await clock.settle();
  const { count } = backend;
  await clock.pass(3_600_000);
  expect(backend.count).toBe(count);
  void log.append([Buffer.from('x')]);
  await clock.settle();
  expect(await next).toMatchObject({ value: { position: 1 } });
});
