import { shared, type MetricName } from '@muster/metrics';
import { countsOf } from '@muster/metrics/testing';
import { expect, it, onTestFinished } from 'vitest';
import type { Ended, WorkAnswer } from '../protocol.ts';
import { Table } from '../state/table.ts';
import { done, threw } from '../../test/bench.ts';
import { packValue } from '../values.ts';
import { settingsOf, type QueueOptions } from './declaration.ts';
import { QueueActivation } from './activation.ts';

let serial = 0;

/** An activation whose timers never fire. Its name is its own, since the metrics belong to the whole process. */
function open(options: QueueOptions = {}) {
  const [name, settings, end] = [`metrics-${(serial += 1)}`, settingsOf(options), new AbortController()];
  const after = () => ({ cancel: () => undefined });
  const ctx = {
    key: 'queue',
    signal: end.signal,
    after,
    record: () => undefined,
    saved: async () => undefined,
    warn() {},
  };
  const activation = new QueueActivation(new Table(settings), { name, options, settings, jobs: ['a', 'b'] }, ctx);
  onTestFinished(() => activation.close());
  const add = (id: string, more = {}): unknown =>
    activation.add({ sender: id, serial: 1, jobs: [{ id, job: 'a', args: packValue(1, 'args'), ...more }] });
  const work = (ended: Ended[] = [], ready: number[] = []): Promise<WorkAnswer> => {
    const rest = { settled: 0, dying: 0, holds: ready, killing: [], waiting: ready, ready, progress: [], wait: false };
    return activation.owner.work({ runner: 'r', node: 'n', serial: (serial += 1), jobs: ['a'], ended, ...rest });
  };
  /** The series of this queue that are not 0, by their other labels. */
  const read = async (metric: string): Promise<Record<string, number>> => {
    await Promise.resolve();
    const all = Object.entries(countsOf(shared, `muster_queue_${metric}` as MetricName));
    const own = all.filter(([labels]) => labels.split(' ')[0] === name);
    return Object.fromEntries(own.map(([labels, value]) => [labels.slice(name.length + 1) || 'all', value]));
  };
  return { activation, end, add, work, read };
}

it('A queue counts its jobs, their starts and how their attempts end; a job has failed only with its last attempt', async () => {
  const { add, work, read } = open({ attempts: 2, backoff: { first: 3_600_000 } });
  add('good');
  add('again');
  add('bad', { retrying: { attempts: 1 } });
  add('other', { job: 'b' });
  const { start } = await work();
  expect(await read('jobs')).toEqual({ waiting: 1, running: 3 });
  await work(start.map(({ id, fence }) => ({ id, fence, outcome: id === 'good' ? done() : threw() })));
  expect(await read('jobs')).toEqual({ waiting: 1, delayed: 1, completed: 1, failed: 1 });
  expect(await read('jobs_added_total')).toEqual({ all: 4 });
  expect(await read('wait_seconds')).toEqual({ all: 3 });
  expect(await read('attempts_ended_total')).toEqual({ completed: 1, failed: 2 });
  expect(await read('jobs_failed_total')).toEqual({ all: 1 });
  expect([await read('unserved'), await read('held_back')]).toEqual([{ all: 1 }, {}]);
});

const rate = { max: 1, ms: 3_600_000 };

it.each([{ rate }, { perKey: { rate } }])('Jobs that wait for %j are held back, and lack no node', async (options) => {
  const { add, work, read } = open(options);
  add('first', { key: 'k' });
  add('second', { key: 'k' });
  expect(await read('held_back')).toEqual({});
  const { id, fence } = (await work()).start[0]!;
  await work([], [fence]);
  await work([{ id, fence, outcome: done() }]);
  expect(await read('jobs')).toEqual({ waiting: 1, completed: 1 });
  expect([await read('held_back'), await read('unserved')]).toEqual([{ all: 1 }, {}]);
});

it.each(['is closed', 'crashes'])('A queue that %s shows no gauges any more', async (how) => {
  const { activation, end, read } = open();
  activation.owner.ask({ op: 'pause', isPaused: true });
  expect(await read('paused')).toEqual({ all: 1 });
  if (how === 'crashes') end.abort();
  else await activation.close();
  expect(await read('paused')).toEqual({});
});
