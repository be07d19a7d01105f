// Writes docs/reference from the code: `node scripts/docs.mjs`. With `--check` it only checks that the pages are up to date.
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { codes, defaults } from '../packages/rexi/dist/index.js';
import { catalogue, durationBounds, sources } from '../packages/metrics/dist/index.js';
import { queueCodes } from '../packages/queue/dist/errors.js';
import { storeCodes } from '../packages/store/dist/index.js';
import { commands, usage as musterUsage } from '../packages/muster/dist/cli/main.js';
import { usage } from '../packages/worker/dist/bin/options.js';

const root = fileURLToPath(new URL('..', import.meta.url));

/** The doc comment above each property of an object literal in a source file, by name. A comment serves its followers too. */
function comments(file) {
  const found = new Map();
  let comment = '';
  for (const line of readFileSync(`${root}${file}`, 'utf8').split('\n')) {
    const said = /^\s*\/\*\* (.*) \*\/$/.exec(line)?.[1];
    if (said !== undefined) comment = said;
    const name = /^ {2}(\w+): [\d_]+,$/.exec(line)?.[1];
    if (name !== undefined) found.set(name, comment);
  }
  return found;
}

function fail(message) {
  throw new Error(message);
}

function table(head, rows) {
  const line = (cells) => `| ${cells.map((cell) => String(cell).replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n');
}

/** What users can do about each code. */
const advice = {
  job_failed: 'See `cause`.',
  invalid_args: 'The message has the path of the wrong argument.',
  unknown_job: 'Check the name, or reload the node.',
  not_serializable: 'The message has the path of the value. See [What can travel](values.md).',
  killed: '`detail` says who it was, the message why.',
  cancelled: 'Nothing.',
  deadline: 'Raise `timeout`, or use `partial`.',
  timeout: 'Raise `messageTimeout`, or let the job call `ctx.ping()`.',
  limit: 'Raise [the limit](../guides/isolation.md#limits), or let the job use less.',
  poisoned: 'Find out why the job crashes: `muster errors` lists it.',
  overloaded: 'Try again after `retryAfter` milliseconds, or add nodes.',
  unavailable: 'Try again. If it lasts, the cause is in the message and in the log of the node.',
  maintenance: 'Try again.',
  executor_lost: 'Try again. Give a job that may crash a process of its own (`isolation`).',
  lease_lost: 'Try again.',
  fenced: 'Find out what blocked the event loop for 30 s.',
  down: 'Try again. The job may have run.',
  protocol_error: 'Report it, with the log of the node.',
  unreachable: 'Start the node, or check its address.',
  unauthorized: 'The message says whether secret or certificate is wrong.',
  version_mismatch: 'The message says what to upgrade.',
  incomplete: 'See `parts`, or use `partial`.',
  closed: 'Connect again.',
  bad_options: 'The message names the option, or a cycle of calls through an actor.',
};

function errors() {
  const cluster = Object.entries(codes).map(([code, { retryable, says }]) => [
    `\`${code}\``,
    says,
    advice[code] ?? fail(`scripts/docs.mjs has no advice for the code ${code}.`),
    retryable ? 'yes' : '',
  ]);
  const explained = (all) =>
    table(
      ['code', 'meaning', 'what to do'],
      Object.entries(all).map(([code, { says, todo }]) => [`\`${code}\``, says, todo]),
    );
  return `# Errors

Generated from the code by \`node scripts/docs.mjs\`.

## ClusterError

| field | |
| --- | --- |
| \`code\` | one of the codes below |
| \`retryable\` | another node, or the same one later, may succeed. It does not say that nothing has run |
| \`job\`, \`node\`, \`shard\`, \`ref\`, \`trace\` | what the error is about, if known |
| \`detail\` | which limit, who killed it, and so on |
| \`cause\` | the original error |

A \`JobError\` (\`job_failed\`) has the error that the job threw as its \`cause\`. A \`ScatterError\` (\`incomplete\`) has the failed \`parts\`, and is retryable if all
their errors are.

${table(['code', 'meaning', 'what to do', 'retryable'], cluster)}

## StoreError

${explained(storeCodes)}

## QueueError

\`id\` is the job that it is about. Wrong options and values are a \`ClusterError\`, as in a call.

${explained(queueCodes)}
`;
}

function options() {
  const said = comments('packages/rexi/src/constants.ts');
  const rows = Object.entries(defaults).map(([name, value]) => [
    `\`${name}\``,
    value.toLocaleString('en'),
    said.get(name) ?? '',
  ]);
  return `# Constants and options

Generated from the code by \`node scripts/docs.mjs\`.

## Constants

Times are milliseconds, sizes bytes. Set them with \`connect({ constants: { lease: 2000 } })\` in a service and \`--set lease=2000\` on a node. For the lease, the
node's value counts.

${table(['name', 'default', 'meaning'], rows)}

## muster-worker

\`\`\`
${usage()}
\`\`\`

## muster

\`\`\`
${[musterUsage(), ...commandParagraphs()].join('\n\n')}
\`\`\`
`;
}

/** A group of flags that commands share stands only with the first of them. */
function* commandParagraphs() {
  const firsts = new Map();
  for (const [name, command] of Object.entries(commands))
    for (const text of command.help(name).split('\n\n')) {
      yield firsts.has(text) ? `${text.split('\n')[0]} as for muster ${firsts.get(text)}` : text;
      if (!firsts.has(text)) firsts.set(text, name);
    }
}

function metrics() {
  const sections = Object.entries(sources).map(([source, title]) => {
    const rows = Object.entries(catalogue)
      .filter(([, { of }]) => of === source)
      .map(([name, { type, labels, help }]) => [
        `\`${name}\``,
        type,
        labels.map((label) => `\`${label}\``).join(', '),
        help,
      ]);
    return `## ${title}\n\n${table(['name', 'type', 'labels', 'meaning'], rows)}`;
  });
  return `# Metrics

Generated from the code by \`node scripts/docs.mjs\`. [Monitor a cluster](../guides/monitor-a-cluster.md) says how to read them.

A label has at most 200 values; the rest counts as \`_other\`. Histograms have the bounds ${durationBounds.join(', ')} s.

${sections.join('\n\n')}
`;
}

const pages = {
  'docs/reference/errors.md': errors(),
  'docs/reference/options.md': options(),
  'docs/reference/metrics.md': metrics(),
};
const check = process.argv.includes('--check');
for (const [path, text] of Object.entries(pages)) {
  if (!check) writeFileSync(root + path, text);
  else if (readFileSync(root + path, 'utf8') !== text) {
    console.error(`${path} is not what the code says; run: node scripts/docs.mjs`);
    process.exitCode = 1;
  }
}
