// @ts-check
// Graphile Worker, with as many jobs at a time as Muster. 0.17 is the newest that runs on Node 20.
import { Logger, makeWorkerUtils, run } from 'graphile-worker';
import { concurrencies, measure } from '../harness/queue-loads.mjs';

const logger = new Logger(() => () => undefined);

/** @param {{ url: string, isBatching: boolean }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function serve({ url, isBatching }) {
  const batching = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
  const runner = await run({
    connectionString: url,
    logger,
    noHandleSignals: true,
    taskList: { job: () => undefined },
    preset: { worker: { concurrentJobs: concurrencies.shared, ...(isBatching && batching) } },
  });
  return { close: () => runner.stop() };
}

/** It can only add and work. @param {{ url: string }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function client({ url }) {
  const utils = await makeWorkerUtils({ connectionString: url, logger });
  const count = 'select count(*)::int as open from graphile_worker.jobs';
  const queue = {
    add: (/** @type {unknown} */ args) => utils.addJob('job', args),
    open: async () => (await utils.withPgClient((pg) => pg.query(count))).rows[0].open,
  };
  return { verbs: { measure: (order) => measure(/** @type {any} */ (queue), order) }, close: () => utils.release() };
}

/** A process that does both. @param {{ url: string, isBatching: boolean }} options @returns {Promise<import('../harness/child.mjs').Role>} */
export async function copy(options) {
  const [worker, adder] = [await serve(options), await client(options)];
  return { ...adder, close: async () => void (await Promise.all([worker.close?.(), adder.close?.()])) };
}
