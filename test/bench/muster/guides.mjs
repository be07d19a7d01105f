// @ts-check
import { BatchClient } from '@muster/pipeline';
import { openStore, Owners } from '@muster/store';
import { Engine } from '@muster/workflow';
import { Cluster } from 'muster';
import { fromRequest, sendNdjson } from 'muster/http';
import { randomUUID } from 'node:crypto';
import { overHttp, sideOf, steps } from '../harness/guide-calls.mjs';
import { newSecret, scratch } from './cluster.mjs';

/** @typedef {import('../harness/guide-calls.mjs').Calls} Calls */

/** A service with default options. @param {{ url?: string }} options */
export async function client({ url }) {
  const shards = [0, 1].map((id) => ({ id, nodes: ['n1'] }));
  const options = { shards, dataDir: scratch(), database: url };
  const cluster = await Cluster.start(new URL('../jobs/guides.mjs', import.meta.url), options);
  const calls = { ...(await jobs(cluster)), ...actors(cluster), ...queues(cluster), ...runs(cluster), ...objects() };
  return sideOf(calls, () => cluster.close());
}

/** @param {Cluster<any>} cluster @returns {Promise<Calls>} */
async function jobs(cluster) {
  const ignore = () => {};
  return {
    'job/timeout': (rows) => cluster.call('echo', rows, { timeout: 10_000, signal: new AbortController().signal }),
    'job/progress': (rows) => cluster.call('reporting', rows, { onLog: ignore, onProgress: ignore }),
    'job/wait-until': (rows) => cluster.call('lingering', rows),
    'job/child': (rows) => cluster.call('parent', rows),
    'job/quorum': async (rows) => (await cluster.quorum('echo', rows, { shard: 0 })).value,
    'job/broadcast': async (rows) => (await cluster.broadcast('echo', rows)).replies[0]?.value,
    'job/stream': (rows) => cluster.stream('listed', rows).toArray(),
    'job/http': await overHttp((rows, request, response) =>
      sendNdjson(response, cluster.stream('listed', rows, { signal: fromRequest(request) })),
    ),
    async 'job/page'(rows) {
      const page = cluster.merge('listed', rows, { by: 'id', limit: rows.length });
      return page.toArray().finally(() => page.pageToken());
    },
    async 'job/reduce'(rows) {
      await cluster.reduce('totals', rows);
    },
    async 'job/put'(rows) {
      const ref = await cluster.put(rows);
      return cluster.call('fetched', ref).finally(() => ref.drop());
    },
  };
}

/** @param {Cluster<any>} cluster @returns {Calls} */
function actors(cluster) {
  const subscriptions = new Map();
  return {
    'actor/replace': (rows, key) => cluster.actor('account', key).call('replace', rows),
    'actor/edit': (rows, key) => cluster.actor('account', key).call('edit', rows.length),
    async 'actor/read'(rows, key) {
      await cluster.actor('account', key).call('read', rows.length);
    },
    'actor/remind': (_rows, key) => cluster.actor('account', key).call('remind'),
    'actor/create': (rows) => cluster.actor('account', randomUUID()).call('replace', rows),
    async 'actor/publish'(rows, key) {
      const room = cluster.actor('room', key);
      if (!subscriptions.has(key))
        subscriptions.set(key, (await cluster.actors.room.subscribe(key))[Symbol.asyncIterator]());
      const [{ value }] = await Promise.all([subscriptions.get(key).next(), room.call('say', rows)]);
      return value.message;
    },
  };
}

/** @param {Cluster<any>} cluster @returns {Calls} */
function queues(cluster) {
  const work = cluster.queue('work');
  const idle = cluster.queue('idle');
  const wide = cluster.queue('wide');
  /** @type {Promise<unknown> | undefined} */
  let filled;
  const delay = 3_600_000;
  const ids = new Map();
  const result = async (/** @type {unknown} */ rows) => (await work.add('echo', rows)).result();
  return {
    'queue/result': result,
    'queue/postgres': result,
    'queue/waiting': async (rows) => (await wide.add('wait', rows)).result(),
    async 'queue/watch'(rows) {
      const { id } = await work.add('reporting', rows);
      for await (const job of work.watch(id)) if (job.state === 'completed') return job.result;
      throw new Error('The job has failed.');
    },
    async 'queue/cancel'(rows, key) {
      const { id } = await idle.add('echo', rows, { delay, key, unique: randomUUID() });
      await idle.cancel(id);
    },
    async 'queue/get'(rows, key) {
      if (!ids.has(key)) ids.set(key, (await idle.add('echo', rows, { delay })).id);
      return (await idle.get(ids.get(key)))?.args;
    },
    async 'queue/list'() {
      await (filled ??= Promise.all(Array.from({ length: 100 }, () => wide.add('echo', [], { delay }))));
      for await (const _job of wide.list({ state: 'delayed' }));
    },
    async 'queue/stats'() {
      await work.stats();
    },
    async 'queue/schedule'() {
      const name = randomUUID();
      await idle.schedule(name, { job: 'echo', cron: '0 3 1 1 *' });
      await idle.unschedule(name);
    },
  };
}

/** @param {Cluster<any>} cluster @returns {Calls} */
function runs(cluster) {
  const storage = /** @type {const} */ ({ kind: 'file', directory: scratch() });
  return {
    async 'workflow/run'(rows) {
      const engine = new Engine(cluster, { run: randomUUID() });
      for (const name of steps) engine.register(name, { job: 'step', args: { name, rows } });
      await engine.execute().done;
      return /** @type {any[]} */ (await engine.document.values('/notify.result'))[0].rows;
    },
    async 'workflow/rollback'() {
      const engine = new Engine(cluster, { run: randomUUID() });
      engine.resource('page', { snapshot: 'nothing', restore: 'nothing' });
      engine.register('publish', { job: 'nothing', resources: ['page'] });
      await engine.execute().done;
      await engine.execute({ backTo: 'publish' }).done;
    },
    async 'pipeline/stage'(rows) {
      // A catalog has a process of its own, so a service keeps one, and gives each piece of work a partition.
      const partition = randomUUID();
      const batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'guides'), storage, partition });
      await batches.put({ rows });
      await batches.finish();
      await cluster.call('stage', { partition, storage });
      const { copy } = await batches.get(await batches.list(['copy']));
      await batches.close();
      return copy;
    },
  };
}

/** @returns {Calls} */
function objects() {
  const connector = /** @type {const} */ ({
    kind: 'server',
    name: 'server',
    server: `bench-${process.pid}`,
    secret: newSecret(),
  });
  /** @type {Promise<import('@muster/store').Store> | undefined} */
  let store;
  const open = () => (store ??= openStore({ name: 'guides', connector }));
  return {
    async 'owners/borrow'(rows) {
      const owned = await new Owners(await open()).put(rows);
      const borrowed = await owned.borrowMutably();
      await borrowed.update(rows);
      await borrowed.giveBack();
      return owned.get().finally(() => owned.drop());
    },
    async 'owners/future'(rows) {
      const future = await new Owners(await open()).future();
      const [value] = await Promise.all([(await open()).ref(future.ref.key).get(), future.fulfil(rows)]);
      await (await open()).drop(future.ref.key);
      return value;
    },
  };
}
