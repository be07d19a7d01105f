// @ts-check
import { parseArgs } from 'node:util';
import { endAll } from './harness/child.mjs';
import { measureOnly } from './harness/compare.mjs';
import { install } from './harness/install.mjs';
import { profileInto } from './harness/profiles.mjs';
import { asChart, asJson, asTable, progress } from './harness/report.mjs';

const names = [
  'ordinary',
  'rows',
  'uploads',
  'call',
  'scatter',
  'gather',
  'kill',
  'executors',
  'start',
  'resume',
  'store',
  'fairness',
  'actors',
  'stream',
  'engine',
  'distance',
  'batch',
  'queue',
  'queries',
  'guides',
];

const usage = `npm run bench -- NAME [--json] [--quick] [--rounds N] [--only TEXT] [--profile DIR]

  ordinary  jobs that compute, wait or carry large values, with default settings and their memory, beside tinypool
  rows      rows from nodes to a for await, beside a bare ws loop and grpc-js
  uploads   2 GB through a job and back, beside a bare pipe; 200 uploads at once, as streams beside buffers
  call      one value there and back, beside a bare ws echo and moleculer
  scatter   one small reply of each of many parts, beside grpc-js, a bare ws floor and NATS
  gather    merges of 64 streams, hedging, many streams, small requests beside a huge one
  kill      a coordinator is killed: how long its jobs outlive it
  executors a dispatch, a kill and what is idle, beside piscina and tinypool
  start     from the start of a program to its first result on a local node, beside as many empty processes
  resume    links are reset under load: the time without rows, and what keeping frames costs
  fairness  one client fills a lane: how long the single calls of another one take
  actors    acknowledged messages of durable actors on LMDB and JetStream, beside plain ones; 200,000 on one node
  stream    events through each broker beside its bare client, large values by reference, jobs for each event
  engine    the engine's document beside a plain actor and one in the same process; 1,000 checkpoints beside calls that append
  distance  a stream and calls over links of 0, 20 and 80 ms, beside plain TCP; needs root
  batch     cells beside values that go through the coordinator or BullMQ; calls to the catalog, and claims among 1,000,000 rows
  queue     background jobs beside BullMQ and Graphile Worker; a million that wait
  queries   a map of 200,000 items beside p-map, ten million groups beside a Map, statements beside one DuckDB and pg
  guides    the calls that the guides show: one at a time, many at once and with a large value, beside pg, DBOS, BullMQ and others
  store     each connector beside the bare client of what it stands on, the object server beside ioredis; references

  --json         one JSON object on standard output, and nothing else there
  --quick        two rounds instead of five
  --rounds N     so many rounds; on a shared machine, the median of five varies by a tenth
  --only TEXT    only the measurements with this text in their names, such as server/get
  --profile DIR  measures once more under the profiler: profiles into DIR, self times on standard error`;

/** @param {string} sentence @returns {never} */
function refuse(sentence) {
  console.error(sentence);
  process.exit(2);
}

function readArguments() {
  try {
    const flag = /** @type {const} */ ({ type: 'boolean', default: false });
    const text = /** @type {const} */ ({ type: 'string' });
    const options = { json: flag, quick: flag, help: flag, rounds: text, only: text, profile: text };
    return parseArgs({ allowPositionals: true, options });
  } catch (error) {
    return refuse(`${error instanceof Error ? error.message : String(error)}\n\n${usage}`);
  }
}

async function main() {
  const { values, positionals } = readArguments();
  if (values.help) return console.log(usage);
  const [name, ...more] = positionals;
  if (name === undefined) return refuse(`Say which benchmark: ${names.join(', ')}.`);
  if (!names.includes(name)) return refuse(`There is no benchmark "${name}"; there are ${names.join(', ')}.`);
  if (more.length > 0) return refuse(`One benchmark at a time, please; "${more.join(' ')}" is one too many.`);
  const rounds = Number(values.rounds ?? (values.quick ? 2 : 5));
  if (!Number.isInteger(rounds) || rounds < 1) return refuse(`--rounds must be 1 or more; got "${values.rounds}".`);
  for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM'])) process.once(signal, () => void end(130));
  install();
  // Nobody beyond this machine is asked from now on, and to read these takes a process longer than all else at its start.
  delete process.env['NODE_EXTRA_CA_CERTS'];
  if (values.only !== undefined) measureOnly(values.only);
  if (values.profile !== undefined) profileInto(values.profile);
  const { run } = await import(`./benches/${name}.mjs`);
  /** @type {import('./harness/compare.mjs').Result[]} */
  const results = await run({ rounds, quick: values.quick });
  if (values.json) return console.log(asJson(name, results));
  console.log(`\n${asTable(results)}\n\n${asChart(results)}`);
}

/** @param {number} code */
async function end(code) {
  await endAll();
  process.exit(code);
}

await main().catch((error) => {
  progress(error instanceof Error ? (error.stack ?? error.message) : String(error));
  return end(1);
});
