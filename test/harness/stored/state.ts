import { BatchClient, memoryCatalog, nodeUnits } from '@muster/pipeline';
import type { Cluster } from 'muster';
import { Engine } from '@muster/workflow';
import type { LogStore } from '@muster/log';
import { lmdbLogs } from '@muster/log/lmdb';
import { natsLogs } from '@muster/log/nats';
import { redisLogs } from '@muster/log/redis';
import { openStore, type Store } from '@muster/store';
import { StreamConsumer, type Subscriber } from '@muster/stream';
import { jetStream } from '@muster/stream/nats';
import { redisStreams } from '@muster/stream/redis';
import { all, jobsFile, under, type Note, type Reader, type Scene } from './scene.ts';

const columns = ['text', 'vector', 'any'];

/** Logs and durable actors in three kinds of store, and a run, a batch and streams that were left half done. */
export const state: Reader = async (scene, note) => {
  const redis = { url: await scene.redis() };
  const nats = { servers: [await scene.nats()] };
  note('lmdb: log', await continued(await lmdbLogs({ directory: scene.path('logs') })));
  note('redis: log', await continued(await redisLogs(redis)));
  note('nats: log', await continued(await natsLogs(nats)));
  await scene.withCluster(['lmdb'], {}, async (cluster) => {
    await readActors(cluster, under('lmdb', note));
    await readRuns(cluster, under('run', note));
    await readBatch(cluster, under('batch', note));
  });
  for (const [kind, place] of Object.entries({ redis, nats })) {
    const args = ['--logs', scene.config({ kind, ...place })];
    await scene.withCluster([kind], { args }, (cluster) => readActors(cluster, under(kind, note)));
  }
  if (scene.has('backups')) note('batch: checkpoint', await restored(scene));
  await using store = await openStore({
    name: 'values',
    connector: { kind: 'redis', name: 'r', ...redis },
    replace: true,
  });
  const onRedis = await redisStreams(redis);
  const onNats = await jetStream(nats);
  for (const group of ['begun', 'waiting']) {
    note(`redis: stream, group ${group}`, await eventsOf(onRedis, group, store));
    note(`nats: stream, group ${group}`, await eventsOf(onNats, group, store));
  }
  await Promise.all([onRedis.close(), onNats.close()]);
};

/** Node b has imported logs that nobody has used yet, and node a has newer ones of most of these actors. */
export const imports: Reader = (scene, note) =>
  scene.withCluster(['a', 'b'], { folder: '', jobs: jobsFile('state') }, async (cluster) => {
    for (const key of ['ada', 'bob', 'cleo', 'dan', 'eve', 'finn', 'only imported'])
      note(`imports: ${key}`, await cluster.actor('replayed', key).call('deposit', { amount: 100, note: '' }));
  });

async function continued(logs: LogStore): Promise<unknown[]> {
  const log = logs.open('orders');
  const end = await log.append([Buffer.from('fifth')], { after: 4 });
  const entries = await all(log.read());
  await logs.close();
  return [
    end,
    ...entries.map(({ position, value }) => [position, value.length, Buffer.from(value).toString('hex', 0, 8)]),
  ];
}

async function readActors(cluster: Cluster, note: Note): Promise<void> {
  for (const kind of ['replayed', 'shortened']) {
    const actor = cluster.actor(kind, 'ada');
    note(`actor ${kind}`, await actor.call('read'));
    note(`actor ${kind} continues`, await actor.call('deposit', { amount: 100, note: '' }));
  }
}

async function readRuns(cluster: Cluster, note: Note): Promise<void> {
  const engine = new Engine(cluster, { run: 'release' });
  engine.register('build', { args: { version: 42 } });
  for (const machine of ['web-1', 'web-2']) engine.register(machine, { job: 'install', args: { machine } });
  note('plan', String(await engine.plan()).match(/^\w+ +\S+/gm));
  note(
    'log',
    (await engine.log()).map(({ checkpoint, message }) => [checkpoint, message]),
  );
  note('fields', await engine.document.values('/package.text'));
  note('continues', (await engine.execute().done).status);
  note('document', await engine.document.values('/machines/*.version'));
  const errors = await new Engine(cluster, { run: 'broken' }).errors();
  note(
    'errors',
    errors.map(({ checkpoint, todo }) => [checkpoint, todo]),
  );
}

async function readBatch(cluster: Cluster, note: Note): Promise<void> {
  const storage = nodeUnits({ cluster }, ['lmdb']);
  await using batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'poems'), storage });
  note('cells', await batches.get(await batches.list(columns)));
  note('added column', await batches.get(await batches.list(['words'])));
  note('what a task has left', await unclaimed(batches));
}

async function restored(scene: Scene): Promise<unknown[]> {
  await using batches = await BatchClient.open({ catalog: memoryCatalog(), storage: { kind: 'memory' } });
  await batches.restore({ kind: 'file', directory: scene.path('backups') }, 'monday');
  return [await batches.get(await batches.list(columns)), await unclaimed(batches)];
}

async function unclaimed(batches: BatchClient): Promise<unknown> {
  return (await batches.claim(['text'], 9, { task: 'count' }))?.get();
}

async function eventsOf(subscriber: Subscriber, group: string, store: Store): Promise<unknown[]> {
  await using consumer = await StreamConsumer.open({ subscriber, topic: 'frames', group, store });
  const events: unknown[] = [];
  for await (const event of consumer) {
    const value = await event.get();
    events.push([
      event.id,
      event.metadata,
      value instanceof Uint8Array ? Buffer.alloc(20_000, 7).equals(value) : value,
    ]);
  }
  return events;
}
