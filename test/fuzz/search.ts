// The thread that runs the decoders. It shares what it is doing with its supervisor, which can end it in the middle of an input.
import { Coverage } from './coverage.ts';
import { getHeapStatistics } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';
import { LongRun } from '../../packages/rexi/src/testing/long-run.ts';
import { mutate } from './mutate.ts';
import type { Order, Report } from './supervise.ts';
import { links } from './targets/links.ts';
import { stored } from './targets/stored.ts';
import { texts } from './targets/texts.ts';
import { values } from './targets/values.ts';

/** Inputs have at most 16 KiB, so no decoder needs this much for one. */
const [maxCpuMs, maxBytes] = [1_000, 128 * 2 ** 20];
const runsPerTurn = 500;

const { seed, only, input, until, counters, current } = workerData as Order;
const life = new LongRun(seed);
const report = (message: Report): void => parentPort!.postMessage(message);
const known = new Set<string>();
const inherited = Reflect.ownKeys(Object.prototype).length;

const all = Object.entries({ ...values, ...links, ...stored, ...texts });
const searches = all
  .filter(([name]) => only === undefined || name === only)
  .map(([name, target]) => ({ name, target, coverage: new Coverage(), corpus: [] as Buffer[], runs: 0 }));
if (searches.length === 0) throw new Error(`Unknown target ${only}; known: ${all.map(([name]) => name).join(', ')}.`);
type Search = (typeof searches)[number];

function memory(): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return heap + external;
}

async function run(search: Search, bytes: Buffer): Promise<void> {
  current.set(bytes.subarray(0, current.length));
  counters[1] = bytes.length;
  counters[0]! += 1;
  search.runs += 1;
  const [before, began] = [memory(), process.cpuUsage()];
  try {
    await search.target.check(Buffer.from(bytes));
    if (process.cpuUsage(began).user > 1_000 * maxCpuMs) throw new Error('it is slow');
    if (memory() - before > maxBytes) throw new Error('it allocates too much');
    if (Reflect.ownKeys(Object.prototype).length !== inherited) throw new Error('Object.prototype has changed');
  } catch (error) {
    const what = String(error).split('\n')[0]!;
    const stack = (error as Error).stack?.split('\n').filter((line) => line.startsWith('    at ')) ?? [];
    // The message may quote the input, so the place tells findings apart.
    const kind = `${search.name} ${stack.slice(0, 2).join()}`;
    if (!known.has(kind))
      report({ kind, finding: [what, ...stack.slice(0, 3)].join('\n'), hex: bytes.toString('hex') });
    known.add(kind);
  }
  counters[1] = -1;
  if (search.coverage.grew()) search.corpus.push(bytes);
}

function begin(search: Search): void {
  report({ target: search.name, runs: search.runs, branches: search.coverage.branches });
}

for (const search of searches) {
  begin(search);
  const seeds = input === undefined ? await search.target.seeds(seed) : [Buffer.from(input, 'hex')];
  search.coverage.grew(); // What the encoders did to make the seeds must not count for the first of them.
  for (const each of seeds) await run(search, Buffer.from(each));
}
const end = input === undefined ? until : 0;
while (Date.now() < end) {
  // Targets with more code get more turns.
  const [one, other] = [life.pick(searches), life.pick(searches)];
  const search = life.int(4) === 0 || one.coverage.branches > other.coverage.branches ? one : other;
  begin(search);
  for (let n = 0; n < runsPerTurn; n += 1) await run(search, mutate(life.pick(search.corpus), search.corpus, life));
  await new Promise(setImmediate); // Lets the codec load its native part, as it does in a process that reads much.
}
searches.forEach(begin);
