// Runs benchmarks and writes their results into test/bench/FIGURES.md, and the most important ones into README.md:
// `npm run figures -- store call`, or all without a name. `npm run figures -- store/file` measures only what has this in its name. The pages keep the results of all else.
// `npm run figures -- --pages` measures nothing, and only writes the pages again.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const path = `${root}test/bench/FIGURES.md`;
const readme = `${root}README.md`;
const known = readdirSync(`${root}test/bench/benches`).flatMap((file) =>
  file.endsWith('.mjs') ? [file.slice(0, -4)] : [],
);

const head = `# All figures

\`npm run figures\` measures and writes this page. [Figures](../../docs/reference/figures.md) says how to read it. A ratio of 2 means that Muster is twice as
good, whether more is better or less. \`npm run bench\` also shows CPU times, each query of TPC-H, and more sizes and settings.

These results are for functions with the [isolation](../../docs/guides/isolation.md) \`shared\`, which is not the default: those with \`shared\` in their name,
\`scatter/…/processes\`, \`call/64-in-flight\`, the calls of \`gather\`, \`fairness\`, \`stream/dispatch\`, \`actors\`, and \`queue\` except \`queue/exclusive\`.

\`guides\` has short rounds, in which Muster's code is still being compiled.

A rival "from a process behind" or "and processes" hands its work to another process, as Muster does. The bare loops have no flow control, checks or resume.

`;

const [start, local, connect, none] = ['`Cluster.start`', '`Cluster.local`', '`connect`', 'no cluster'];

/** The entry that each benchmark measures. Results with one of the words in their name have another. */
const entries = {
  actors: [connect, [start, '/idle', '/send', '/copies']],
  batch: [connect, [none, '/claim', '/memory']],
  call: [connect],
  distance: [connect],
  engine: [connect],
  executors: ['the pool of a node alone', [connect, '/busy-machine']],
  fairness: [connect],
  gather: [connect],
  guides: [start],
  kill: [connect],
  ordinary: [start, [local, '/local']],
  queries: [connect, [start, '/files', '/one-node']],
  queue: [connect, [local, '/copies']],
  resume: [connect],
  rows: [connect],
  scatter: [connect],
  start: [local],
  store: [none, [connect, '/ref/', '/by-key']],
  stream: [none, [connect, '/dispatch', '/by-reference']],
  uploads: [start],
};

function entryOf(name) {
  const [usual, [other, ...words] = []] = entries[name.split('/')[0]];
  return words.some((word) => name.includes(word)) ? other : usual;
}

function entryLine(bench) {
  const [usual, [other, ...words] = []] = entries[bench];
  const named = words.map((word) => `\`${word}\``).join(', ');
  return `Entry: ${usual}${other === undefined ? '' : `, but ${other} for results with ${named}`}.`;
}

/** What most people ask first: the result for jobs with default options, its rival, and what readers call that. */
const headlines = [
  ...[
    ['Tiny jobs', 'tiny/start/rate'],
    ['Jobs that compute for 3 ms', 'compute-3ms/start/rate'],
    ['Jobs that wait for 20 ms', 'wait-20ms/start/rate'],
    ['Jobs that take 2,000 records', 'records-2000/start/rate'],
    ['Jobs that take and return 1 MB', 'bytes-1MB/start/rate'],
    ['From the start to the first result', 'idle/start/first-result'],
  ].map(([what, name]) => [what, `ordinary/${name}`, 'tinypool processes', 'tinypool']),
  ['An upload of 2 GB through a job and back', 'uploads/2GB', 'bare pipe', 'a bare pipe'],
  ['A scatter of 64 jobs over 4 nodes', 'scatter/64/exclusive', 'grpc-js and processes', 'grpc-js'],
  ['Background jobs from a backlog', 'queue/exclusive', 'BullMQ, Redis flushes every write', 'BullMQ'],
  ['Background jobs in PostgreSQL, 200 at once', 'guides/queue/postgres/many', 'Graphile Worker', 'Graphile Worker'],
  ['Durable actors in PostgreSQL, 32 calls at once', 'guides/actor/edit/many', 'pg', 'one UPDATE with pg'],
  ['Workflows in PostgreSQL, 16 at once', 'guides/workflow/run/many', 'DBOS', 'DBOS'],
  ['TPC-H as plain SQL over 4 shards', 'queries/statement/tpch', 'one DuckDB', 'one DuckDB'],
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

function headlineTable() {
  const lines = headlines.flatMap(([what, name, rival, called]) => {
    const speed = resultOf(name, rival);
    if (speed === undefined) return [];
    const memory = hasMemory.test(name) && resultOf(name.replace(/(\/rate|\/first-result)?$/, '/memory'), rival);
    const cell = (side) => (memory ? `${speed[side]}, ${memory[side]}` : speed[side]);
    return [
      `| ${what} | ${entryOf(name)} | ${cell('ours')} | ${cell('theirs')} (${called}) | ${verdict(speed.ratio)} |`,
    ];
  });
  return ['| | entry | Muster | rival | Muster is |', '| --- | --- | --- | --- | --- |', ...lines].join('\n');
}

function verdict(ratio) {
  const times = Number(Math.max(ratio, 1 / ratio).toPrecision(2));
  return times === 1 ? 'as fast' : `${times}× ${ratio > 1 ? 'faster' : 'slower'}`;
}

/** Results that say little beside their neighbours. Only `npm run bench` shows them. */
const details = [
  /^(actors|call)\/.*\/p99$/,
  /^actors\/many\/./,
  /^batch\/(.*(4units|300MB)|catalog\/10$|clear|list)/,
  /^distance\/(20ms\/|.*\/100B|.*\/1MBps)/,
  /^executors\/beside-kill/,
  /^fairness\/1-in-flight/,
  /^gather\/(hedged\/|.*\/extra|.*\/p50|memory-512)/,
  /^ordinary\/(compute-30ms|floats-1MB|shared-wait-20ms|.*\/processes$)/,
  /^ordinary\/((?!idle|tiny).*\/local|(bytes-100KB|bytes-30MB|text-1MB)\/start)\/memory/,
  /^queries\/(tpch|statement\/(ten|tpch|one-node))\/q\d/,
  /^queries\/statement\/exchange\/.*\/(busiest-bytes|through-service)/,
  /^rows\/.*4node/,
  /^store\/(memory|multi|ref|\w+\/exists|\w+\/evict)\//,
  /^store\/(.*(\/100B|\/x64|batch-64x10KB)|(lmdb|redis|nats|s3)\/.*1MB)/,
  /^stream\/(by-reference\/|overrun\/|dispatch\/100KB)/,
  // Inline jobs are off by default.
  /\/inline\/|^scatter\/\d+$/,
  // Exchanges and the start have no other figure for their speed or cost.
  /^(?!start\/|.*\/exchange\/).*\/(processor|processor-time|cpu)$/,
];

function withoutDetails(text) {
  return text.replaceAll(/^\| `(.+?)` .*\n/gm, (row, name) => (details.some((one) => one.test(name)) ? '' : row));
}

function write(page) {
  const body = known.flatMap((one) => (page.has(one) ? [`## ${one}\n\n${entryLine(one)}\n\n${page.get(one)}\n`] : []));
  writeFileSync(path, head + withoutDetails(body.join('\n')));
  const table = /^\| \| entry \| Muster .*(?:\n\|.*)*/m;
  writeFileSync(readme, readFileSync(readme, 'utf8').replace(table, headlineTable()));
}

/** The page's sections by the names of their benchmarks, without their entries. */
function sections() {
  const page = existsSync(path) ? readFileSync(path, 'utf8') : '';
  const [, ...parts] = page.replaceAll(/^Entry: .*\n/gm, '').split(/^## /m);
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

const unlisted = known.find((name) => entries[name] === undefined);
if (unlisted !== undefined) throw new Error(`Say in scripts/figures.mjs which entry "${unlisted}" measures.`);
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
