// @ts-check
import { startChild } from '../harness/child.mjs';
import { compare, isMeasured } from '../harness/compare.mjs';
import { progress } from '../harness/report.mjs';
import { startSide } from '../harness/side.mjs';
import { freePorts } from '../yardsticks/moleculer-call.mjs';

export const about = 'the calls that the guides show, with default options, next to what a service would use instead';

const moduleOf = (/** @type {string} */ path) => new URL(`../${path}.mjs`, import.meta.url).href;

/** Many come first, since they get the code compiled soonest. 5,000 rows are 330 KB of JSON. */
const usual = { many: { atOnce: 32, size: 1 }, one: { atOnce: 1, size: 1 }, large: { atOnce: 1, size: 5_000 } };
const small = { many: usual.many, one: usual.one };
const crowd = { atOnce: 200, size: 1 };

/** The calls that each rival is compared with, and their shapes. @type {Record<string, { server?: () => Promise<any>, calls: Record<string, object> }>} */
const rivals = {
  tinypool: {
    calls: all('job', 'timeout progress wait-until child quorum broadcast stream http page reduce put'),
  },
  pg: {
    server: postgres,
    calls: { 'actor/replace': { ...usual, many: crowd }, ...all('actor', 'edit read create'), 'actor/remind': small },
  },
  DBOS: {
    server: postgres,
    calls: { 'workflow/run': { ...usual, many: { atOnce: 16, size: 1 } }, 'workflow/rollback': small },
  },
  BullMQ: {
    server: () => redis('--appendonly', 'yes', '--appendfsync', 'always'),
    calls: {
      ...all('queue', 'result watch cancel get'),
      ...all('queue', 'list stats schedule', small),
      'queue/waiting': { many: { atOnce: 500, size: 1 } },
      'pipeline/stage': usual,
    },
  },
  'Graphile Worker': { server: postgres, calls: { 'queue/postgres': { ...usual, many: crowd } } },
  ioredis: { server: redis, calls: { 'actor/publish': usual, ...all('owners', 'borrow future') } },
};

/** @param {string} group @param {string} names @param {object} shapes */
function all(group, names, shapes = usual) {
  return Object.fromEntries(names.split(' ').map((name) => [`${group}/${name}`, shapes]));
}

async function postgres() {
  const server = await startChild(moduleOf('yardsticks/store-servers'), 'postgres', { databases: 2 });
  return { ...server, ours: { url: server.ready[0] }, theirs: { url: server.ready[1] } };
}

/** @param {string[]} persistence */
async function redis(...persistence) {
  const { server: port } = await freePorts();
  const args = ['--port', String(port), '--bind', '127.0.0.1', '--save', '', ...persistence];
  const options = { program: 'redis-server', args, ready: 'Ready to accept' };
  return { ...(await startChild(moduleOf('yardsticks/store-servers'), 'server', options)), theirs: { port } };
}

/** @param {{ rounds: number, quick: boolean }} options */
export async function run({ rounds, quick }) {
  const results = [];
  for (const [rival, { server: start, calls }] of Object.entries(rivals)) {
    const orders = Object.entries(calls)
      .flatMap(([call, shapes]) =>
        Object.entries(shapes).map(([name, shape]) => ({ label: `guides/${call}/${name}`, call, ...shape })),
      )
      .filter(({ label }) => isMeasured(label));
    if (orders.length === 0) continue;
    const server = await start?.().catch(() => progress(`${rival} is left out: its server is not installed.`));
    if (start && !server) continue;
    const sides = [
      await startSide({ name: 'Muster', module: moduleOf('muster/guides'), servers: 0, client: server?.ours }),
      await startSide({
        name: rival,
        module: moduleOf('yardsticks/guides'),
        servers: 0,
        client: { rival, ...server?.theirs },
      }),
    ];
    for (const [at, { label, ...order }] of orders.entries()) {
      const warmUp = at === 0 ? 20 : 2;
      const wanted = [/** @type {const} */ ({ name: label, figure: 'rate', unit: 'calls/s', better: 'higher' })];
      const timed = { ...order, ms: quick ? 150 : 600 };
      results.push(...(await compare({ label, sides: sides.map((side) => [side, timed]), wanted, rounds, warmUp })));
    }
    await Promise.all(sides.map((side) => side.close()));
    await server?.close();
  }
  return results;
}
