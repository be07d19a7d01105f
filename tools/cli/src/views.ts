/** Formats the answers of nodes as lines of text, for commands. */
import { duration, many, printable, shortened, table } from '@muster/base/text';
import type { Column } from '@muster/base/text';
import type { Answers, NodeFailure } from '@muster/coordinator';
import type { FailureFacts, JobFacts, NodeFacts, OperationAnswers, SessionFacts } from '@muster/rexi';

/** An item with the name of its node. */
type At<T> = T & { readonly node: string };

const jobColumns: readonly Column<At<JobFacts>>[] = [
  { head: 'REF', of: ({ ref }) => ref },
  { head: 'JOB', of: ({ job }) => job },
  { head: 'NODE', of: ({ node }) => node },
  { head: 'COORDINATOR', of: ({ name, coordinator }) => name ?? coordinator },
  { head: 'STATE', of: ({ state }) => state },
  { head: 'AGE', of: ({ age }) => duration(age), right: true },
  { head: 'ROWS', of: ({ rows }) => rows.toLocaleString('en'), right: true },
  { head: 'QUEUE', of: ({ queue }) => queue },
];

/** All jobs of all nodes, the oldest first. */
export function jobsOf({ answers }: Answers<OperationAnswers['node-jobs']>): At<JobFacts>[] {
  const all = answers.flatMap(({ node, value }) => value.jobs.map((job) => ({ node, ...job })));
  return all.sort((a, b) => b.age - a.age);
}

/** A table of at most `max` jobs, and a line that says how many more there are. */
export function jobLines(found: Answers<OperationAnswers['node-jobs']>, max: number): string[] {
  const jobs = jobsOf(found);
  const unsaid = found.answers.reduce((sum, { value }) => sum + value.more, 0);
  const more = unsaid + Math.max(0, jobs.length - max);
  if (jobs.length === 0) return [nothing('No jobs', found)];
  return [...table(jobColumns, jobs.slice(0, max)), ...(more > 0 ? [`and ${many(more, 'more job')}`] : [])];
}

/** The sentence for an empty list. It speaks only of the nodes that answered, since the others may have items. */
export function nothing(sentence: string, { answers, failures }: Answers<unknown>): string {
  if (answers.length === 0) return 'No node answered.';
  return failures.length === 0 ? `${sentence}.` : `${sentence} on the nodes that answered.`;
}

/** A node that has answered, or not. */
type NodeRow = { readonly node: string; readonly address: string } & (
  { readonly value: NodeFacts } | { readonly error: NodeFailure['error'] }
);

const nodeColumns: readonly Column<NodeRow>[] = [
  { head: 'NODE', of: ({ node }) => node },
  { head: 'ADDRESS', of: ({ address }) => address },
  { head: 'LABELS', of: (row) => ('error' in row ? '' : labelsOf(row.value)) },
  { head: 'STATE', of: (row) => ('error' in row ? row.error.code : row.value.draining ? 'draining' : 'up') },
  { head: 'JOBS', of: fact(({ jobs }) => jobs), right: true },
  { head: 'WAITING', of: fact(({ lanes }) => sum(Object.values(lanes).map(({ waiting }) => waiting))), right: true },
  { head: 'SESSIONS', of: fact(({ sessions }) => sessions), right: true },
  { head: 'CIRCUITS', of: (row) => ('error' in row ? '' : circuitsOf(row.value)) },
  { head: 'ROWS', of: fact(({ rows }) => rows), right: true },
  { head: 'OBJECTS', of: fact(({ objects }) => objects['objects'] ?? 0), right: true },
  { head: 'LOG', of: (row) => ('error' in row ? '' : row.value.logLevel) },
  { head: 'VERSION', of: (row) => ('error' in row ? '' : row.value.version) },
  { head: 'COORDINATORS', of: (row) => ('error' in row ? '' : coordinatorsOf(row.value)) },
  { head: 'UP', of: (row) => ('error' in row ? '' : duration(row.value.uptime)), right: true },
  { head: 'RELEASE', of: (row) => ('error' in row ? '' : (row.value.release ?? 'unknown')) },
];

function fact(of: (facts: NodeFacts) => number): (row: NodeRow) => string {
  return (row) => ('error' in row ? '' : of(row.value).toLocaleString('en'));
}

/** How many coordinators with a session there have opened their circuit breaker, and so prefer other nodes. */
function circuitsOf({ circuits, sessions }: NodeFacts): string {
  return circuits === 0 ? 'closed' : `${circuits} of ${sessions} open`;
}

/** `2 × 0.2.0, 1 × 0.1.0` */
function coordinatorsOf({ coordinators = {} }: NodeFacts): string {
  return Object.entries(coordinators)
    .map(([version, count]) => `${count} × ${version}`)
    .join(', ');
}

/** `rack=7 zone=a` */
function labelsOf({ labels }: NodeFacts): string {
  return Object.entries(labels)
    .map((pair) => pair.join('='))
    .sort()
    .join(' ');
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}

export function nodeLines({ answers, failures }: Answers<NodeFacts>): string[] {
  const lost = failures.map(({ node = '?', address, error }) => ({ node, address, error }));
  const releases = new Set(answers.flatMap(({ value }) => value.release ?? []));
  const mixed = releases.size > 1 ? [`The nodes run mixed releases: ${[...releases].join(', ')}.`] : [];
  const remarks = answers.flatMap(({ node, value: { reloadFailure, secrets } }) => [
    reloadFailure === undefined ? [] : `The last reload of ${node} has failed: ${reloadFailure}`,
    secrets?.fingerprints.length === 2 ? `${node} has two secrets: ${secrets.fingerprints.join(', also ')}.` : [],
    secrets?.failure === undefined ? [] : `${node} does not use its secret file. ${secrets.failure}`,
  ]);
  return [...table(nodeColumns, [...answers, ...lost]), ...[...mixed, ...remarks.flat()].map(printable)];
}

const sessionColumns: readonly Column<At<SessionFacts>>[] = [
  { head: 'COORDINATOR', of: ({ coordinator }) => coordinator },
  { head: 'NAME', of: ({ name }) => name ?? '' },
  { head: 'NODE', of: ({ node }) => node },
  { head: 'VERSION', of: ({ version }) => version ?? '' },
  { head: 'SESSION', of: ({ session }) => session, right: true },
  { head: 'STATE', of: ({ state, linked }) => (linked ? state : `${state}, no link`) },
  { head: 'GUARDIAN', of: ({ guarded }) => (guarded ? 'yes' : 'no') },
  { head: 'CIRCUIT', of: ({ circuit }) => circuit },
  { head: 'LEASE', of: ({ lease }) => duration(lease), right: true },
  { head: 'JOBS', of: ({ jobs }) => jobs.toLocaleString('en'), right: true },
];

export function sessionLines(found: Answers<OperationAnswers['node-sessions']>): string[] {
  const { answers } = found;
  const all = answers.flatMap(({ node, value }) => value.sessions.map((session) => ({ node, ...session })));
  const more = sum(answers.map(({ value }) => value.more));
  if (all.length === 0) return [nothing('No sessions', found)];
  return [...table(sessionColumns, all), ...(more > 0 ? [`and ${many(more, 'more session')}`] : [])];
}

const errorColumns: readonly Column<At<FailureFacts>>[] = [
  { head: 'AGO', of: ({ age }) => duration(age), right: true },
  { head: 'NODE', of: ({ node }) => node },
  { head: 'REF', of: ({ ref }) => ref },
  { head: 'JOB', of: ({ job }) => job },
  { head: 'CODE', of: ({ code, detail }) => shortened(detail === '' ? code : `${code} (${detail})`, 60) },
  { head: 'MESSAGE', of: ({ message }) => shortened(message, 100) },
];

export function errorsOf({ answers }: Answers<readonly FailureFacts[]>): At<FailureFacts>[] {
  const all = answers.flatMap(({ node, value }) => value.map((failure) => ({ node, ...failure })));
  return all.sort((a, b) => a.age - b.age);
}

/** The maximum number of failures that a node reports. */
const keptFailures = 100;

export function errorLines(found: Answers<readonly FailureFacts[]>): string[] {
  const all = errorsOf(found);
  if (all.length === 0) return [nothing('No job has failed', found)];
  const isFull = found.answers.some(({ value }) => value.length >= keptFailures);
  return [...table(errorColumns, all), ...(isFull ? [`Only the last ${keptFailures} of each node are listed.`] : [])];
}

/** `constants.lease = 5000`, a line each. */
export function configLines(config: Readonly<Record<string, unknown>>, within = ''): string[] {
  return Object.entries(config).flatMap(([name, value]) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      return [`${within}${name} = ${JSON.stringify(value)}`];
    return configLines(value as Record<string, unknown>, `${within}${name}.`);
  });
}
