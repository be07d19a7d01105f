// The action `queue`: pauses or resumes a queue, or changes one of its jobs or all that match.
import { badOptions } from '@muster/base';
import { many } from '@muster/base/text';
import { changeJobs, queuesAt, type JobChange, type Queue } from '@muster/queue/client';
import { changeableIn } from '../wire/actions.ts';
import type { ServiceCluster } from './cluster.ts';

type Fields = Readonly<Record<string, unknown>>;

const results: Readonly<Record<JobChange, string>> = {
  retry: 'retried',
  'run-now': 'brought forward',
  cancel: 'cancelled',
  remove: 'removed',
};

/** Returns a sentence about the result. @throws ClusterError `bad_options` */
export async function changeQueue(cluster: ServiceCluster, fields: Fields): Promise<string> {
  const text = (field: string): string | undefined => {
    const { [field]: value = '' } = fields;
    if (typeof value !== 'string') throw badOptions(`${field} must be a string.`);
    return value || undefined;
  };
  const name = text('queue') ?? '';
  if (!queuesAt(cluster.nodes()).includes(name))
    throw badOptions(`queue must be the name of a queue that this service reaches; got ${JSON.stringify(name)}.`);
  const queue = cluster.queue(name, { timeout: 10_000 }) as Queue;
  const op = text('op') ?? '';
  if (op === 'pause') return queue.pause().then(() => `No job of ${name} starts until you resume it.`);
  if (op === 'resume') return queue.resume().then(() => `Jobs of ${name} start again.`);
  if (!isChange(op)) throw badOptions(`op must be pause, resume, ${Object.keys(results).join(', ')}.`);
  const state = changeableIn[op].find((one) => one === fields['state']);
  if (state === undefined) throw badOptions(`For ${op}, state must be ${changeableIn[op].join(', ')}.`);
  const { isAll, latest } = fields;
  const id = text('id');
  if ((id === undefined) !== (isAll === true)) throw badOptions('Name one job with id, or all that match with isAll.');
  const count = await changeJobs(queue, op, {
    id,
    state,
    job: text('job'),
    key: text('key'),
    search: text('search'),
    searchesKeys: true,
    latest: typeof latest === 'number' ? latest : undefined,
  });
  return count === 0
    ? `Nothing was ${results[op]}: no such job is still ${state}.`
    : `${many(count, 'job')} ${results[op]}.`;
}

function isChange(op: string): op is JobChange {
  return Object.hasOwn(results, op);
}
