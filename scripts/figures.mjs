// Runs benchmarks and writes their results into test/bench/FIGURES.md, and the most important ones into README.md and figures.md:
// `npm run figures -- store call`, or all without a name. `npm run figures -- store/file` measures only what has this in its name. The pages keep the results of all else.
// `npm run figures -- --pages` measures nothing, and only writes the pages again.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const path = `${root}test/bench/FIGURES.md`;
const headlines = `${root}docs/reference/figures.md`;
const readme = `${root}README.md`;
const known = readdirSync(`${root}test/bench/benches`).flatMap((file) =>
  file.endsWith('.mjs') ? [file.slice(0, -4)] : [],
);

const head = `# All figures

\`npm run figures\` measures and writes this page. [Figures](../../docs/reference/figures.md#how-to-read-them) says how to read it. A ratio of 2 means that Muster is twice as
good, whether more is better or less.

Many results are not for default jobs, but for another [isolation](../../docs/guides/isolation.md):

- \`inline\` jobs are off by default, and cannot be killed. They are used by results with \`inline\` in their name, by \`scatter\`
  without \`processes\` or \`exclusive\`.
- \`shared\` is the default only of generators. Functions with it are used by results with \`shared\` in their name, \`scatter/…/processes\`,
  \`call/64-in-flight\`, the calls of \`gather\`, \`fairness\`, \`stream/dispatch\`, \`actors\`, and \`queue\` except \`queue/exclusive\`.

A rival "from a process behind" or "and processes" hands its work to another process, as Muster does. The bare loops have no flow control, checks or resume.

`;

/** What most people ask first: the result for jobs with default options, its rival, and what readers call that. */
const first = [
  ...[
    ['Jobs that compute for a few ms', 'compute-3ms/start/rate'],
    ['Jobs that compute ten times as long', 'compute-30ms/start/rate'],
    ['Jobs that wait for 20 ms', 'wait-20ms/start/rate'],
    ['Jobs that take and return 1 MB', 'bytes-1MB/start/rate'],
    ['From the start to the first result', 'idle/start/first-result'],
  ].map(([what, name]) => [what, `ordinary/${name}`, 'tinypool processes', 'tinypool']),
  ['A scatter of 64 jobs over 4 nodes', 'scatter/64/exclusive', 'grpc-js and processes', 'grpc-js'],
  ['Background jobs from a backlog', 'queue/exclusive', 'BullMQ, Redis flushes every write', 'BullMQ'],
  ['TPC-H as plain SQL over 4 shards', 'queries/statement/tpch', 'one DuckDB', 'one DuckDB'],
];

const further = [
  ['One call', 'call/exclusive/p50', 'moleculer and processes', 'Moleculer with job processes'],
  [
    'Rows of 100 bytes from one node',
    'rows/100B/1node/by-row',
    'an async generator from a process behind and for await',
    'a bare WebSocket loop with a job process',
  ],
  ['Killing a busy job', 'executors/kill', 'tinypool processes', 'tinypool with processes'],
  [
    'The first 100 scatters after the start, each',
    'scatter/64/exclusive/cold',
    'grpc-js and processes',
    'grpc-js with job processes',
  ],
  ['A job of 50 ms on a busy machine', 'executors/busy-machine', 'a plain child process', 'a plain child process'],
  [
    'Rows of 10 KB from one node, read in batches',
    'rows/10KB/1node/by-batch',
    'the loop from a process behind',
    'a bare WebSocket loop with a job process',
  ],
  [
    'Objects with ten fields from one node',
    'rows/ten-fields',
    'the same with records',
    'a bare WebSocket loop with msgpackr records',
  ],
  [
    'From the start of a program to its first result',
    'start/first-result',
    'five empty processes',
    'five empty Node processes',
  ],
  [
    '64 busy jobs end after their service was killed',
    'kill/sigkill-64-spinning',
    '64 bare processes that get their signal directly',
    '64 processes, killed directly',
  ],
  [
    'Ten queries of TPC-H on four shards',
    'queries/tpch',
    'one process, combined by hand',
    'one process, combined by hand',
  ],
  ['Ten million groups', 'queries/groups', 'one process with a Map', 'one process with a Map'],
  ['A map of small items', 'queries/map', 'p-map over tinypool processes', 'p-map over tinypool processes'],
  ['Objects of 10 KB into the object server', 'store/server/put/10KB', 'ioredis', 'Redis with ioredis'],
  ['300 MB into a pipeline', 'batch/put/300MB', 'BullMQ', 'BullMQ'],
];

/** A result of the page of all beside one rival, if it has been measured. */
function resultOf(name, rival) {
  const all = [...sections().values()].join('\n').split('\n');
  const [, , ours, unit, others = ''] = all.find((row) => row.startsWith(`| \`${name}\` `))?.split(/ ?\| ?/) ?? [];
  const cell = others.split(/(?<=x\)), /).find((one) => one.startsWith(`${rival}: `));
  const [, theirs, ratio] = /: (\S+) \((\S+)x\)$/.exec(cell ?? '') ?? [];
  return ratio && { ours: `${ours} ${unit}`, theirs: `${theirs} ${unit}`, ratio: Number(ratio) };
}

/** Only these measure the memory of all processes of both sides. */
const hasMemory = /^(ordinary|scatter)\//;

function tableOf(chosen) {
  const lines = chosen.flatMap(([what, name, rival, called]) => {
    const speed = resultOf(name, rival);
    if (speed === undefined) return [];
    const memory = hasMemory.test(name) && resultOf(name.replace(/(\/rate|\/first-result)?$/, '/memory'), rival);
    const cell = (side) => (memory ? `${speed[side]}, ${memory[side]}` : speed[side]);
    return [`| ${what} | ${cell('ours')} | ${cell('theirs')} (${called}) | ${verdict(speed.ratio)} |`];
  });
  return ['| | Muster | rival | Muster is |', '| --- | --- | --- | --- |', ...lines].join('\n');
}

function verdict(ratio) {
  const times = Number(Math.max(ratio, 1 / ratio).toPrecision(2));
  return times === 1 ? 'as fast' : `${times}× ${ratio > 1 ? 'faster' : 'slower'}`;
}

function summary() {
  return `# Figures

The README has [the headline figures](../../README.md#how-fast-it-is): ordinary jobs, scatters, background jobs and SQL. These further figures are also for jobs with
default options, but some of their rivals have no job processes:

${tableOf(further)}

[All figures](../../test/bench/FIGURES.md) have more rivals and other options, with the command, date and machine of each benchmark.

## How to read them

- Each benchmark runs Muster and its rivals in turn, for several rounds, on one machine over loopback. Each figure is the median of its rounds.
- **A ratio is not the quotient of the two medians beside it.** It is the median of the ratios of the single rounds, so that a slow moment of the machine
  hits both sides alike.
- A job runs in a process of its own, so that it can be killed. Each call pays for that hop, and its cost depends on how fast the machine wakes a process.
- Short jobs that come together share that cost, since they [wait inside a few processes](../guides/isolation.md#short-jobs).
- Most of the time of a kill goes to the kernel, which frees the memory of the process. That is why kills are compared with those of plain processes.
- Jobs have their default priority. Some benchmarks set how many jobs may run at a time, and that of kills keeps three spare executors.
- The speed of this virtual machine varies severalfold, and a ratio below 1.5 can change sides between runs. Measure on your own machine with \`npm run bench -- NAME\`.
`;
}

function write(page) {
  const body = known.flatMap((one) => (page.has(one) ? [`## ${one}\n\n${page.get(one)}\n`] : [])).join('\n');
  writeFileSync(path, head + body);
  writeFileSync(headlines, summary());
  const table = /^\| \| Muster \| rival .*(?:\n\|.*)*/m;
  writeFileSync(readme, readFileSync(readme, 'utf8').replace(table, tableOf(first)));
}

/** The page's sections by the names of their benchmarks. */
function sections() {
  const [, ...parts] = existsSync(path) ? readFileSync(path, 'utf8').split(/^## /m) : [''];
  return new Map(parts.map((text) => [text.slice(0, text.indexOf('\n')), text.slice(text.indexOf('\n')).trim()]));
}

/** Two rounds of these say too little, since their processes compete for the processors. */
const noisy = ['queue', 'rows', 'call', 'scatter', 'kill', 'executors', 'start'];
/** `--quick` would make the data of these smaller. */
const large = ['queries', 'actors'];
const flagsOf = (name) => (large.includes(name) ? ['--rounds', '2'] : noisy.includes(name) ? [] : ['--quick']);

function measure(asked) {
  const [name] = asked.split('/');
  const words = [`${root}scripts/run.mjs`, 'bench', name, ...flagsOf(name), '--json'];
  if (asked !== name) words.push('--only', asked);
  const { stdout, status } = spawnSync(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  if (status !== 0) process.exit(status ?? 1);
  return JSON.parse(String(stdout));
}

const figure = (value) =>
  Math.abs(value) >= 100 ? Math.round(value).toLocaleString('en') : String(Number(value.toPrecision(3)));

function rowsOf({ name, value, unit, yardstick, ratio, others = [] }) {
  const beside = yardstick === undefined ? [] : [{ ...yardstick, ratio }, ...others];
  const cells = beside.map((one) => `${one.name}: ${figure(one.value)} (${figure(one.ratio)}x)`);
  return `| \`${name}\` | ${figure(value)} | ${unit} | ${cells.join(', ')} |`;
}

/** The section with new results. `kept`: the section whose other results stay. Each machine has a table of its own. */
function section({ bench, date, node, cores, results }, kept = '') {
  const machine = `${cores} × ${cpus()[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GiB, Node ${node.slice(1)}`;
  const tables = kept.split(/\n\n(?=`npm run bench)/);
  const own = tables.find((table) => table.includes(machine)) ?? '';
  const isOutdated = (line) => results.some(({ name }) => line.startsWith(`| \`${name}\` `));
  const others = tables
    .filter((table) => table !== own)
    .map((table) =>
      table
        .split('\n')
        .filter((line) => !isOutdated(line))
        .join('\n'),
    )
    .filter((table) => table.includes('\n| `'));
  const rows = new Map([...own.matchAll(/^\| `(.+?)` .*$/gm)].map(([row, name]) => [name, row]));
  for (const result of results) rows.set(result.name, rowsOf(result));
  const [today, [since = today]] = [date.slice(0, 10), /\d{4}-\d\d-\d\d/.exec(own) ?? []];
  return `\`npm run bench -- ${[bench, ...flagsOf(bench)].join(' ')}\`, ${since === today ? '' : `${since} to `}${today}, ${machine}.

| result | Muster | unit | compared with |
| --- | --- | --- | --- |
${[[...rows.values()].join('\n'), ...others].join('\n\n')}`;
}

const asked = process.argv.slice(2);
if (asked.includes('--pages')) {
  write(sections());
  process.exit(0);
}
const unknown = asked.find((name) => !known.includes(name.split('/')[0]));
if (unknown !== undefined) {
  console.error(`There is no benchmark "${unknown}"; there are ${known.join(', ')}.`);
  process.exit(2);
}
const page = sections();
for (const one of asked.length > 0 ? asked : known) {
  const [name] = one.split('/');
  page.set(name, section(measure(one), one === name ? '' : page.get(name)));
  write(page);
}
