import { connect } from '@muster/coordinator';
import type { Connector } from '@muster/store';
import { openConnector, registerSerializer, Store, unregisterSerializer } from '@muster/store';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { S3Server } from '../../packages/store/test/s3-server.ts';
import { lacks, startNats, startRedis } from '@muster/rigs/servers';
import type { RawNats, RawRedis } from '../released/raw.ts';
import { fillNats, fillRedis } from '../released/raw.ts';
import { compressed, url, values } from '../released/values.ts';
import { Lab } from '../harness/lab.ts';
import { root } from '../harness/pages.ts';

type Files = Readonly<Record<string, string>>;

interface Kept<Raw> {
  /** By the name of the value: as it is, then compressed. */
  readonly keys: Readonly<Record<string, readonly string[]>>;
  /** Of an object with a reference to the text. */
  readonly reference: string;
  readonly named: string;
  readonly raw: Raw;
}

interface Stores {
  readonly file: Kept<Files>;
  readonly lmdb: Kept<undefined>;
  readonly redis: Kept<RawRedis>;
  readonly nats: Kept<RawNats>;
  readonly s3: Kept<Files>;
}

interface NodeData {
  /** What each node's actor had counted. */
  readonly actors: Readonly<Record<'a' | 'b', number>>;
  readonly bookmark: never;
  readonly object: string;
  readonly files: Files;
  readonly shared: Files;
}

const releases = join(root, 'test/released');
const released = readdirSync(releases).filter((name) => existsSync(join(releases, name, 'data')));
const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());
beforeAll(() => registerSerializer('url', url as never));
afterAll(() => unregisterSerializer('url'));

function fill(files: Files, ...names: string[]): string {
  const dir = join(lab.dir, ...names);
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(dir, name), Buffer.from(text, 'base64'), { mode: 0o600 });
  return dir;
}

describe.each(released)('What release %s has stored', (release) => {
  const read = <T>(name: string): T => JSON.parse(readFileSync(join(releases, release, 'data', name), 'utf8')) as T;
  const stores = read<Stores>('stores.json');

  async function means<Raw>({ keys, reference, named }: Kept<Raw>, connector: Connector): Promise<void> {
    const store = new Store({ name: 'released', connector, named: true });
    const expected = values();
    for (const [name, [plain = '', ...shorter]] of Object.entries(keys)) {
      expect(shorter.length).toBe(compressed[name]?.length ?? 0);
      for (const key of [plain, ...shorter]) expect([name, await store.get(key)]).toEqual([name, expected[name]]);
    }
    const { to } = (await store.get(reference)) as { to: { get(): Promise<unknown> } };
    expect(await to.get()).toBe(expected['text']);
    expect(Buffer.from((await connector.get(named)) ?? []).toString()).toBe('found by its name');
    expect(connector.keyFor?.('a name')).toBe(named);
    await store.close();
  }

  const open = (kind: string, place: object): Promise<Connector> => openConnector({ kind, name: kind, ...place });

  it('reads the same from files', async () => {
    await means(stores.file, await open('file', { directory: fill(stores.file.raw, release, 'file') }));
  });

  it('reads the same from lmdb', async () => {
    const directory = fill({}, release, 'lmdb');
    copyFileSync(join(releases, release, 'data/objects.mdb'), join(directory, 'objects.mdb'));
    await means(stores.lmdb, await open('lmdb', { directory }));
  });

  it.skipIf(lacks('redis-server'))('reads the same from Redis', async () => {
    const server = await startRedis();
    await fillRedis(server.url, stores.redis.raw);
    await means(stores.redis, await open('redis', { url: server.url }));
    await server.stop();
  });

  it.skipIf(lacks('nats-server'))('reads the same from NATS', async () => {
    const server = await startNats();
    await fillNats(server.url, stores.nats.raw);
    await means(stores.nats, await open('nats', { servers: [server.url] }));
    await server.stop();
  });

  it('reads the same from a bucket', async () => {
    const server = new S3Server({ accessKeyId: 'id', secretAccessKey: 'key' });
    for (const [path, text] of Object.entries(stores.s3.raw)) server.objects.set(path, Buffer.from(text, 'base64'));
    const endpoint = await server.start();
    await means(stores.s3, await open('s3', { endpoint, bucket: 'data', ...server.access }));
    await server.stop();
  });

  it('goes on at nodes: actors from their snapshots, requests from their bookmarks, and keys are keys', async () => {
    const data = read<NodeData>('node.json');
    const jobs = join(releases, release, 'jobs.mjs');
    fill(data.files, release, 'a', 'snapshots');
    const shared = join(lab.dir, `${release}.json`);
    const directory = fill(data.shared, release, 'shared');
    writeFileSync(shared, JSON.stringify({ kind: 'file', directory }), { mode: 0o600 });
    for (const [id, ...args] of [['a'], ['b', '--snapshots', shared]] as const) {
      const node = await lab.node(id, { jobs, args, dataDir: join(lab.dir, release, id) });
      const cluster = await connect({ nodes: [node.address], secret: lab.secret, minNodes: 1 });
      expect(await cluster.actor('counter', `of ${id}`).call('read')).toBe(data.actors[id]);
      if (id === 'b') {
        const rest = cluster.merge<{ n: number }>('rows', { count: 12 }, { by: 'n', startAfter: data.bookmark });
        expect((await rest.toArray()).map(({ n }) => n)).toEqual([7, 8, 9, 10, 11]);
      }
      await expect(cluster.ref(data.object).get()).rejects.toMatchObject({ code: 'lost' });
      await cluster.close();
    }
  });
});
