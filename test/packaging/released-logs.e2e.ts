import { closing } from '@muster/rigs/cleanup';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { LogStore } from '@muster/log';
import { lmdbLogs } from '@muster/log/lmdb';
import { natsLogs } from '@muster/log/nats';
import { redisLogs } from '@muster/log/redis';
import type { Connector } from '@muster/store';
import { lmdbConnector } from '@muster/store/lmdb';
import { natsConnector } from '@muster/store/nats';
import { redisConnector } from '@muster/store/redis';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { lacks, newFolder, startBroker } from '@muster/rigs/servers';
import { lacksRelease, releasedPackages } from '../harness/released-build.ts';

const release = 'b9d60ac';
const own = {
  lmdb: { logs: lmdbLogs, connector: lmdbConnector },
  redis: { logs: redisLogs, connector: redisConnector },
  nats: { logs: natsLogs, connector: natsConnector },
};
type Kind = keyof typeof own;

interface Build {
  logs(options: never): Promise<LogStore>;
  connector(options: never): Promise<Connector>;
}

const kinds = ['lmdb', 'redis', 'nats'] as const;
/** The last one ends in half of an emoji. */
const names = ['plain', 'room-🍎', 'room-🍌', 'a.b *{c}', 'я'.repeat(60), `long-${'x'.repeat(70)}🍎`, 'cut-\ud83c'];

/** The options that both builds take. */
async function placeFor(kind: Kind): Promise<never> {
  const warned = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warned.mockRestore());
  if (kind === 'lmdb') {
    const folder = newFolder('released-logs');
    onTestFinished(() => rmSync(folder, { recursive: true }));
    return { directory: join(folder, 'data'), fsync: false } as never;
  }
  const server = await startBroker[`${kind}-server`]();
  onTestFinished(() => server.stop());
  return (kind === 'redis' ? { url: server.url } : { servers: [server.url] }) as never;
}

async function entriesOf(store: LogStore, name: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { position, value } of store.open(name).read())
    found.push(`${position} ${Buffer.from(value).toString()}`);
  return found;
}

describe.skipIf(lacksRelease(release))(`What ${release} has stored`, () => {
  let folder: string;
  beforeAll(async () => {
    folder = await releasedPackages(release, ['metrics', 'rexi', 'store', 'log', 'stream']);
  });

  async function buildsOf(kind: Kind): Promise<[old: Build, now: Build]> {
    const load = (path: string): Promise<Record<string, unknown>> => import(pathToFileURL(join(folder, path)).href);
    const logs = (await load(`log/dist/stores/${kind}.js`))[`${kind}Logs`];
    const connector = (await load(`store/dist/connectors/${kind}.js`))[`${kind}Connector`];
    return [{ logs, connector } as Build, own[kind]];
  }

  it.for(kinds)('in logs is read, continued and removed, also under names with emoji: %s', async (kind, { skip }) => {
    skip(kind !== 'lmdb' && lacks(`${kind}-server`));
    const [[old, now], place] = [await buildsOf(kind), await placeFor(kind)];
    const before = await old.logs(place);
    for (const [n, name] of names.entries()) {
      const log = before.open(name);
      for (const after of [0, 1, 2]) await log.append([Buffer.from(`old ${n}`)], { after });
      await log.trim(1);
    }
    await before.close();
    const store = await closing(now.logs(place));
    for (const [n, name] of names.entries()) {
      expect(await store.open(name).append([Buffer.from('new')], { after: 3 }), name).toBe(4);
      expect(await entriesOf(store, name), name).toEqual([`2 old ${n}`, `3 old ${n}`, '4 new']);
    }
    expect(new Set(await store.list?.(''))).toEqual(new Set(names));
    for (const name of names) await store.remove(name);
    expect(await store.list?.('')).toEqual([]);
  });

  it.for(kinds)('as objects is read and evicted, also under names with emoji: %s', async (kind, { skip }) => {
    skip(kind !== 'lmdb' && lacks(`${kind}-server`));
    const [[old, now], place] = [await buildsOf(kind), await placeFor(kind)];
    const before = await old.connector(place);
    const stored = new Map<string, Buffer>();
    // The largest takes several messages of NATS.
    for (const bytes of [0, 10, 2_500_000].map((size) => Buffer.alloc(size, 'abcdefg')))
      stored.set(await before.put(bytes), bytes);
    for (const name of names) await before.set?.(before.keyFor?.(name) ?? '', Buffer.from(name));
    await before.close();
    const connector = await closing(now.connector(place));
    for (const name of names) stored.set(connector.keyFor?.(name) ?? '', Buffer.from(name));
    for (const [key, bytes] of stored) {
      const found = await connector.get(key);
      expect(found && bytes.equals(found), key).toBe(true);
      await connector.evict(key);
      expect(await connector.exists(key), key).toBe(false);
    }
  });
});
