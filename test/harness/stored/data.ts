import { placeOf, rendezvous, shardOf, type Ring, type ShardMap } from '@muster/coordinator';
import { type Cluster } from 'muster';
import { openStore, Owners, registerSerializer, unregisterSerializer, type Connector } from '@muster/store';
import { expect, onTestFinished } from 'vitest';
import { S3Server } from '../../../packages/store/test/s3-server.ts';
import { muster } from '../command.ts';
import type { Scene } from './scene.ts';
import { shown, urls, values } from './values.ts';

type ByName<T> = Readonly<Record<string, T>>;

interface StoredStore {
  readonly config: { readonly kind: string; readonly name: string };
  /** By the name of the value. Variants of one value have a suffix that begins with `#`. */
  readonly keys: ByName<string>;
  /** The key of an object that was stored under a name. */
  readonly named?: string;
}

/** What a release says of the data that it has stored. */
interface Manifest {
  readonly stores: ByName<StoredStore>;
  /** Keys and tickets of an object server that has gone. */
  readonly texts: ByName<string>;
  readonly ring: { readonly map: Ring; readonly places: ByName<unknown>; readonly order: ByName<string[]> };
  readonly bookmarks: ByName<{ readonly shards?: ShardMap; readonly text: string; readonly rest: unknown[] }>;
  /** The ring after a shard was split. */
  readonly split: ShardMap;
  readonly places: ByName<string>;
  readonly actors: ByName<object>;
  /** The key of an object that a node had. */
  readonly object: string;
}

/** Values in each kind of store, snapshots, bookmarks, keys and certificates. */
export async function expectData(scene: Scene): Promise<void> {
  const manifest = scene.json<Manifest>('manifest.json');
  registerSerializer('corpus.url', urls);
  onTestFinished(() => unregisterSerializer('corpus.url'));
  for (const stored of Object.values(manifest.stores)) await expectValues(stored, await placeOfStore(scene, stored));
  await expectGoneServer(scene, manifest);
  const { map, places, order } = manifest.ring;
  for (const [key, place] of Object.entries(places)) expect([placeOf(key), shardOf(map, key).id]).toEqual(place);
  for (const [key, nodes] of Object.entries(order)) expect(rendezvous(['a', 'b', 'c', 'node-4'], key)).toEqual(nodes);
  await scene.withNodes(['a', 'b'], {}, async (addresses) => {
    await expectBookmarks(scene, addresses, manifest);
    await scene.withService(addresses, {}, (cluster) => expectActors(cluster, manifest));
    for (const role of ['observer', 'operator']) {
      const said = await muster('nodes', '--nodes', addresses.join(), '--role-key', scene.path(`${role}.key`));
      expect(said.ending?.code, said.errors).toBe(0);
    }
  });
  await expectSharedSnapshotsOverTls(scene);
}

async function placeOfStore(scene: Scene, { config }: StoredStore): Promise<object> {
  if (config.kind === 'redis') return { url: await scene.redis() };
  if (config.kind === 'nats') return { servers: [await scene.nats()] };
  if (config.kind !== 's3') return { directory: scene.path(config.kind) };
  const server = new S3Server({ accessKeyId: 'id', secretAccessKey: 'key' });
  for (const [path, text] of Object.entries(scene.json<ByName<string>>('s3.json')))
    server.objects.set(path, Buffer.from(text, 'base64'));
  onTestFinished(() => server.stop());
  return { endpoint: await server.start(), ...server.access };
}

async function expectValues({ config, keys, named }: StoredStore, place: object): Promise<void> {
  await using store = await openStore({ name: 'corpus', connector: { ...config, ...place }, replace: true });
  const { '#reference': reference = '', ...plain } = keys;
  for (const [name, key] of Object.entries(plain))
    expect(shown(await store.get(key)), `${config.kind}: ${name}`).toBe(shown(values[name.replace(/ #.*/, '')]));
  const { to } = (await store.get(reference)) as { to: { get(): Promise<unknown> } };
  expect(await to.get()).toBe(values['text']);
  if (named === undefined) return;
  const connector = store.connector as Connector;
  expect(connector.keyFor?.('a name of the user')).toBe(named);
  expect(Buffer.from((await connector.get(named)) ?? []).toString()).toBe('by a name');
}

/** Its keys are still understood, so the error is about the server. */
async function expectGoneServer({ lab }: Scene, { texts }: Manifest): Promise<void> {
  const connector = { kind: 'server', name: 'server', secret: lab.secret, server: `released-${process.pid}` };
  await using store = await openStore({ name: 'held', connector });
  const owners = new Owners(store);
  const use = (what: string, text: string): Promise<unknown> => {
    if (what === 'ticket of ownership') return owners.takeOver(text);
    return what === 'ticket of a borrow' ? owners.takeUp(text) : store.get(text);
  };
  for (const [what, text] of Object.entries(texts))
    await expect(use(what, text), what).rejects.toMatchObject({ code: 'server_gone' });
}

async function expectBookmarks(scene: Scene, addresses: string[], { bookmarks, split }: Manifest): Promise<void> {
  const restAfter = (text: string, shards: ShardMap | undefined): Promise<unknown[]> =>
    scene.withService(addresses, { ...(shards && { shards }) }, (cluster) =>
      cluster.merge('sorted', { below: 20 }, { by: 'n', startAfter: JSON.parse(text) as never }).toArray(),
    );
  for (const [name, { shards, text, rest }] of Object.entries(bookmarks)) {
    expect(await restAfter(text, shards), name).toEqual(rest);
    if (name === 'ring') expect((await restAfter(text, split)).length).toBeGreaterThan(rest.length);
  }
}

async function expectActors(cluster: Cluster, { places, actors, object }: Manifest): Promise<void> {
  for (const [key, node] of Object.entries(places)) expect(await cluster.call('where', undefined, { key })).toBe(node);
  for (const [key, state] of Object.entries(actors))
    expect(await cluster.actor('counter', key).call('read')).toEqual({ ...state, big: String(2n ** 70n) });
  await expect(cluster.ref(object).get()).rejects.toMatchObject({ code: 'lost' });
}

/** One node serves both purposes. */
async function expectSharedSnapshotsOverTls(scene: Scene): Promise<void> {
  const tlsOf = (id: string) => ({
    ca: scene.path('certs/ca.pem'),
    cert: scene.path(`certs/${id}.pem`),
    key: scene.path(`certs/${id}.key`),
  });
  const flags = Object.entries(tlsOf('a')).flatMap(([name, file]) => [`--tls-${name}`, file]);
  const snapshots = scene.config({ kind: 'file', directory: scene.path('snapshots-in-a-store') });
  const args = ['--listen', 'wss://127.0.0.1:0', ...flags, '--snapshots', snapshots];
  await scene.withNodes(['a'], { folder: 'empty', args }, (addresses) =>
    scene.withService(addresses, { id: 'c', tls: tlsOf('c') }, async (cluster) => {
      const states = await Promise.all([0, 1].map((n) => cluster.actor('counter', `shared-${n}`).call('read')));
      expect(states).toMatchObject([{ count: 21 }, { count: 24 }]);
    }),
  );
}
