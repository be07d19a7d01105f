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

it('An append whose answer was lost is not repeated when its position has been trimmed since', async () => {
  const backend = new MemoryBackend();
  const store = new BackedLogs({ name: 'memory', reach: 'process', backend });
  const [log, other] = [store.open('a'), store.open('a')];
  const append = backend.append.bind(backend);
  backend.append = async (...args) => {
    backend.append = append;
    await append(...args);
    await other.trim(await other.append([Buffer.from('other')]));
    throw new Error('no answer');
  };
  await expect(log.append([Buffer.from('pay')])).rejects.toMatchObject({ code: 'unavailable' });
  expect(await log.end()).toBe(2);
});

it('An append fails if its store takes nothing behind its own end', async () => {
  const clock = virtualClock();
  const backend = new MemoryBackend();
  backend.append = async () => false;
  const log = new BackedLogs({ name: 'memory', reach: 'process', backend, clock }).open('a');
  const failure = log.append([Buffer.from('x')]).catch((error: unknown) => error);
  await clock.pass(10_000);
  expect(await failure).toMatchObject({ code: 'conflict' });
});

it('A read waits beyond the timeout while its store answers others, and no longer', async () => {
  const clock = virtualClock();
  const backend = new MemoryBackend();
  backend.newest = (log) => (log === 'late' ? new Promise(() => {}) : Promise.resolve(undefined));
  const store = new BackedLogs({ name: 'memory', reach: 'process', backend, clock, timeout: 100 });
  let failure: unknown;
  store
    .open('late')
    .end()
    .catch((error: unknown) => (failure = error));
  for (let n = 0; n < 5; n += 1) await Promise.all([store.open('other').end(), clock.pass(90)]);
  expect(failure).toBeUndefined();
  await clock.pass(200);
  expect(failure).toMatchObject({ code: 'unavailable' });
});
