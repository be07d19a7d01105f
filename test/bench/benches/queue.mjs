// @ts-check
import { startChild } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { summary } from '../harness/figures.mjs';
import { progress } from '../harness/report.mjs';
import { startCopies, startSide } from '../harness/side.mjs';
import { newSecret, scratch, startMuster } from '../muster/cluster.mjs';
import { freePorts } from '../yardsticks/moleculer-call.mjs';
import { isThere } from '../yardsticks/store-servers.mjs';

export const about = 'background jobs, next to BullMQ and Graphile Worker';

/** @typedef {import('../harness/side.mjs').Side} Side */

const moduleOf = (/** @type {string} */ path) => new URL(`../${path}.mjs`, import.meta.url).href;
const rate = /** @type {const} */ ({ figure: 'rate', unit: 'jobs/s', better: 'higher' });
const cpu = /** @type {const} */ ({ figure: 'cpu', unit: 'ms', better: 'lower' });
const p50 = /** @type {const} */ ({ figure: 'p50', unit: 'ms', better: 'lower' });

/** @type {Record<string, import('../harness/queue-loads.mjs').Order>} */
const orders = {
  'queue/backlog': { load: 'backlog', queue: 'shared', count: 5_000 },
  'queue/backlog/64-at-a-time': { load: 'backlog', queue: 'wide', count: 10_000 },
  'queue/add-and-work': { load: 'add-and-work', queue: 'shared', count: 4_000 },
  'queue/add-24': { load: 'add', queue: 'wide', count: 0 },
  'queue/exclusive': { load: 'backlog', queue: 'exclusive', count: 3_000 },
  'queue/delay': { load: 'delay', queue: 'shared', count: 100 },
};

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  return [
    ...(await besideBullMq(rounds)),
    ...(await onPostgres(rounds)),
    ...(await withCopies(rounds)),
    ...(await withMillion(rounds)),
  ];
}

/** @param {string} name @param {string[]} persistence @returns {Promise<Side>} */
async function startBullMq(name, persistence) {
  const { server: port } = await freePorts();
  const args = ['--port', String(port), '--bind', '127.0.0.1', '--save', '', ...persistence];
  const options = { program: 'redis-server', args, ready: 'Ready to accept' };
  const redis = await startChild(moduleOf('yardsticks/store-servers'), 'server', options);
  const module = moduleOf('yardsticks/queue-bullmq');
  const side = await startSide({ name, module, servers: 1, serving: { port }, client: { port }, others: [redis.pid] });
  return { ...side, close: () => side.close().then(() => redis.close()) };
}

/** @param {number} rounds */
async function besideBullMq(rounds) {
  if (!Object.keys(orders).some(isMeasured)) return [];
  const sides = [await startMuster({ bench: 'queue', servers: 1 })];
  if (isThere('redis-server'))
    sides.push(
      await startBullMq('BullMQ, Redis flushes every write', ['--appendonly', 'yes', '--appendfsync', 'always']),
      await startBullMq('BullMQ without persistence', []),
    );
  else progress('BullMQ is left out: there is no program redis-server on the path.');
  const results = [];
  for (const [name, order] of Object.entries(orders)) {
    const wanted = [{ name, ...(order.load === 'delay' ? p50 : rate) }];
    results.push(
      ...(await compare({ label: name, sides: sides.map((side) => [side, order]), wanted, rounds, warmUp: 2 })),
    );
  }
  await Promise.all(sides.map((side) => side.close()));
  return results;
}

function startPostgres() {
  return startChild(moduleOf('yardsticks/store-servers'), 'postgres', { databases: 3 }).catch(() =>
    progress('PostgreSQL is left out: it is not installed.'),
  );
}

/** Two copies of a service share only the database. Each adds jobs and works them off. @param {number} rounds */
async function withCopies(rounds) {
  const name = 'queue/postgres/copies';
  const server = isMeasured(name) ? await startPostgres() : undefined;
  if (server === undefined) return [];
  const [ours, plain, batching] = /** @type {string[]} */ (server.ready);
  const graphile = moduleOf('yardsticks/queue-graphile');
  const sides = [
    await startCopies('Muster', moduleOf('muster/queue-copy'), { url: ours }, server.pid),
    await startCopies('Graphile Worker', graphile, { url: plain }, server.pid),
    await startCopies('Graphile Worker, batching', graphile, { url: batching, isBatching: true }, server.pid),
  ];
  const order = { load: 'add-and-work', count: 1_000 };
  const wanted = [
    { name, ...rate },
    { name: `${name}/cpu`, ...cpu },
  ];
  const results = await compare({ label: name, sides: sides.map((side) => [side, order]), wanted, rounds, warmUp: 2 });
  await Promise.all(sides.map((side) => side.close()));
  await server.close();
  return results;
}

/** @param {number} rounds */
async function onPostgres(rounds) {
  const name = 'queue/postgres/add-and-work';
  if (!isMeasured(name)) return [];
  const server = await startPostgres();
  if (server === undefined) return [];
  const [ours, ...theirs] = /** @type {string[]} */ (server.ready);
  const sides = [await startMuster({ bench: 'queue', servers: 1, logs: { kind: 'postgres', url: ours } })];
  for (const [at, url] of theirs.entries())
    sides.push(
      await startSide({
        name: at === 0 ? 'Graphile Worker' : 'Graphile Worker, batching',
        module: moduleOf('yardsticks/queue-graphile'),
        servers: 1,
        serving: { url, isBatching: at > 0 },
        client: { url },
      }),
    );
  const order = { load: 'add-and-work', queue: 'shared', count: 2_000 };
  const wanted = [{ name, ...rate }];
  const results = await compare({ label: name, sides: sides.map((side) => [side, order]), wanted, rounds, warmUp: 2 });
  await Promise.all(sides.map((side) => side.close()));
  await server.close();
  return results;
}

/** A node whose queue has so many waiting jobs. @param {number} count */
async function withWaiting(count) {
  const { server: port } = await freePorts();
  const [module, secret] = [moduleOf('muster/queue'), newSecret()];
  const serving = { dir: scratch(), secret, port };
  const side = await startSide({ name: `with ${count} waiting`, module, servers: 1, serving, client: { secret } });
  const empty = await side.client.ask('memory');
  await side.client.ask('fill', count);
  const bytes = ((await side.client.ask('memory')) - empty) / count;
  const measure = (/** @type {any} */ order) => side.client.ask('take', order.count);
  return { ...side, measure, bytes, serve: () => startChild(module, 'serve', serving) };
}

/** The packed arguments of a job. */
const argsBytes = 112;

/** @param {number} rounds */
async function withMillion(rounds) {
  const name = 'queue/million';
  if (!isMeasured(name)) return [];
  progress(`${name}: adding the jobs`);
  const [large, small] = [await withWaiting(1_000_000), await withWaiting(1_000)];
  const order = { count: 5_000 };
  const wanted = [{ name: `${name}/backlog`, ...rate }];
  const results = await compare({ label: name, sides: [large, small].map((side) => [side, order]), wanted, rounds });
  await small.close();
  const times = [];
  let [node] = large.servers;
  for (let round = 0; round < 2; round += 1) {
    progress(`${name}: the node is killed, and starts again`);
    await node?.kill();
    const began = performance.now();
    node = await large.serve();
    await large.client.ask('open');
    times.push((performance.now() - began) / 1_000);
  }
  await large.close();
  await node?.close();
  return [
    ...results,
    { name: `${name}/memory`, unit: 'bytes for each job, beyond its arguments', ...summary([large.bytes - argsBytes]) },
    { name: `${name}/restart`, unit: 's', ...summary(times) },
  ];
}
