// @ts-check
import { startChild } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { progress } from '../harness/report.mjs';
import { startSide } from '../harness/side.mjs';
import { startMuster } from '../muster/cluster.mjs';
import { freePorts } from '../yardsticks/moleculer-call.mjs';
import { isThere } from '../yardsticks/store-servers.mjs';

export const about =
  'cells of a batch, beside values that go through the coordinator or through BullMQ; calls to its catalog';

const higher = /** @type {const} */ ('higher');
const lower = /** @type {const} */ ('lower');

/** @param {{ rounds: number }} options */
export async function run({ rounds }) {
  const muster = await startMuster({ bench: 'batch', servers: 1 });
  const results = [];
  const sizes = { '300MB': 3e8, '4GB': 4e9 };
  for (const [name, bytes] of Object.entries(sizes)) results.push(...(await cells({ muster, name, bytes, rounds })));
  for (const clients of [1, 10, 100]) {
    const label = `batch/catalog/${clients}`;
    const wanted = [{ name: label, figure: 'rate', unit: 'calls/s', better: higher }];
    /** @type {(readonly [import('../harness/side.mjs').Side, object])[]} */
    const sides = [
      [muster, { what: 'calls', clients, ms: 1_000 }],
      [
        { ...muster, name: 'its log alone' },
        { what: 'log', ms: 1_000 },
      ],
    ];
    results.push(...(await compare({ label, sides, wanted, rounds, warmUp: 2 })));
  }
  const order = { what: 'rows', ms: 300 };
  /** @type {(readonly [import('../harness/side.mjs').Side, object])[]} */
  const sides = [
    [muster, { ...order, count: 1_000_000 }],
    [
      { ...muster, name: '10,000 rows' },
      { ...order, count: 10_000 },
    ],
  ];
  const wanted = [
    { name: 'batch/claim/1000000', figure: 'rate', unit: 'claims/s', better: higher },
    { name: 'batch/memory/cell', figure: 'memory', unit: 'bytes', better: lower },
  ];
  // The first rounds make the catalogs, and run code that is not compiled yet.
  results.push(...(await compare({ label: 'batch/claim', sides, wanted, rounds: 2 * rounds, warmUp: 3 })));
  await muster.close();
  return results;
}

/** @param {{ muster: import('../harness/side.mjs').Side, name: string, bytes: number, rounds: number }} options */
async function cells({ muster, name, bytes, rounds }) {
  const results = [];
  const broker = isMeasured(`batch/put/${name}`) ? await redis() : undefined;
  const naive = { ...muster, name: 'through the coordinator' };
  for (const units of [1, 4]) {
    const label = units === 1 ? name : `${name}/${units}units`;
    const wanted = ['put', 'get', 'clear'].map((what) => ({
      name: `batch/${what}/${label}`,
      figure: what,
      unit: 'MB/s',
      better: higher,
    }));
    wanted.push({ name: `batch/list/${label}`, figure: 'list', unit: 'ms', better: /** @type {any} */ (lower) });
    // What moves bytes at the same speed however many there are needs no more than this.
    const enough = Math.min(bytes, 3e8);
    /** @type {(readonly [import('../harness/side.mjs').Side, object])[]} */
    const sides = [
      [muster, { what: 'cells', bytes, units }],
      [naive, { what: 'through', bytes: enough }],
    ];
    if (broker !== undefined) sides.push([broker.side, { bytes: enough }]);
    // A round of gigabytes warms up by itself, and takes a minute on a busy machine.
    const often = bytes === enough ? { rounds } : { rounds: Math.ceil(rounds / 4), warmUp: 0 };
    results.push(...(await compare({ label: `batch/put/${label}`, sides, wanted, ...often })));
  }
  await broker?.close();
  return results;
}

/** BullMQ, whose jobs have their data in Redis. */
async function redis() {
  if (!isThere('redis-server')) {
    progress('BullMQ is left out: there is no redis-server here.');
    return undefined;
  }
  const { server: port } = await freePorts();
  const args = ['--port', `${port}`, '--bind', '127.0.0.1', '--save', '', '--appendonly', 'no'];
  const servers = new URL('../yardsticks/store-servers.mjs', import.meta.url).href;
  const server = await startChild(servers, 'server', {
    program: 'redis-server',
    args,
    ready: 'eady to accept connections',
  });
  const module = new URL('../yardsticks/batch-bullmq.mjs', import.meta.url).href;
  const side = await startSide({ name: 'BullMQ', module, servers: 0, client: { port } });
  const close = async () => {
    await side.close();
    await server.close();
  };
  return { side, close };
}
