import { testFolder } from '@muster/rigs/cleanup';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as store from '@muster/store';
import * as file from '@muster/store/file';
import * as stream from '@muster/stream';
import * as nats from '@muster/stream/nats';
import * as redis from '@muster/stream/redis';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacks, startBroker } from '@muster/rigs/servers';
import { lacksRelease, releasedPackages } from '../harness/released-build.ts';

const release = 'b9d60ac';
const own = { store, file, stream, nats, redis };
type Build = typeof own;
type Program = keyof typeof startBroker;
type Events = Awaited<ReturnType<typeof redis.redisStreams>>;

const programs = ['redis-server', 'nats-server'] as const;
const numbers = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

function newFolder(): string {
  const folder = testFolder('muster-released-streams-');
  return folder;
}

const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true }).flatMap((one) => (one.isFile() ? [one.name] : []));

/** A service of a build. Odd numbers travel in their events, and even ones through the store. */
async function serviceOf(build: Build, events: Events, directory: string) {
  const connector = await build.file.fileConnector({ directory });
  const values = new build.store.Store({ name: 'values', connector, cacheBytes: 0 });
  const open = (group: string, window: number | undefined) =>
    build.stream.StreamConsumer.open<Buffer>({ subscriber: events, topic: 't', group, window, store: values });
  return {
    async producer() {
      const producer = new build.stream.StreamProducer({ publisher: events, store: values, groups: ['a', 'b'] });
      await producer.open('t');
      return async (all: readonly number[]): Promise<void> => {
        for (const n of all) await producer.send('t', Buffer.alloc(n % 2 === 0 ? 20_000 : 10, n));
        await producer.close();
      };
    },
    async read(group: string, most = Infinity): Promise<number[]> {
      // On NATS, what the released build has fetched ahead comes again only after seconds.
      await using consumer = await open(group, most < Infinity ? 1 : undefined);
      const found: number[] = [];
      for (let event; found.length < most && (event = await consumer.receive()); await event.acknowledge())
        found.push((await event.get())[0] as number);
      return found;
    },
  };
}

async function servicesOn(program: Program) {
  const [server, directory] = [await startBroker[program](), newFolder()];
  onTestFinished(() => server.stop());
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warned.mockRestore());
  const start = async (build: Build) => {
    const { url } = server;
    const events = await (program === 'redis-server'
      ? build.redis.redisStreams({ url })
      : build.nats.jetStream({ servers: [url] }));
    onTestFinished(() => events.close());
    return serviceOf(build, events, directory);
  };
  return { start, directory, warnings: () => warned.mock.calls.map(([text]) => String(text)) };
}

describe.skipIf(lacksRelease(release))(`With streams of ${release},`, () => {
  let old: Build;
  beforeAll(async () => {
    const folder = await releasedPackages(release, ['metrics', 'rexi', 'store', 'log', 'stream']);
    const load = <Module>(path: string): Promise<Module> => import(pathToFileURL(join(folder, path)).href);
    old = {
      store: await load('store/dist/index.js'),
      file: await load('store/dist/connectors/file.js'),
      stream: await load('stream/dist/index.js'),
      nats: await load('stream/dist/nats/index.js'),
      redis: await load('stream/dist/redis/index.js'),
    };
  });

  it.for(programs)('a topic that was left half read continues, and its values go: %s', async (program, { skip }) => {
    skip(lacks(program));
    const { start, directory, warnings } = await servicesOn(program);
    const before = await start(old);
    const send = await before.producer();
    await send(numbers(1, 10));
    expect(await before.read('a', 4)).toEqual(numbers(1, 4));
    const after = await start(own);
    expect((await after.read('a')).toSorted((a, b) => a - b)).toEqual(numbers(5, 10));
    expect(await after.read('b')).toEqual(numbers(1, 10));
    expect(filesIn(directory)).toEqual([]);
    expect(warnings().some((text) => text.includes('muster topics move'))).toBe(program === 'nats-server');
  });
});
