import { BackendError } from '@muster/backends';
import { virtualClock } from '@muster/base/testing';
import { expect, it } from 'vitest';
import type { LogStore } from '../log.ts';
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

it.each([
  ['spares a log that was begun since', true, 2],
  ['is repeated if it has not arrived, also for a log that has grown since', false, 0],
])('A removal without an answer %s', async (_, hasArrived, end) => {
  const backend = new MemoryBackend();
  const store = new BackedLogs({ name: 'memory', reach: 'process', backend, timeout: 10_000 });
  await store.open('a').append([Buffer.from('old')]);
  const remove = backend.remove.bind(backend);
  backend.remove = async (log) => {
    backend.remove = remove;
    if (hasArrived) await remove(log);
    await store.open('a').append([Buffer.from('new'), Buffer.from('too')]);
    throw new Error('no answer');
  };
  await store.remove('a');
  expect(await store.open('a').end()).toBe(end);
});

it('A removal without an answer fails, and removes nothing, if the log has been trimmed beyond its old end', async () => {
  const backend = new MemoryBackend();
  const store = new BackedLogs({ name: 'memory', reach: 'process', backend, timeout: 10_000 });
  await store.open('a').append([Buffer.from('old')]);
  const remove = backend.remove.bind(backend);
  backend.remove = async (log) => {
    backend.remove = remove;
    await remove(log);
    for (const text of ['new', 'too']) await store.open('a').append([Buffer.from(text)]);
    await store.open('a').trim(1);
    throw new Error('no answer');
  };
  await expect(store.remove('a')).rejects.toThrow(/trimmed since/);
  expect(await store.open('a').end()).toBe(2);
});

it('A repeated removal spares a log that is begun just after it has found none', async () => {
  const backend = new MemoryBackend();
  const store = new BackedLogs({ name: 'memory', reach: 'process', backend, timeout: 10_000 });
  await store.open('a').append([Buffer.from('old')]);
  const [remove, newest] = [backend.remove.bind(backend), backend.newest.bind(backend)];
  backend.remove = async (log) => {
    backend.remove = remove;
    await remove(log);
    backend.newest = async () => {
      backend.newest = newest;
      await store.open('a').append([Buffer.from('new')]);
      return undefined;
    };
    throw new Error('no answer');
  };
  await store.remove('a');
  expect(await store.open('a').end()).toBe(1);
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

const x = [Buffer.from('x')];
const broken = new BackendError('unreachable', 'the connection is broken');

/** A store with a timeout of 100 ms. `outcome` lets time pass, and gives the result or the error of a call. */
function timed(backend: MemoryBackend): {
  clock: ReturnType<typeof virtualClock>;
  store: LogStore;
  outcome: (call: Promise<unknown> | undefined) => Promise<unknown>;
} {
  const clock = virtualClock();
  const store = new BackedLogs({ name: 'memory', reach: 'process', backend, clock, timeout: 100 });
  const outcome = async (call: Promise<unknown> | undefined): Promise<unknown> => {
    let result: unknown = 'under way';
    const keep = (value: unknown): void => void (result = value);
    call?.then(keep, keep);
    await clock.pass(2_000);
    return result;
  };
  return { clock, store, outcome };
}

/** Answers one question for a newest record every 40 ms. `turn` can fail it. */
function lineUp(backend: MemoryBackend, clock: ReturnType<typeof virtualClock>, turn?: (log: string) => void): void {
  const newest = backend.newest.bind(backend);
  let free = 0;
  backend.newest = async (log) => {
    free = Math.max(free, clock.now()) + 40;
    await new Promise<void>((resolve) => clock.after(free - clock.now(), resolve));
    turn?.(log);
    return newest(log);
  };
}

function readMany(store: LogStore, signal?: AbortSignal): void {
  for (let n = 0; n < 10; n += 1) {
    const reader = store.open(`${n}`).read({ signal })[Symbol.asyncIterator]();
    reader.next().catch(() => {});
  }
}

it.each([
  ['appends behind it', true, 3, 3],
  ['removes the log there', true, undefined, 0],
  ['does not append behind the entry of another writer in its place', false, { code: 'conflict' }, 2],
  ['does not remove the entry of another writer in its place', false, undefined, 2],
])('After an append that has failed but may be stored, a fenced writer %s', async (what, isStored, result, end) => {
  const backend = new MemoryBackend();
  const { store, outcome } = timed(backend);
  const log = store.open('a');
  const fence = log.fence?.();
  await outcome(log.append(x, { after: 0 }));
  const append = backend.append.bind(backend);
  backend.append = async (...args) => {
    if (isStored) await append(...args);
    throw broken;
  };
  expect(await outcome(log.append(x, { after: 1 }))).toMatchObject({ code: 'unavailable' });
  backend.append = append;
  if (!isStored) await outcome(store.open('a').append(x));
  const got = await outcome(what.includes('remove') ? fence?.removeAt(2) : log.append(x, { after: 2 }));
  expect({ got, end: await store.open('a').end() }).toMatchObject({ got: result, end });
});

it.each([
  ['begins again after an outage', 1, ['a']],
  ['fails after the timeout, although each attempt gets a page', Infinity, { code: 'unavailable' }],
])('A list %s', async (_, failures, result) => {
  const backend = new MemoryBackend();
  let attempts = 0;
  backend.list = async function* () {
    yield ['a'];
    if ((attempts += 1) <= failures) throw broken;
  };
  const { store, outcome } = timed(backend);
  expect(await outcome(store.list?.(''))).toMatchObject(result);
});

it('The first append to a log waits in line behind readers for longer than the timeout', async () => {
  const backend = new MemoryBackend();
  const { clock, store, outcome } = timed(backend);
  lineUp(backend, clock);
  readMany(store);
  expect(await outcome(store.open('a').append(x))).toBe(1);
});

it('An append waits beyond the timeout for a backend that reads first, while that one gets answers', async () => {
  const backend = Object.assign(new MemoryBackend(), { answers: { count: 0 } });
  const { clock, store, outcome } = timed(backend);
  lineUp(backend, clock);
  const append = backend.append.bind(backend);
  backend.append = (...args) => backend.newest(args[0]).then(() => append(...args));
  readMany(store);
  expect(await outcome(store.open('a').append(x, { after: 0 }))).toBe(1);
});

it.each([
  ['waits beyond the timeout while its steps are answered', 1, undefined],
  ['fails if they are not', 0, { code: 'unavailable' }],
])('A removal of many steps %s', async (_, answered, result) => {
  const backend = Object.assign(new MemoryBackend(), { answers: { count: 0 } });
  const { clock, store, outcome } = timed(backend);
  backend.remove = async () => {
    for (let n = 0; n < 10; n += 1) {
      await new Promise<void>((resolve) => clock.after(60, resolve));
      backend.answers.count += answered;
    }
  };
  expect(await outcome(store.remove('a'))).toEqual(result && expect.objectContaining(result));
});

it.each([
  ['is tried again when its connection breaks', 1, 0],
  ['fails when its connection stays broken', Infinity, { code: 'unavailable' }],
])('A read that has waited in line for longer than the timeout %s', async (_, failures, result) => {
  const backend = new MemoryBackend();
  const { clock, store, outcome } = timed(backend);
  let attempts = 0;
  lineUp(backend, clock, (log) => {
    if (log === 'a' && (attempts += 1) <= failures) throw broken;
  });
  readMany(store);
  expect({ got: await outcome(store.open('a').end()) }).toMatchObject({ got: result });
});

it('A read waits beyond the timeout behind cancelled reads that its store still answers', async () => {
  const backend = new MemoryBackend();
  const { clock, store, outcome } = timed(backend);
  lineUp(backend, clock);
  const leaving = new AbortController();
  readMany(store, leaving.signal);
  leaving.abort();
  expect(await outcome(store.open('a').end())).toBe(0);
});

it('A list that waits for a silent store ends when the store closes', async () => {
  const [clock, backend] = [virtualClock(), new MemoryBackend()];
  backend.list = async function* () {
    yield ['a'];
    await new Promise(() => {});
  };
  const store = new BackedLogs({ name: 'memory', reach: 'process', backend, clock });
  let outcome: unknown;
  store.list?.('').catch((error: unknown) => (outcome = error));
  await clock.settle();
  await store.close();
  await clock.settle();
  expect(outcome).toMatchObject({ code: 'closed' });
});
