import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';

/** What the searching thread is to do. */
export interface Order {
  readonly seed: number;
  readonly only: string | undefined;
  /** The only input to try, in hexadecimal. */
  readonly input: string | undefined;
  readonly until: number;
  /** Shared memory: the number of runs and the length of the current input (-1: none), and that input. */
  readonly counters: Float64Array;
  readonly current: Uint8Array;
}

export type Report =
  | { readonly target: string; readonly runs: number; readonly branches: number }
  | { readonly kind: string; readonly finding: string; readonly hex: string };

/** Processor time, because a busy machine may not run the thread at all for long. */
const hangSeconds = 20;
const cpuSeconds = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;

/** Searches until the time is over, with a new thread after each hang or crash. Returns the exit code. */
export async function supervise(args: string[], searchFile: string): Promise<number> {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({ args, options: { minutes: text, seed: text, only: text, input: text } });
  const [minutes, seed] = [Number(values.minutes ?? 1), Number(values.seed ?? randomInt(1, 2 ** 31))];
  if (!(minutes > 0) || !Number.isInteger(seed) || (values.input !== undefined && values.only === undefined)) {
    console.error('Usage: npm run fuzz -- [--minutes 60] [--seed INTEGER] [--only TARGET [--input HEX]]');
    return 2;
  }
  const began = Date.now();
  const order: Order = {
    seed,
    only: values.only,
    input: values.input,
    until: began + 60_000 * minutes,
    counters: new Float64Array(new SharedArrayBuffer(16)),
    current: new Uint8Array(new SharedArrayBuffer(65_536)),
  };
  const tally = new Tally(order.counters, began);
  console.log(`Seed ${seed}, ${minutes} minutes.`);
  const progress = setInterval(() => console.log(tally.summary()), 60_000);
  try {
    for (let life = 0; !(await search(searchFile, { ...order, seed: seed + life }, tally)); life += 1)
      if (order.input !== undefined || Date.now() >= order.until) break;
  } finally {
    clearInterval(progress);
  }
  console.table(Object.fromEntries(tally.targets));
  console.log(tally.summary());
  return tally.findings.size > 0 ? 1 : 0;
}

/** Runs one thread. False: it hung or crashed on an input. */
function search(file: string, order: Order, tally: Tally): Promise<boolean> {
  const { counters, current } = order;
  counters[1] = -1;
  const thread = new Worker(file, { workerData: order, resourceLimits: { maxOldGenerationSizeMb: 512 } });
  let last = { runs: counters[0], cpu: cpuSeconds() };
  const found = (finding: string): void => {
    const hex = Buffer.from(current.subarray(0, counters[1])).toString('hex');
    tally.take({ kind: `${tally.target} ${finding}`, finding, hex });
  };
  const watch = setInterval(() => {
    if (counters[0] !== last.runs || counters[1] === -1) last = { runs: counters[0], cpu: cpuSeconds() };
    if (cpuSeconds() - last.cpu < hangSeconds) return;
    found('it hangs');
    void thread.terminate();
  }, 1_000);
  return new Promise<boolean>((resolve, reject) => {
    thread.on('message', (report: Report) => tally.take(report));
    thread.on('error', (error) => (counters[1] === -1 ? reject(error) : found(String(error))));
    thread.on('exit', (code) => resolve(code === 0));
  }).finally(() => clearInterval(watch));
}

class Tally {
  target = '';
  readonly targets = new Map<string, { runs: number; branches: number }>();
  readonly findings = new Set<string>();
  readonly #counters: Float64Array;
  readonly #began: number;

  constructor(counters: Float64Array, began: number) {
    this.#counters = counters;
    this.#began = began;
  }

  take(report: Report): void {
    if ('target' in report) {
      this.target = report.target;
      this.targets.set(report.target, { runs: report.runs, branches: report.branches });
    } else if (!this.findings.has(report.kind)) {
      this.findings.add(report.kind);
      console.log(
        `FOUND in ${this.target}: ${report.finding}\n    npm run fuzz -- --only ${this.target} --input=${report.hex}`,
      );
    }
  }

  summary(): string {
    const minutes = ((Date.now() - this.#began) / 60_000).toFixed(1);
    const branches = [...this.targets.values()].reduce((sum, target) => sum + target.branches, 0);
    return `${minutes} min, ${cpuSeconds().toFixed(0)} s of processor time: ${this.#counters[0]} runs, ${branches} branches, ${this.findings.size} findings`;
  }
}
