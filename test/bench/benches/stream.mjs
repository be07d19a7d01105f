// @ts-check
import { startChild } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { progress } from '../harness/report.mjs';
import { startSide } from '../harness/side.mjs';
import { startMuster } from '../muster/cluster.mjs';
import { values } from '../muster/stream-values.mjs';
import { freePorts } from '../yardsticks/moleculer-call.mjs';
import { isThere } from '../yardsticks/store-servers.mjs';

export const about = 'streams: small events beside the bare clients of their brokers, large values beside their store';

/** How many events are sent in a round. */
const counts = {
  memory: 100_000,
  serverEvents: 50_000,
  redisPubSub: 50_000,
  natsCore: 100_000,
  redisStreams: 30_000,
  jetStream: 20_000,
};

/** @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const results = [];
  for (const [kind, count] of Object.entries(counts)) {
    const name = `stream/events/${kind}`;
    if (!isMeasured(name)) continue;
    const broker = await brokerOf(kind);
    if (broker === undefined) continue;
    const client = { kind, options: broker.options };
    const ours = await startSide({ name: kind, module: module('../muster/stream.mjs'), servers: 0, client });
    // In one process there is no client.
    const yardstick = { name: 'bare client', module: module('../yardsticks/stream-bare.mjs'), servers: 0, client };
    const bare = kind === 'memory' ? undefined : await startSide(yardstick);
    const order = { count: quick ? count / 5 : count, size: 100 };
    /** @type {(readonly [import('../harness/side.mjs').Side, object])[]} */
    const sides = [[ours, order]];
    if (bare) sides.push([bare, order]);
    const wanted = [{ name, figure: 'rate', unit: 'events/s', better: /** @type {const} */ ('higher') }];
    results.push(...(await compare({ label: name, sides, wanted, rounds, warmUp: 2 })));
    await ours.close();
    await bare?.close();
    await broker.close();
  }
  return [
    ...results,
    ...(await references(rounds)),
    ...(await dispatching({ rounds, quick })),
    ...(await overrun(quick)),
  ];
}

const sizes = { '10KB': 10_000, '100KB': 100_000, '1MB': 1_000_000, '10MB': 10_000_000 };
/** Around here references become faster than values in events. */
const between = { '16KB': 16_000, '32KB': 32_000, '64KB': 64_000, '128KB': 128_000 };

/** Large values, sent and received by reference, beside the same store without a stream. @param {number} rounds @returns {Promise<import('../harness/compare.mjs').Result[]>} */
async function references(rounds) {
  const label = 'stream/reference/1MB';
  if (!isMeasured(label)) return [];
  const broker = await brokerOf('redisStreams');
  if (broker === undefined) return [];
  const client = { kind: 'redisStreams', options: broker.options, store: values };
  const ours = await startSide({ name: 'by reference', module: module('../muster/stream.mjs'), servers: 0, client });
  const yardstick = { kind: 'store', options: { ...values, name: 'alone' } };
  const bare = await startSide({
    name: 'its store',
    module: module('../yardsticks/stream-bare.mjs'),
    servers: 0,
    client: yardstick,
  });
  const order = { count: 400, size: sizes['1MB'] };
  const wanted = [{ name: label, figure: 'bandwidth', unit: 'MB/s', better: /** @type {const} */ ('higher') }];
  /** @type {(readonly [import('../harness/side.mjs').Side, object])[]} */
  const sides = [
    [ours, order],
    [bare, order],
  ];
  const results = await compare({ label, sides, wanted, rounds, warmUp: 2 });
  await ours.close();
  await bare.close();
  await broker.close();
  return results;
}

/**
 * A job for each event, whose value travels as its size says, beside BullMQ, which has it in its job; and always by reference, always in the
 * event. For sizes in between, only the last two are compared.
 * @param {{ rounds: number, quick: boolean }} options
 * @returns {Promise<import('../harness/compare.mjs').Result[]>}
 */
async function dispatching({ rounds, quick }) {
  const asked = Object.entries(sizes).filter(([name]) => isMeasured(`stream/dispatch/${name}`));
  const compared = Object.entries(between).filter(([name]) => isMeasured(`stream/by-reference/${name}`));
  const broker = asked.length + compared.length === 0 ? undefined : await brokerOf('redisStreams');
  if (broker === undefined) return [];
  const { url } = /** @type {{ url: string }} */ (broker.options);
  const port = Number(new URL(url).port);
  const muster = await startMuster({ bench: 'stream-dispatch', jobs: 'stream', servers: 1 });
  const bullmq = { module: module('../yardsticks/stream-bullmq.mjs'), servers: 1, serving: { port }, client: { port } };
  const queue = await startSide({ name: 'BullMQ', ...bullmq });
  /** @type {import('../harness/compare.mjs').Result[]} */
  const results = [];
  const measure = async (/** @type {string} */ label, /** @type {number} */ size, isBesideQueue = false) => {
    const order = { url, size, count: Math.min(quick ? 500 : 2_000, Math.ceil(2e8 / size)) };
    /** @typedef {readonly [import('../harness/side.mjs').Side, object]} Ordered */
    const byReference = /** @type {Ordered} */ ([
      { ...muster, name: 'by reference' },
      { ...order, by: 'reference' },
    ]);
    const inEvent = /** @type {Ordered} */ ([
      { ...muster, name: 'in the event' },
      { ...order, by: 'value' },
    ]);
    const bySize = /** @type {Ordered} */ ([muster, { ...order, by: 'size' }]);
    const sides = isBesideQueue
      ? [bySize, /** @type {Ordered} */ ([queue, order]), byReference, inEvent]
      : [byReference, inEvent];
    const wanted = [{ name: label, figure: 'rate', unit: 'jobs/s', better: /** @type {const} */ ('higher') }];
    results.push(...(await compare({ label, sides, wanted, rounds, warmUp: 2 })));
  };
  for (const [name, size] of asked) await measure(`stream/dispatch/${name}`, size, true);
  for (const [name, size] of compared) await measure(`stream/by-reference/${name}`, size);
  await muster.close();
  await queue.close();
  await broker.close();
  return results;
}

/** A producer that could send many times as much as its consumer handles, for a minute. @param {boolean} quick @returns {Promise<import('../harness/compare.mjs').Result[]>} */
async function overrun(quick) {
  const label = 'stream/overrun';
  const broker = isMeasured(label) ? await brokerOf('redisStreams') : undefined;
  if (broker === undefined) return [];
  const client = { kind: 'redisStreams', options: broker.options };
  const ours = await startSide({ name: 'Muster', module: module('../muster/stream.mjs'), servers: 0, client });
  const order = { seconds: quick ? 5 : 60, size: 10_000, perSecond: 100 };
  const lower = /** @type {const} */ ('lower');
  const wanted = [
    { name: `${label}/memory`, figure: 'growth', unit: 'MB', better: lower },
    { name: `${label}/stored`, figure: 'behind', unit: 'events', better: lower },
  ];
  const results = await compare({ label, sides: [[ours, order]], wanted, rounds: 1, warmUp: 0 });
  await ours.close();
  await broker.close();
  return results;
}

/** @param {string} kind @returns {Promise<{ options: object, close(): Promise<void> } | undefined>} */
async function brokerOf(kind) {
  if (kind === 'memory') return { options: {}, close: async () => undefined };
  if (kind === 'serverEvents') {
    const options = { server: `bench-${process.pid}`, secret: 'the secret of a benchmark' };
    return { options, close: async () => undefined };
  }
  const program = kind.startsWith('redis') ? 'redis-server' : 'nats-server';
  if (!isThere(program)) {
    progress(`stream/events/${kind} is left out: there is no ${program} here.`);
    return undefined;
  }
  const { server: port } = await freePorts();
  const isRedis = program === 'redis-server';
  const args = isRedis
    ? ['--port', `${port}`, '--bind', '127.0.0.1', '--save', '', '--appendonly', 'no']
    : ['--addr', '127.0.0.1', '--port', `${port}`, '--jetstream', '--store_dir', '.'];
  const ready = isRedis ? 'eady to accept connections' : 'Server is ready';
  const { close } = await startChild(module('../yardsticks/store-servers.mjs'), 'server', { program, args, ready });
  return {
    options: isRedis
      ? { url: `redis://127.0.0.1:${port}`, trustServer: true }
      : { servers: [`nats://127.0.0.1:${port}`] },
    close,
  };
}

/** @param {string} path */
function module(path) {
  return new URL(path, import.meta.url).href;
}
