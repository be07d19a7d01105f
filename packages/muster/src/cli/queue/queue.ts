import { ClusterError, MusterError, wallClock } from '@muster/base';
import { badUsage, badValue } from '@muster/base/cli';
import { many, printable } from '@muster/base/text';
import type { Cluster } from '@muster/coordinator';
import type { JobState, JobSummary } from '@muster/queue';
import { queuesAt, type Queue } from '@muster/queue/client';
import { jsonArguments, read, type Arguments } from '../arguments.ts';
import type { Command, Terminal } from '../command.ts';
import { clusterOf, printJson } from '../looking.ts';
import { jobLines, listLines, plain, queueLines, states, statsLines, type NamedStats } from './lines.ts';

/** What to print: as JSON, and for people. */
type Said = readonly [json: unknown, lines: readonly string[]];
type Handle = Queue<unknown>;

interface Action {
  /** The words behind the verb. Those in brackets may be left out. */
  readonly words: readonly string[];
  readonly options?: readonly string[];
  run(queue: Handle, words: readonly string[], args: Arguments): Promise<Said>;
}

const actions: Readonly<Record<string, Action>> = {
  list: {
    words: [],
    options: ['state', 'job', 'key', 'limit'],
    async run(queue, _, args) {
      const [state, limit = 50] = [args.text('state') as JobState | undefined, args.whole('limit', 1, 10_000_000)];
      if (state !== undefined && !states.includes(state))
        throw badValue('state', state, `it must be one of ${states.join(', ')}`);
      const jobs: JobSummary[] = [];
      for await (const job of queue.list({ ...filterOf(args), state, limit: limit + 1, newest: true })) jobs.push(job);
      const hasMore = jobs.splice(limit).length > 0;
      return [
        { jobs, hasMore },
        [...listLines(jobs, wallClock()), ...(hasMore ? ['There are more: raise --limit.'] : [])],
      ];
    },
  },
  show: {
    words: ['ID'],
    async run(queue, [id = '']) {
      const job = (await queue.get(id)) ?? (await refuse(queue, id, ''));
      const values = { args: plain(job.args), progress: plain(job.progress), result: plain(job.result) };
      return [{ ...job, ...values }, jobLines(job, wallClock())];
    },
  },
  add: {
    words: ['JOB', '[JSON]'],
    options: ['key', 'delay'],
    async run(queue, [job = '', json], args) {
      const options = { key: args.text('key'), delay: args.whole('delay', 0, Number.MAX_SAFE_INTEGER) };
      const { id } = await queue.add(job, json === undefined ? undefined : jsonArguments(json), options);
      return [{ id }, [id]];
    },
  },
  retry: {
    words: ['ID'],
    async run(queue, [id = '']) {
      if (!(await queue.retry(id))) await refuse(queue, id, 'only one that has failed or was cancelled can be retried');
      return [{ retried: 1 }, ['The job gets all its attempts again.']];
    },
  },
  'retry-all': {
    words: [],
    options: ['job', 'key'],
    async run(queue, _, args) {
      const retried = await queue.retryAll(filterOf(args));
      return [{ retried }, [`Retried ${many(retried, 'failed job')}.`]];
    },
  },
  cancel: {
    words: ['ID'],
    async run(queue, [id = '']) {
      if (!(await queue.cancel(id))) await refuse(queue, id, 'it is too late to cancel it');
      return [{ cancelled: id }, ['The job is cancelled, and nothing of it runs.']];
    },
  },
  remove: {
    words: ['ID'],
    async run(queue, [id = '']) {
      // To the queue, a mistyped id is a job that is gone.
      const isKnown = await queue.get(id).then(Boolean, () => true);
      if (!isKnown || !(await queue.remove(id))) await refuse(queue, id, 'cancel it first');
      return [{ removed: id }, ['The job is removed.']];
    },
  },
  pause: {
    words: [],
    async run(queue) {
      await queue.pause();
      return [{ isPaused: true }, ['No job starts until you resume the queue. Running ones go on.']];
    },
  },
  resume: {
    words: [],
    async run(queue) {
      await queue.resume();
      return [{ isPaused: false }, ['Jobs start again.']];
    },
  },
};

const ofActions = ['state', 'job', 'key', 'limit', 'delay'];
const texts = ['nodes', 'secret', 'tls-ca', 'tls-cert', 'tls-key', 'tls-pin', 'timeout', ...ofActions];

export const queue: Command = {
  says: 'shows queues and their jobs; adds, retries, cancels and removes jobs; pauses a queue',
  usage: `muster queue: shows the queues of background jobs, and changes them.

  muster queue --nodes A,B --secret FILE     all queues with their counts
  muster queue NAME …                        one queue with its nodes and schedules
  muster queue NAME list …                   its jobs, the newest first [--state STATE] [--job JOB] [--key KEY] [--limit N]
  muster queue NAME show ID …                a job with its values, attempts, errors and stacks
  muster queue NAME add JOB [JSON] …         adds a job with these arguments, and prints its id [--key KEY] [--delay MS]
  muster queue NAME retry ID …               gives a failed or cancelled job all its attempts again
  muster queue NAME retry-all …              the same for all failed jobs [--job JOB] [--key KEY]
  muster queue NAME cancel ID …              cancels a job; returns when a running one is dead
  muster queue NAME remove ID …              removes a finished job
  muster queue NAME pause …                  starts no job until resume
  muster queue NAME resume …

  --nodes A,B          addresses of all nodes that have the queue, as services name them; or file:PATH, or dns:NAME
  --secret FILE        file (mode 0600) with the cluster secret; - reads it from standard input
  --tls-ca FILE, --tls-cert FILE, --tls-key FILE, --tls-pin A,B
                       certificates for wss:// nodes; yours must have OU=coordinator (see muster certs)
  --state STATE        ${states.join(', ')}
  --limit N            the most jobs in a list (default 50)
  --timeout MS         milliseconds for which it tries to reach a queue (default 15000)
  --json               for scripts: one JSON document
  --help`,
  async run(argv, terminal) {
    const options = Object.fromEntries(texts.map((name) => [name, 'text'] as const));
    const args = read(argv, { ...options, json: 'switch', help: 'switch' }, 'words');
    const action = actionOf(args);
    const timeout = args.whole('timeout', 1, 2 ** 31 - 1) ?? 15_000;
    await using cluster = await clusterOf(args, { reminders: false });
    terminal.end.addEventListener('abort', () => void cluster.close(), { once: true });
    await untilHeard(cluster, terminal);
    const problems = cluster
      .nodes()
      .flatMap(({ name, state }) =>
        state === 'up' || state === 'draining' ? [] : `The node ${name} does not answer.`,
      );
    const [name, , ...words] = args.words;
    const names = queuesAt(cluster.nodes());
    const open = (one: string): Handle => cluster.queue(one, { timeout });
    try {
      if (name === undefined) return print(terminal, args, await ofAll(names.map(open), problems), problems);
      if (!names.includes(name) && problems.length === 0)
        throw badUsage(`These nodes have no queue ${JSON.stringify(name)}; they have ${names.join(', ') || 'none'}.`);
      const handle = open(name);
      return print(terminal, args, await (action?.run(handle, words, args) ?? ofOne(handle)), []);
    } catch (error) {
      if (!(error instanceof MusterError) || error instanceof ClusterError) throw error;
      const code = error.code === 'unknown_job' ? 'bad_options' : 'unavailable';
      throw new ClusterError(code, printable([error.message, ...problems].join(' ')), { cause: error });
    }
  },
};

/** @throws ClusterError `bad_options` for words and options that the action does not take */
function actionOf(args: Arguments): Action | undefined {
  const [, verb, ...words] = args.words;
  const action = verb !== undefined && Object.hasOwn(actions, verb) ? actions[verb] : undefined;
  if (verb !== undefined && action === undefined)
    throw badUsage(
      `Behind the name of the queue may be ${Object.keys(actions).join(', ')}; got ${JSON.stringify(verb)}.`,
    );
  const { words: form = [], options = [] } = action ?? {};
  if (words.length > form.length || words.length < form.filter((word) => !word.startsWith('[')).length)
    throw badUsage(`Write it as: muster queue NAME ${[verb, ...form].join(' ')} (see --help).`);
  const stray = ofActions.find((name) => args.text(name) !== undefined && !options.includes(name));
  if (stray === undefined) return action;
  const verbs = Object.keys(actions).filter((one) => actions[one]?.options?.includes(stray));
  throw badUsage(`--${stray} is an option of ${verbs.join(', ')} (see --help).`);
}

/** `connect` waits for one node only, and another may have other queues. */
async function untilHeard(cluster: Cluster, terminal: Terminal): Promise<void> {
  const isEarly = (): boolean => cluster.nodes().some(({ state }) => state === 'dialling' || state === 'opening');
  for (let left = 150; left > 0 && isEarly(); left -= 1) await terminal.pause(20);
}

function print(terminal: Terminal, args: Arguments, [json, lines]: Said, problems: readonly string[]): number {
  if (args.is('json')) printJson(terminal, json);
  else terminal.out(`${lines.join('\n')}\n`);
  for (const problem of problems) terminal.err(`muster queue: ${printable(problem)}\n`);
  return problems.length > 0 ? 1 : 0;
}

/** A queue that does not answer joins the problems, and the others are shown. */
async function ofAll(handles: readonly Handle[], problems: string[]): Promise<Said> {
  const failed = (error: unknown): undefined => void problems.push((error as Error).message);
  const queues = (await Promise.all(handles.map(async (one) => statsOf(one).catch(failed)))).flatMap(
    (one) => one ?? [],
  );
  const none = 'These nodes have no queue. A jobs module declares one with: export const NAME = queue().';
  return [{ queues, failures: problems }, handles.length === 0 ? [none] : queueLines(queues)];
}

async function ofOne(handle: Handle): Promise<Said> {
  const stats = await statsOf(handle);
  return [stats, statsLines(stats, wallClock())];
}

async function statsOf(handle: Handle): Promise<NamedStats> {
  return { name: handle.name, ...(await handle.stats()) };
}

function filterOf(args: Arguments): { readonly job: string | undefined; readonly key: string | undefined } {
  return { job: args.text('job'), key: args.text('key') };
}

/** Says why nothing was done to a job. */
async function refuse(handle: Handle, id: string, why: string): Promise<never> {
  const job = await handle.get(id);
  const text =
    job === undefined
      ? `The queue has no job ${JSON.stringify(id)}: it was never added, or has been removed.`
      : `The job is in the state ${job.state}: ${why}.`;
  throw new ClusterError('unavailable', text);
}
