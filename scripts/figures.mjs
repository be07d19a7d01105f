// Runs benchmarks and writes their results into docs/reference/all-figures.md, and the most important ones into figures.md:
// `npm run figures -- store call`, or all without a name. `npm run figures -- store/file` measures only what has this in its name. The pages keep the results of all else.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const path = `${root}docs/reference/all-figures.md`;
const headlines = `${root}docs/reference/figures.md`;
const known = readdirSync(`${root}test/bench/benches`).flatMap((file) =>
  file.endsWith('.mjs') ? [file.slice(0, -4)] : [],
);

const head = `# All figures

\`npm run figures\` measures and writes this page. Each benchmark runs Muster and what it is compared with in turn, over loopback; the figures are
medians. A ratio of 2 means that Muster is twice as good, whether more is better or less. Machines differ, so compare ratios, and measure on your own.

`;

/** What most people ask first, and the result that answers it. */
const first = {
  'Rows of 100 bytes from one node, read one by one': 'rows/100B/1node/by-row',
  'Rows of 10 KB from one node, read in batches': 'rows/10KB/1node/by-batch',
  'Objects with ten fields from one node': 'rows/ten-fields',
  'One call at a time': 'call/shared/p50',
  'Calls, 64 at a time': 'call/64-in-flight',
  'One answer from each of 64 parts': 'scatter/64',
  'From the start of a program to its first result on a node of its own': 'start/first-result',
  'A killed job is dead': 'executors/kill',
  '64 jobs that never rest are gone after their service was killed': 'kill/sigkill-64-spinning',
  'Objects of 10 KB put into an object server': 'store/server/put/10KB',
  'Background jobs that are added and worked off': 'queue/add-and-work',
  '10 KB events as jobs': 'stream/dispatch/10KB',
  '300 MB into a batch': 'batch/put/300MB',
};

const short = `# Figures

Each benchmark runs Muster and what it is compared with in turn, on one machine over loopback; the figures are medians. A ratio of 2 means that Muster
is twice as good, whether more is better or less. Machines differ, so compare ratios, and measure on your own with \`npm run bench -- NAME\`.

`;

/** The first figures, taken from the page of all. */
function summary() {
  const rows = new Map(
    [...sections().values()].flatMap((text) =>
      [...text.matchAll(/^\| `([^`]+)` \| (.*)$/gm)].map(([, name, rest]) => [name, rest]),
    ),
  );
  const lines = Object.entries(first).flatMap(([what, name]) =>
    rows.has(name) ? [`| ${what} | ${rows.get(name)}`] : [],
  );
  return `${short}| | Muster | unit | compared with |
| --- | --- | --- | --- |
${lines.join('\n')}

A job runs in a process of its own, so that it can be killed. What is "from a process behind" pays for that third process too, and has
no credit, checks or resume. The ratio of a single call depends on how fast the machine wakes a process.
Ending a process is mostly the kernel freeing its memory, which the bare processes show.

[All figures](all-figures.md) have the date and machine of each benchmark.
`;
}

/** The page's sections by the names of their benchmarks. */
function sections() {
  const [, ...parts] = existsSync(path) ? readFileSync(path, 'utf8').split(/^## /m) : [''];
  return new Map(parts.map((text) => [text.slice(0, text.indexOf('\n')), text.slice(text.indexOf('\n')).trim()]));
}

/** Two rounds of these say too little, since their processes compete for the processors. */
const noisy = ['queue', 'rows', 'call', 'scatter', 'kill', 'executors', 'start'];
const flagsOf = (name) => (noisy.includes(name) ? [] : ['--quick']);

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

/** The section with new results. `kept`: the section whose other results stay. */
function section({ bench, date, node, cores, results }, kept = '') {
  const machine = `${cores} × ${cpus()[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GiB, Node ${node.slice(1)}`;
  const rows = new Map([...kept.matchAll(/^\| `(.+?)` .*$/gm)].map(([row, name]) => [name, row]));
  for (const result of results) rows.set(result.name, rowsOf(result));
  const [today, [since = today]] = [date.slice(0, 10), /\d{4}-\d\d-\d\d/.exec(kept) ?? []];
  return `\`npm run bench -- ${[bench, ...flagsOf(bench)].join(' ')}\`, ${since === today ? '' : `${since} to `}${today}, ${machine}.

| result | Muster | unit | compared with |
| --- | --- | --- | --- |
${[...rows.values()].join('\n')}`;
}

const asked = process.argv.slice(2);
const unknown = asked.find((name) => !known.includes(name.split('/')[0]));
if (unknown !== undefined) {
  console.error(`There is no benchmark "${unknown}"; there are ${known.join(', ')}.`);
  process.exit(2);
}
const page = sections();
for (const one of asked.length > 0 ? asked : known) {
  const [name] = one.split('/');
  page.set(name, section(measure(one), one === name ? '' : page.get(name)));
  const body = known.flatMap((one) => (page.has(one) ? [`## ${one}\n\n${page.get(one)}\n`] : [])).join('\n');
  writeFileSync(path, head + body);
  writeFileSync(headlines, summary());
}
