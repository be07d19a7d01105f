// @ts-check
// What a service without Muster would write for each call of `guides`. All that is stored is flushed before the reply.
import { DBOS } from '@dbos-inc/dbos-sdk';
import { Queue, QueueEvents, Worker } from 'bullmq';
import { Logger, run } from 'graphile-worker';
import { Redis } from 'ioredis';
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import pg from 'pg';
import { Tinypool } from 'tinypool';
import { overHttp, sideOf, steps } from '../harness/guide-calls.mjs';
import { echo, wait } from '../jobs/guides-plain.mjs';

/** @typedef {import('../harness/guide-calls.mjs').Row[]} Rows */

/** @param {{ rival: keyof typeof rivals, url: string, port: number }} options */
export const client = (options) => rivals[options.rival](options);

// Each caller that waits for an event adds listeners.
EventEmitter.defaultMaxListeners = 0;

const rivals = { tinypool, pg: postgres, BullMQ: bullMq, ioredis, 'Graphile Worker': graphile, DBOS: dbos };

/** A request to two shards, and a job with its child, are two tasks. */
async function tinypool() {
  const filename = new URL('../jobs/guides-plain.mjs', import.meta.url).href;
  const pool = new Tinypool({ filename, runtime: 'child_process', serialization: 'advanced' });
  const call = (/** @type {Rows} */ rows) => pool.run(rows, { name: 'echo' });
  return sideOf(
    {
      'job/timeout': (rows) => pool.run(rows, { name: 'echo', signal: AbortSignal.timeout(10_000) }),
      'job/progress': call,
      'job/wait-until': call,
      'job/child': (rows) => call(rows).then(call),
      'job/quorum': call,
      'job/broadcast': call,
      'job/stream': call,
      'job/http': await overHttp(async (rows, _request, response) => {
        for (const row of await call(rows)) response.write(`${JSON.stringify(row)}\n`);
        response.end();
      }),
      async 'job/page'(rows) {
        const both = await Promise.all([call(rows), call(rows)]);
        const sorted = both.flat().toSorted((a, b) => a.id - b.id);
        return sorted.slice(0, rows.length);
      },
      async 'job/reduce'(rows) {
        await Promise.all([0, 1].map(() => pool.run(rows, { name: 'totals' })));
      },
      'job/put': call,
    },
    () => pool.destroy(),
  );
}

/** One statement for each call. `edit` and `read` use a small part of a state, which a database need not read whole. @param {{ url: string }} options */
async function postgres({ url }) {
  const pool = new pg.Pool({ connectionString: url });
  await pool.query('create table accounts (key text primary key, count int default 0, rows json)');
  const known = new Set();
  const insert = async (/** @type {Rows} */ rows, /** @type {string} */ key) => {
    await pool.query('insert into accounts (key, rows) values ($1, $2)', [key, JSON.stringify(rows)]);
  };
  /** @param {string} text @param {(rows: Rows) => string[]} [more] */
  const statement =
    (text, more = () => []) =>
    async (/** @type {Rows} */ rows, /** @type {string} */ key) => {
      if (!known.has(key)) await insert(rows, key);
      known.add(key);
      await pool.query(text, [key, ...more(rows)]);
    };
  const count = statement('update accounts set count = count + 1 where key = $1');
  const replace = 'update accounts set count = count + 1, rows = $2 where key = $1';
  return sideOf(
    {
      'actor/replace': statement(replace, (rows) => [JSON.stringify(rows)]),
      'actor/edit': count,
      'actor/read': statement('select count from accounts where key = $1'),
      'actor/remind': count,
      'actor/create': (rows) => insert(rows, randomUUID()),
    },
    () => pool.end(),
  );
}

/** Jobs run in the process that adds them, as they do by default. @param {{ port: number }} options */
async function bullMq({ port }) {
  const connection = { host: '127.0.0.1', port };
  /** @param {string} name @param {number} concurrency @param {(job: import('bullmq').Job) => Promise<Rows>} work */
  async function open(name, concurrency, work) {
    const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: 1_000 } });
    const events = new QueueEvents(name, { connection });
    await Promise.all([events.waitUntilReady(), new Worker(name, work, { connection, concurrency }).waitUntilReady()]);
    return async (/** @type {Rows} */ rows) => (await queue.add('job', rows)).waitUntilFinished(events);
  }
  const result = await open('work', 8, ({ data }) => echo(data));
  const work = new Queue('work', { connection });
  const idle = new Queue('idle', { connection });
  const delay = 3_600_000;
  const ids = new Map();
  const wide = new Queue('wide', { connection });
  await Promise.all(Array.from({ length: 100 }, () => wide.add('job', [], { delay })));
  return sideOf({
    'queue/result': result,
    'queue/waiting': await open('wide', 100, ({ data }) => wait(data)),
    'queue/watch': await open('watched', 8, (job) => job.updateProgress(50).then(() => job.data)),
    async 'queue/cancel'(rows) {
      await (await idle.add('job', rows, { delay, deduplication: { id: randomUUID() } })).remove();
    },
    async 'queue/get'(rows, key) {
      if (!ids.has(key)) ids.set(key, (await idle.add('job', rows, { delay })).id);
      return (await idle.getJob(ids.get(key)))?.data;
    },
    async 'queue/list'() {
      await wide.getJobs('delayed');
    },
    async 'queue/stats'() {
      await work.getJobCounts();
    },
    async 'queue/schedule'() {
      const name = randomUUID();
      await idle.upsertJobScheduler(name, { pattern: '0 3 1 1 *' });
      await idle.removeJobScheduler(name);
    },
    'pipeline/stage': result,
  });
}

/** Redis stores nothing here, and neither does Muster. @param {{ port: number }} options */
async function ioredis({ port }) {
  const redis = new Redis(port, '127.0.0.1');
  const subscriber = redis.duplicate();
  const heard = new EventEmitter();
  subscriber.on('pmessage', (_pattern, channel, text) => heard.emit(channel, JSON.parse(text)));
  await subscriber.psubscribe('*');
  const read = async (/** @type {string} */ key) =>
    JSON.parse((await redis.get(key).finally(() => redis.del(key))) ?? '');
  return sideOf({
    async 'actor/publish'(rows, key) {
      const [[message]] = await Promise.all([once(heard, key), redis.publish(key, JSON.stringify(rows))]);
      return message;
    },
    async 'owners/borrow'(rows, key) {
      await redis.set(key, JSON.stringify(rows), 'PX', 30_000);
      await redis.set(`${key}/lock`, 1, 'PX', 10_000, 'NX');
      await redis.set(key, JSON.stringify(rows), 'KEEPTTL');
      await redis.del(`${key}/lock`);
      return read(key);
    },
    async 'owners/future'(rows, key) {
      await redis.set(key, '');
      await Promise.all([once(heard, key), redis.set(key, JSON.stringify(rows)), redis.publish(key, '0')]);
      return read(key);
    },
  });
}

/** It stores no results. @param {{ url: string }} options */
async function graphile({ url }) {
  const done = new EventEmitter();
  const logger = new Logger(() => () => undefined);
  const taskList = { job: () => undefined };
  const runner = await run({ connectionString: url, concurrency: 8, logger, noHandleSignals: true, taskList });
  runner.events.on('job:complete', ({ job }) => done.emit(/** @type {{ key: string }} */ (job.payload).key));
  async function result(/** @type {Rows} */ rows, /** @type {string} */ key) {
    await Promise.all([once(done, key), runner.addJob('job', { key, rows })]);
  }
  return sideOf({ 'queue/postgres': result }, () => runner.stop());
}

/** @param {{ url: string }} options */
async function dbos({ url }) {
  const workflow = DBOS.registerWorkflow(async function order(/** @type {string[]} */ names, /** @type {Rows} */ rows) {
    let result;
    for (const name of names) result = await DBOS.runStep(() => echo(rows), { name });
    return result;
  });
  DBOS.setConfig({ name: 'guides', systemDatabaseUrl: url, logLevel: 'error' });
  await DBOS.launch();
  return sideOf(
    {
      'workflow/run': (rows) => workflow(steps, rows),
      async 'workflow/rollback'() {
        await workflow(['snapshot', 'publish'], []);
        await workflow(['restore'], []);
      },
    },
    () => DBOS.shutdown(),
  );
}
