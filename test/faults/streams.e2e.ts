import { suiteFolder } from '@muster/rigs/cleanup';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { openStore } from '@muster/store';
import { StreamConsumer } from '@muster/stream';
import { jetStream } from '@muster/stream/nats';
import { redisStreams } from '@muster/stream/redis';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { command } from '@muster/rigs/redis-servers';
import { lacks, poll, startNats, startRedis } from '@muster/rigs/servers';

const root = suiteFolder('muster-streams-');
const camera = fileURLToPath(new URL('../fixtures/objects/camera.mjs', import.meta.url));
afterEach(() => void vi.useRealTimers());

const brokers = {
  'redis-server': {
    start: startRedis,
    open: (url: string) => redisStreams({ url }),
    /** Redis has its own clock. */
    async anHourLater(url: string) {
      const [producer] = await command<string[]>({ url }, 'ZRANGE', 'muster:{frames}:drafts', '0', '-1');
      await command({ url }, 'ZADD', 'muster:{frames}:drafts', '0', producer ?? '');
    },
  },
  'nats-server': {
    start: startNats,
    open: (url: string) => jetStream({ servers: [url] }),
    anHourLater: () => void vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_601_000 }),
  },
};

describe('If a producer is killed between storing a value and sending its event, a consumer removes the value, and no other:', () => {
  it.for(['redis-server', 'nats-server'] as const)('%s', async (program, { skip }) => {
    skip(lacks(program));
    const { start, open, anHourLater } = brokers[program];
    const server = await start();
    const directory = join(root, program);
    const config = { name: program, connector: { kind: 'file', name: 'files', directory } };
    const objects = (): number => readdirSync(directory).length;
    const child = spawn(process.execPath, [camera, JSON.stringify({ url: server.url, config })], { stdio: 'inherit' });
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    expect(objects()).toBe(2);

    const [events, store] = await Promise.all([open(server.url), openStore(config)]);
    const options = { subscriber: events, topic: 'frames', group: 'viewers', store };
    const early = await StreamConsumer.open<Buffer>(options);
    await early.close();
    expect(objects()).toBe(2); // The producer may be alive.

    await anHourLater(server.url);
    const consumer = await StreamConsumer.open<Buffer>(options);
    await poll(() => objects() === 1 || undefined);
    const event = await consumer.receive();
    expect(await event?.get()).toEqual(Buffer.alloc(100_000, 1));
    await event?.acknowledge();
    await consumer.close();
    expect(objects()).toBe(0);
    await Promise.all([events.close(), store.close(), server.stop()]);
  });
});

it('A process lives until its awaited sends are accepted, and no longer than its work', async () => {
  const program = `
    import { MemoryEvents, StreamProducer } from '@muster/stream';
    const publisher = new MemoryEvents();
    for (const aggregate of [undefined, String]) {
      await new StreamProducer({ publisher, aggregate, batch: { ms: 50 } }).send('alarms', 1);
      const late = new StreamProducer({ publisher, aggregate, batch: { ms: 3_600_000 } });
      const stop = new AbortController();
      const sent = late.send('alarms', 2, { signal: stop.signal });
      stop.abort();
      console.log(await sent.catch(({ code }) => code));
    }`;
  const options = { cwd: import.meta.dirname, timeout: 30_000 };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options);
  expect(stdout).toBe('cancelled\ncancelled\n');
});
