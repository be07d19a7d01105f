// Writes docs/reference from the code: `node scripts/docs.mjs`. With `--check` it only checks that the pages are up to date.
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { runInNewContext } from 'node:vm';
import ts from 'typescript';
import { batchCodes } from '@muster/pipeline/errors';
import { engineCodes } from '@muster/workflow/errors';
import { logCodes } from '@muster/log/errors';
import { codes, defaults, largeLimits, valueLimits } from '@muster/rexi';
import { catalogue, durationBounds, sources } from '@muster/metrics';
import { queueCodes } from '@muster/queue/errors';
import { storeCodes } from '@muster/store';
import { commands, usage as musterUsage } from '@muster/cli';
import { usage } from '../lib/muster/node/bin/options.js';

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
  not_serializable: 'The message has the path of the value. See [Values](values.md).',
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
their errors are. A \`QuorumError\` also has the \`replies\` of the replicas. All three extend \`ClusterError\`, which event streams throw too.

${table(['code', 'meaning', 'what to do', 'retryable'], cluster)}

## StoreError

${explained(storeCodes)}

## QueueError

\`id\` is the job that it is about. Wrong options and values are a \`ClusterError\`, as in a call.

${explained(queueCodes)}

## EngineError

[Workflows](../guides/run-in-steps.md) and their documents throw these.

${explained(engineCodes)}

## BatchError

[Pipelines](../guides/build-a-pipeline.md) throw these.

${explained(batchCodes)}

## LogError

${explained(logCodes)}

## Errors in tests

A \`ChaosError\` says that a chaos test could not run, or found a violation. \`expectSameResult\` throws a \`DifferentResultError\`. Neither has a code.
`;
}

const number = (value) => value.toLocaleString('en');

/** Limits that no package exports: what each bounds, its file, and the name of its constant. */
const fixedLimits = [
  ['Bytes in the name of a job', 'packages/worker/src/job/load.ts', 'maxNameBytes'],
  ['Bytes in the id or key of a background job', 'features/queue/src/job-options.ts', 'maxNameBytes'],
  ['Bytes in the arguments or result of a background job', 'features/queue/src/protocol.ts', 'maxValueBytes'],
  ['Bytes that a queue keeps for completed jobs', 'features/queue/src/state/keeping.ts', 'maxKeptBytes'],
  ['Bytes of their errors, log lines and progress', 'features/queue/src/state/keeping.ts', 'maxKeptTextBytes'],
  [
    'Bytes of the log lines and progress that unfinished jobs keep between attempts',
    'features/queue/src/state/core.ts',
    'maxOpenTextBytes',
  ],
  ['The same for failed jobs, above which a queue is full', 'features/queue/src/state/core.ts', 'maxFailedTextBytes'],
  ['Log lines that a queue keeps for a job', 'features/queue/src/log-lines.ts', 'maxLines'],
  ['Bytes of those lines', 'features/queue/src/log-lines.ts', 'maxLogBytes'],
  ["Jobs in one page of a queue's list", 'features/queue/src/state/views.ts', 'maxPage'],
  ['Log lines that a workflow keeps', 'features/workflow/src/run/lines.ts', 'maxLines'],
  ['Levels of a document that are read or written at once', 'features/workflow/src/document/new-node.ts', 'maxLevels'],
  ['Bytes in the name of a log', 'libs/log/src/backend/check.ts', 'maxNameBytes'],
];

function constantIn(file, name) {
  const source = readFileSync(`${root}${file}`, 'utf8');
  const product = new RegExp(`const ${name}(?:: number)? = ([\\d_ *]+);`).exec(source)?.[1];
  return runInNewContext(product ?? fail(`${file} has no constant ${name}; correct scripts/docs.mjs.`));
}

function limits() {
  const units = { bytes: 'Bytes', items: 'Items (fields and elements)', depth: 'Levels', keyBytes: 'Bytes in a key' };
  const ofValues = Object.entries(units).map(([key, unit]) => [
    unit,
    number(largeLimits[key]),
    number(valueLimits[key]),
  ]);
  const fixed = fixedLimits.map(([what, file, name]) => [what, number(constantIn(file, name))]);
  const said = comments('packages/rexi/src/constants.ts');
  const constants = Object.entries(defaults).map(([name, value]) => [
    `\`${name}\``,
    number(value),
    said.get(name) ?? '',
  ]);
  return `# Limits

Generated from the code by \`node scripts/docs.mjs\`. You set the memory and CPU limits of jobs [yourself](../guides/isolation.md#limits).

## Values

${table(['maximum', 'arguments, results, objects on nodes', 'rows, parts, other messages'], ofValues)}

A part may have one level less. After 64 different sets of keys in a value, an object with another set counts as 9 items, plus 2 for each field.
If a long list of such objects is rejected, yield them as rows, or give them all the same keys.

## Names, queues and workflows

${table(['what', 'maximum'], fixed)}

## Constants

Times are in milliseconds, and sizes in bytes. Change them with \`connect({ constants: { lease: 2000 } })\` in a service and \`--set lease=2000\` on a node. For the lease, the
node's value counts.

${table(['name', 'default', 'meaning'], constants)}
`;
}

/** A flag that is accepted only so that existing scripts keep working. */
const idleFlag = /^ {2}--\S+(?: \S+)? +(?:changes nothing|has no effect): .*\n/gm;
const fenced = (text) => `\`\`\`\n${text.replaceAll(idleFlag, '').trimEnd()}\n\`\`\``;
/** A flag in a help text, with all lines of its description. The flags of TLS refer to each other, so they count as one. */
const flagEntry = /^TLS:\n(?: .*\n)+|^ {2}--.*\n(?: {3,}\S.*\n)*/gm;
const emptyGroup = /^\S.*:\n(?:\n|(?![^]))/gm;

function cli() {
  const helps = Object.entries(commands).map(([name, command]) => ({ name, text: `${command.help(name)}\n` }));
  const takersOf = (flag) => helps.filter(({ text }) => text.includes(flag)).map(({ name }) => `\`${name}\``);
  const flags = new Set(helps.flatMap(({ text }) => text.match(flagEntry) ?? []));
  const shared = [...flags].filter((flag) => takersOf(flag).length > 2);
  const groups = new Map();
  for (const flag of shared) {
    const takers = takersOf(flag);
    const title = takers.length === helps.length ? 'all commands' : takers.join(', ');
    groups.set(title, (groups.get(title) ?? '') + flag);
  }
  const sections = helps.map(({ name, text }) => {
    const own = text
      .replaceAll(flagEntry, (flag) => (shared.includes(flag) ? '' : flag))
      .replaceAll(emptyGroup, '')
      .replaceAll(/\n{3,}/g, '\n\n');
    return `### ${name}\n\n${fenced(own)}`;
  });
  // The sections replace the list of commands.
  const notes = musterUsage()
    .split('\n\n')
    .filter((paragraph) => !paragraph.includes('\n'));
  return `# Command line

Generated from the code by \`node scripts/docs.mjs\`.

## muster-worker

${fenced(usage())}

## muster

${fenced(notes.join('\n'))}

The commands also take the [shared flags](#shared-flags).

${sections.join('\n\n')}

## Shared flags

${Array.from(groups, ([title, text]) => `For ${title}:\n\n${fenced(text)}`).join('\n\n')}
`;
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

/** Where `Cluster.start` and its options are declared. */
const startFiles = [
  'packages/muster/src/start/start-cluster.ts',
  'packages/muster/src/start/options.ts',
  'packages/muster/src/managed/options.ts',
  'packages/worker/src/contract/reuse.ts',
];

function declared(name) {
  for (const file of startFiles) {
    const source = readFileSync(`${root}${file}`, 'utf8');
    const { statements } = ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true);
    const found = statements.find((statement) => statement.name?.text === name);
    if (found !== undefined) return found;
  }
  return fail(`None of the startFiles declares ${name}; correct scripts/docs.mjs.`);
}

/** With those that the interface inherits. */
function optionsOf(name) {
  const { members, heritageClauses = [] } = declared(name);
  const parents = heritageClauses.flatMap(({ types }) => types.map((type) => type.getText()));
  return [...members, ...parents.flatMap(optionsOf)];
}

/** The doc comment of a declaration, as paragraphs of Markdown. */
function described(declaration) {
  const [{ comment, tags = [] } = {}] = ts.getJSDocCommentsAndTags(declaration);
  const tagged = tags.map((tag) =>
    tag.tagName.text === 'example'
      ? tag.comment.replaceAll(/^/gm, '    ')
      : `${tag
          .getText()
          .replace(/^@throws/, 'Throws')
          .trimEnd()}.`,
  );
  return [comment, ...tagged].filter(Boolean).map((text) => text.replaceAll(/\s*\n \*(?: |$)/g, ' ').trimEnd());
}

function option(declaration) {
  const kinds = (declaration.type.types ?? [declaration.type]).filter((type) => type.getText() !== 'undefined');
  const shown = kinds.map((type) => (ts.isTypeLiteralNode(type) ? '{ … }' : type.getText())).join(' | ');
  const fields = kinds
    .flatMap((type) => type.members ?? [])
    .map((field) => [`- \`${field.name.text}\``, ...described(field)].join(': '));
  const paragraphs = [`### ${declaration.name.text}`, `\`${shown}\``, ...described(declaration), fields.join('\n')];
  return paragraphs.join('\n\n').trimEnd();
}

function clusterStart() {
  return `# Cluster.start

<!-- Generated by scripts/docs.mjs. -->

Its guide is [Embedding](../guides/embed-in-a-service.md). Other pages explain [lanes](../guides/write-a-job.md), [shards](../guides/scatter-gather.md) and [constants](limits.md#constants).

\`Cluster.start(jobs: string | URL, options?: StartOptions): Promise<Cluster>\`

${described(declared('startCluster')).join('\n\n')}

## Options

${optionsOf('StartOptions').map(option).join('\n\n')}
`;
}

const pages = {
  'docs/reference/cluster-start.md': clusterStart(),
  'docs/reference/errors.md': errors(),
  'docs/reference/limits.md': limits(),
  'docs/reference/cli.md': cli(),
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
