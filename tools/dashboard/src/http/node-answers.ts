/**
 * Asks the nodes for the page's lists (jobs, streams, errors, objects, parts), and merges their answers into
 * one.
 */
import type { Answers, NodeFailure } from '@muster/coordinator';
import type { FailureFacts, FailureGroup, JobFacts, PartFacts } from '@muster/rexi';
import { maxListed } from '@muster/rexi';
import type { Source } from '../source.ts';
import { nameOf } from '../watch/node-watch.ts';
import type { Watcher } from '../watch/watcher.ts';
import type { At, ErrorInfo, FailureInfo, JobInfo, Listed, Missing, ObjectsInfo, OfNode } from '../wire/answers.ts';

interface Asked {
  readonly source: Source;
  readonly watcher: Pick<Watcher, 'look'>;
  readonly now: () => number;
  readonly format: (message: string) => string;
  readonly showJobData?: boolean;
}

/** How many entries a list has at most. */
export const maxShown = 200;

/** Only the node that the query names, as the page shows it. One that was never reached has no name but its address. */
export function only(
  { watcher }: Pick<Asked, 'watcher'>,
  query: URLSearchParams,
): { readonly only?: readonly string[] } {
  const name = query.get('node');
  if (name === null || name === '') return {};
  return { only: [watcher.look().nodes.find(({ id }) => id === name)?.address ?? name] };
}

export async function jobs(asked: Asked, query: URLSearchParams): Promise<Listed<JobInfo>> {
  const { source, now } = asked;
  const [job, coordinator] = [query.get('job') || undefined, query.get('coordinator') || undefined];
  const search = query.get('search')?.toLowerCase() ?? '';
  const found = await source.jobs({
    limit: search === '' ? 1_000 : maxListed,
    job,
    coordinator,
    ...only(asked, query),
  });
  const fits = ({ ref, job: name, name: client = '', trace = '', state }: JobFacts): boolean =>
    [ref, name, client, trace, state].some((text) => text.toLowerCase().includes(search));
  const oldest = jobsOf(found)
    .filter(fits)
    .sort((a, b) => b.age - a.age);
  if (search === '') return listed(found, oldest, now(), unasked(found));
  const unsearched = found.answers
    .filter(({ value }) => value.more > 0)
    .map(({ node }) => ({ node: `the newest jobs of ${node}`, why: `Only the oldest ${maxListed} are searched.` }));
  const shown = listed(found, oldest, now());
  return { ...shown, missing: [...shown.missing, ...unsearched] };
}

/** The jobs that yield rows, those with the most unread bytes first. */
export async function streams({ source, now }: Asked): Promise<Listed<JobInfo>> {
  const found = await source.jobs({ limit: 1_000, sort: 'open' });
  const fullest = jobsOf(found)
    .filter(isStream)
    .sort((a, b) => (b.open?.bytes ?? 0) - (a.open?.bytes ?? 0));
  // A node names its streams first, so it has left out none if it has named another job.
  const answers = found.answers.filter(({ value }) => value.jobs.every(isStream));
  return listed(found, fullest, now(), unasked({ ...found, answers }));
}

function isStream({ window }: JobFacts): boolean {
  return window !== undefined;
}

function jobsOf({ answers }: Answers<{ readonly jobs: readonly JobFacts[] }>): JobInfo[] {
  return answers.flatMap(({ node, value }) => value.jobs.map((one) => ({ ...one, node })));
}

export async function errors(asked: Asked, query: URLSearchParams): Promise<Listed<ErrorInfo>> {
  const { source, now, format } = asked;
  const search = query.get('search') || undefined;
  const none = { answers: [], failures: [] };
  const found = search === undefined ? await source.failures(only(asked, query)) : none;
  const latest = search === undefined ? none : await source.errors({ search, ...only(asked, query) });
  const all = [
    ...found.answers.flatMap(({ node, value }) => value.failures.map((failure) => ({ node, failure }))),
    ...latest.answers.flatMap(({ node, value }) => value.map((one) => ({ node, failure: groupOf(one) }))),
  ];
  const groups = new Map<string, ErrorInfo>();
  for (const { node, failure } of all) {
    const { job, code, text, example } = failure;
    const key = `${job}\n${code}\n${text}`;
    const known = groups.get(key);
    const shown = { ...failure, text: format(text), example: { ...example, message: format(example.message) } };
    groups.set(key, known === undefined ? { ...shown, nodes: [node] } : joined(known, { ...shown, nodes: [node] }));
  }
  const newest = [...groups.values()].sort((a, b) => a.last - b.last);
  const failures = [...found.failures, ...latest.failures];
  return listed({ ...found, failures }, newest, now(), unasked(found));
}

/** `ref` names the failure. The items of a batch share theirs, so the beginning of its `message` tells them apart. */
export async function failure(asked: Asked, query: URLSearchParams): Promise<FailureInfo> {
  const ref = query.get('ref') ?? '';
  // Half of an emoji at the end arrives as U+FFFD.
  const message = (query.get('message') ?? '').replace(/\uFFFD$/, '');
  const find = async (search: string): Promise<At<FailureFacts>[]> => {
    const { answers } = await asked.source.errors({ search });
    return answers.flatMap(({ node, value }) => value.map((one) => ({ ...formatted(one, asked), node })));
  };
  const named = await find(ref);
  const found = named.find((one) => one.ref === ref && one.message.startsWith(message));
  const series = found?.attempt?.series ?? ref;
  const attempts = (series === ref ? named : await find(series))
    .filter((one) => (one.attempt?.series ?? one.ref) === series && (one.ref !== ref || one.message === found?.message))
    .sort((a, b) => b.age - a.age)
    .slice(-maxShown)
    .map(({ ref: own, node, code, message: text, age, attempt }) => ({
      ref: own,
      node,
      code,
      message: text,
      age,
      attempt,
    }));
  return { failure: found, attempts };
}

/** Redacts all texts of a failure, since each may repeat the message. */
function formatted(one: FailureFacts, { format, showJobData }: Asked): FailureFacts {
  const { message, stack, causes, lines, args } = one;
  return {
    ...one,
    message: format(message),
    stack: stack && format(stack),
    causes: causes?.map((cause) => format(cause)),
    lines: showJobData ? lines?.map((line) => format(line)) : undefined,
    args: showJobData ? args && format(args) : undefined,
  };
}

/** A group of one failure, since a search returns failures ungrouped. */
function groupOf({ ref, job, code, message, age }: FailureFacts): FailureGroup {
  const text = message.replaceAll(/\d+/g, '#');
  return { job, code, text, count: 1, first: age, last: age, example: { ref, message } };
}

function joined(one: ErrorInfo, other: ErrorInfo): ErrorInfo {
  return {
    ...one,
    count: one.count + other.count,
    first: Math.max(one.first, other.first),
    last: Math.min(one.last, other.last),
    nodes: [...new Set([...one.nodes, ...other.nodes])],
    example: other.last < one.last ? other.example : one.example,
  };
}

export async function objects(asked: Asked, query: URLSearchParams): Promise<Listed<ObjectsInfo>> {
  const { source, now } = asked;
  const found = await source.objects({ limit: 100, ...only(asked, query) });
  const all = found.answers.map(({ node, value }) => ({ ...value, node }));
  const largest = all.sort((a, b) => b.bytes - a.bytes);
  return listed(found, largest, now());
}

export async function parts(asked: Asked, query: URLSearchParams): Promise<OfNode<readonly PartFacts[]>> {
  const { source, format } = asked;
  const shown = (part: PartFacts): PartFacts => ({
    ...part,
    // That of an actor is `kind/key`.
    id: part.id.replace(/(?<=\/).+/s, (key) => format(key)),
    cause: part.cause && format(part.cause),
    children: part.children?.map(shown),
  });
  const { value, missing } = ofNode(await source.tree(only(asked, query)));
  return { value: value?.map(shown), missing };
}

/** The answer of the one node that was asked. */
export function ofNode<T>(found: Answers<T>): OfNode<T> {
  return { value: found.answers[0]?.value, missing: missingOf(found.failures) };
}

function listed<T>(found: Answers<unknown>, all: readonly T[], now: number, left = 0): Listed<T> {
  const list = all.slice(0, maxShown);
  return { now: Math.round(now), list, more: all.length - list.length + left, missing: missingOf(found.failures) };
}

/** Entries that nodes have left out. */
function unasked({ answers }: Answers<{ readonly more: number }>): number {
  return answers.reduce((sum, { value }) => sum + value.more, 0);
}

export function missingOf(failures: readonly NodeFailure[]): Missing[] {
  return failures.map(({ node, address, error }) => ({
    node: node ?? nameOf(address),
    why: error.text.replace(`${address} cannot be reached: `, ''),
  }));
}
