// `muster queue`: shows the queues of background jobs, and adds, retries, cancels and removes their jobs. Each entry of
// `subcommands` is one action on a queue's handle.

import { ClusterError, MusterError, wallClock } from '@muster/base';
import { badUsage, choice, group, option, whole, type Given } from '@muster/base/cli';
import { many, printable } from '@muster/base/text';
import type { Cluster } from 'muster';
import type { JobSummary } from '@muster/queue';
import { queuesAt, type Queue } from '@muster/queue/client';
import { aboutFormerQueue } from '@muster/rexi';
import { command, jsonArguments, jsonFlag, milliseconds, printSaid, type Said, type Terminal } from '../command.ts';
import { clusterOf, serviceFlags } from '../looking.ts';
import { jobLines, listLines, plain, queueLines, states, statsLines, type NamedStats } from './lines.ts';
import { Subcommands, type Subcommand } from '../subcommands.ts';

const flags = {
  ...group('Jobs', {
    state: option('STATE', `for list and remove-all: ${states.join(', ')}`, choice(states)),
    limit: option('N', 'for list: the most jobs', whole(1, 10_000_000), 50),
    job: option('JOB', 'for list, retry-all and remove-all: only jobs of this name'),
    key: option('KEY', 'for the same: only jobs with this key; for add: the key of the job'),
    delay: option('MS', 'for add: milliseconds before the job may start', whole(0)),
  }),
  timeout: option('MS', 'milliseconds for which it tries to reach a queue', milliseconds(1), 15_000),
  ...jsonFlag,
  ...serviceFlags(),
};

type Arguments = Given<typeof flags>;
type Handle = Queue<unknown>;

interface Action extends Subcommand {
  run(queue: Handle, words: readonly string[], args: Arguments): Promise<Said>;
}

const subcommands = new Subcommands<Action>('muster queue NAME', {
  '': { says: 'shows one queue with its nodes and schedules', run: ofOne },
  list: {
    says: 'lists its jobs, the newest first',
    flags: ['state', 'job', 'key', 'limit'],
    async run(queue, _, { job, key, state, limit }) {
      const jobs: JobSummary[] = [];
      for await (const one of queue.list({ job, key, state, limit: limit + 1, newest: true })) jobs.push(one);
      const hasMore = jobs.splice(limit).length > 0;
      return [
        { jobs, hasMore },
        [...listLines(jobs, wallClock()), ...(hasMore ? ['There are more: raise --limit.'] : [])],
      ];
    },
  },
  show: {
    words: 'ID',
    says: 'shows a job with its values, attempts, errors and stacks',
    async run(queue, [id = '']) {
      const job = (await queue.get(id)) ?? (await refuse(queue, id, ''));
      const values = { args: plain(job.args), progress: plain(job.progress), result: plain(job.result) };
      return [{ ...job, ...values }, jobLines(job, wallClock())];
    },
  },
  add: {
    words: 'JOB [JSON]',
    says: 'adds a job with these arguments, and prints its id',
    flags: ['key', 'delay'],
    async run(queue, [job = '', json], { key, delay }) {
      const { id } = await queue.add(job, jsonArguments(json), { key, delay });
      return [{ id }, [id]];
    },
  },
  retry: {
    words: 'ID',
    says: 'gives a failed or cancelled job all its attempts again',
    async run(queue, [id = '']) {
      if (!(await queue.retry(id))) await refuse(queue, id, 'only one that has failed or was cancelled can be retried');
      return [{ retried: 1 }, ['The job gets all its attempts again.']];
    },
  },
  'retry-all': {
    says: 'does the same for all failed jobs',
    flags: ['job', 'key'],
    async run(queue, _, { job, key }) {
      const retried = await queue.retryAll({ job, key });
      return [{ retried }, [`Retried ${many(retried, 'failed job')}.`]];
    },
  },
  cancel: {
    words: 'ID',
    says: 'cancels a job; returns when a running one is dead',
    async run(queue, [id = '']) {
      if (!(await queue.cancel(id))) await refuse(queue, id, 'it is too late to cancel it');
      return [{ cancelled: id }, ['The job is cancelled, and nothing of it runs.']];
    },
  },
  remove: {
    words: 'ID',
    says: 'removes a finished job',
    async run(queue, [id = '']) {
      // To the queue, a mistyped id is a job that is gone.
      const isKnown = await queue.get(id).then(Boolean, () => true);
      if (!isKnown || !(await queue.remove(id))) await refuse(queue, id, 'cancel it first');
      return [{ removed: id }, ['The job is removed.']];
    },
  },
  'remove-all': {
    says: 'removes all jobs of the state that --state names',
    flags: ['state', 'job', 'key'],
    async run(queue, _, { state, job, key }) {
      if (state === undefined || state === 'running')
        throw badUsage('remove-all needs --state, with any state but running.');
      const removed = await queue.removeAll({ state, job, key });
      return [{ removed }, [`Removed ${many(removed, 'job')}.`]];
    },
  },
  'run-now': {
    words: 'ID',
    says: 'ends the delay of a job',
    async run(queue, [id = '']) {
      if (!(await queue.runNow(id))) await refuse(queue, id, 'it has no delay to end');
      return [{ due: id }, ['The job is due now.']];
    },
  },
  unschedule: {
    words: 'SCHEDULE',
    says: 'removes a schedule that a service has created',
    async run(queue, [name = '']) {
      const { schedules } = await queue.stats();
      if (!schedules.some((one) => one.name === name))
        throw badUsage(`The queue has no schedule ${JSON.stringify(name)}.`);
      await queue.unschedule(name);
      return [{ removed: name }, ['The schedule is removed.']];
    },
  },
  pause: {
    says: 'starts no job until resume',
    async run(queue) {
      await queue.pause();
      return [{ isPaused: true }, ['No job starts until you resume the queue. Running ones go on.']];
    },
  },
  resume: {
    says: 'lets jobs start again',
    async run(queue) {
      await queue.resume();
      return [{ isPaused: false }, ['Jobs start again.']];
    },
  },
});

/** `muster queue`: shows and changes the queues of background jobs. */
export const queue = command({
  says: 'shows queues and their jobs; adds, retries, cancels and removes jobs; pauses a queue',
  about: 'shows the queues of background jobs, and changes them.',
  forms: { 'muster queue': 'shows all queues with their counts', ...subcommands.forms },
  flags,
  takesPositionals: true,
  async run(args, terminal) {
    const action = subcommands.find(args.words.slice(1), args.named);
    await using cluster = await clusterOf(args);
    terminal.end.addEventListener('abort', () => void cluster.close(), { once: true });
    await untilHeard(cluster, terminal);
    const problems = cluster
      .nodes()
      .flatMap(({ name, state }) =>
        state === 'up' || state === 'draining' ? [] : `The node ${name} does not answer.`,
      );
    const [name, , ...words] = args.words;
    const names = queuesAt(cluster.nodes());
    const open = (one: string): Handle => cluster.queue(one, { timeout: args.timeout });
    try {
      const former = (await formerQueues(cluster)).filter((one) => !names.includes(one));
      if (name === undefined) return print(terminal, args, await ofAll(names.map(open), former, problems), problems);
      if (former.includes(name)) throw badUsage(aboutFormerQueue(name));
      if (!names.includes(name) && problems.length === 0)
        throw badUsage(`These nodes have no queue ${JSON.stringify(name)}; they have ${names.join(', ') || 'none'}.`);
      return print(terminal, args, await action.run(open(name), words, args), []);
    } catch (error) {
      if (!(error instanceof MusterError) || error instanceof ClusterError) throw error;
      const code = error.code === 'unknown_job' ? 'bad_options' : 'unavailable';
      throw new ClusterError(code, printable([error.message, ...problems].join(' ')), { cause: error });
    }
  },
});

/**
 * Waits until all nodes are connected or have failed. `connect` waits for one node only, and others may have other
 * queues.
 */
async function untilHeard(cluster: Cluster, terminal: Terminal): Promise<void> {
  const isEarly = (): boolean => cluster.nodes().some(({ state }) => state === 'dialling' || state === 'opening');
  for (let left = 150; left > 0 && isEarly(); left -= 1) await terminal.pause(20);
}

async function formerQueues(cluster: Cluster): Promise<string[]> {
  const up = cluster.nodes().filter(({ state }) => state === 'up');
  const all = await Promise.all(up.map(({ name }) => cluster.request(name, 'stats').catch(() => ({}))));
  return [...new Set((all as { formerQueues?: string[] }[]).flatMap((one) => one.formerQueues ?? []))];
}

function print(terminal: Terminal, args: Arguments, said: Said, problems: readonly string[]): number {
  printSaid(terminal, args, said);
  for (const problem of problems) terminal.err(`muster queue: ${printable(problem)}\n`);
  return problems.length > 0 ? 1 : 0;
}

/** A queue that does not answer joins the problems, and the others are shown. */
async function ofAll(handles: readonly Handle[], former: readonly string[], problems: string[]): Promise<Said> {
  const failed = (error: unknown): undefined => void problems.push((error as Error).message);
  const queues = (await Promise.all(handles.map(async (one) => statsOf(one).catch(failed)))).flatMap(
    (one) => one ?? [],
  );
  const none = 'These nodes have no queue. A jobs module declares one with: export const NAME = queue().';
  return [
    { queues, former, failures: problems },
    [...(handles.length === 0 ? [none] : queueLines(queues)), ...former.map(aboutFormerQueue).map(printable)],
  ];
}

async function ofOne(handle: Handle): Promise<Said> {
  const stats = await statsOf(handle);
  return [stats, statsLines(stats, wallClock())];
}

async function statsOf(handle: Handle): Promise<NamedStats> {
  return { name: handle.name, ...(await handle.stats()) };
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
