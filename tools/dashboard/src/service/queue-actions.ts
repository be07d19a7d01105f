// The actions on queues. A change of many jobs has two: the page selects them before it asks the operator, and then names each.
import { badOptions } from '@muster/base';
import type { JobState } from '@muster/queue';
import { changeJobs, queuesAt, selectJobs, type JobChange, type Queue, type SelectedJob } from '@muster/queue/client';
import { changeableIn, maxChangedJobs } from '../wire/actions.ts';
import type { Changed, Done, Selected } from '../wire/answers.ts';
import type { ServiceCluster } from './cluster.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Pauses or resumes a queue. @throws ClusterError `bad_options` */
export async function actOnQueue(cluster: ServiceCluster, fields: Fields): Promise<Done> {
  const { op, queue: name } = fields;
  if (op !== 'pause' && op !== 'resume') throw badOptions('op must be pause or resume.');
  await queueOf(cluster, fields)[op]();
  const jobs = `of ${String(name)}`;
  return { text: op === 'pause' ? `No job ${jobs} starts until you resume it.` : `Jobs ${jobs} start again.` };
}

/** Lists the jobs that match the filters. @throws ClusterError `bad_options` */
export async function select(cluster: ServiceCluster, fields: Fields): Promise<Selected> {
  const [job, key, search] = ['job', 'key', 'search'].map((name) => textOf(fields, name));
  const { state } = changeOf(fields);
  return { jobs: await selectJobs(queueOf(cluster, fields), { state, job, key, search, searchesKeys: true }) };
}

/** Changes the jobs that are named, and no other. @throws ClusterError `bad_options` */
export async function change(cluster: ServiceCluster, fields: Fields): Promise<Changed> {
  const { jobs } = fields;
  if (!Array.isArray(jobs) || jobs.length > maxChangedJobs || !jobs.every(isSelected))
    throw badOptions(`jobs must be a list of at most ${maxChangedJobs} pairs of an id and a time.`);
  const { op, state } = changeOf(fields);
  const queue = queueOf(cluster, fields);
  const id = textOf(fields, 'id');
  // A job that the operator has picked by itself is meant also if it has started since.
  if (op === 'cancel' && id !== undefined) return { count: Number(await queue.cancel(id)) };
  return { count: await changeJobs(queue, op, state, jobs) };
}

function queueOf(cluster: ServiceCluster, fields: Fields): Queue {
  const name = textOf(fields, 'queue') ?? '';
  if (!queuesAt(cluster.nodes()).includes(name))
    throw badOptions(`queue must be the name of a queue that this service reaches; got ${JSON.stringify(name)}.`);
  return cluster.queue(name, { timeout: 10_000 }) as Queue;
}

function changeOf(fields: Fields): { readonly op: JobChange; readonly state: JobState } {
  const op = textOf(fields, 'op') ?? '';
  if (!isChange(op)) throw badOptions(`op must be ${Object.keys(changeableIn).join(', ')}.`);
  const state = changeableIn[op].find((one) => one === fields['state']);
  if (state === undefined) throw badOptions(`For ${op}, state must be ${changeableIn[op].join(', ')}.`);
  return { op, state };
}

function textOf(fields: Fields, name: string): string | undefined {
  const { [name]: value = '' } = fields;
  if (typeof value !== 'string') throw badOptions(`${name} must be a string.`);
  return value || undefined;
}

function isChange(op: string): op is JobChange {
  return Object.hasOwn(changeableIn, op);
}

function isSelected(job: unknown): job is SelectedJob {
  return Array.isArray(job) && typeof job[0] === 'string' && typeof job[1] === 'number';
}
