import { LongRun, rounds } from '@muster/rexi/testing';
import assert from 'node:assert/strict';
import { it } from 'vitest';
import type { NewJob, Outcome, Start } from '../protocol.ts';
import { Bench, crashed, done, threw, type PlayedRunner } from '../../test/bench.ts';
import { packValue } from '../values.ts';
import type { Job } from './job.ts';
import { snapshotOf } from './snapshot.ts';
import type { Table } from './table.ts';

const keyRate = { max: 3, ms: 700 };
const options = {
  perNode: 4,
  concurrency: 6,
  perKey: { concurrency: 2, rate: keyRate },
  backoff: { first: 200 },
  lease: 1_000,
  keep: { completed: { count: 20 }, failed: { count: 20 } },
  schedules: { often: { job: 'a', every: 900, unique: 'often' } },
};
const outcomes: readonly Outcome[] = [
  ...[done(1), done(1), done('large'.repeat(50)), threw(), crashed],
  ...([{ is: 'later', ms: 300 }, { is: 'interrupted' }, { is: 'refused', ms: 0 }] as const),
];

/** What the table must have in any activation. Starts of long ago are forgotten at different times. */
const contentOf = (table: Table): unknown => ({
  ...snapshotOf(table),
  keyStarts: [],
  running: table.running,
  // Two snapshots would be equal also in what they leave out. The position in the ready queue is not stored.
  jobs: table.lists.map((list) => [...list.values()].map((job) => ({ ...job, before: 0, behind: 0, delayedAt: 0 }))),
  rest: [table.names, table.reserved, table.senders, table.schedules],
});

/** The jobs that may start, found the plain way: by looking at all of them. */
function startable(
  { table, now }: Bench,
  starts: readonly { key: string | undefined; at: number }[],
  names: readonly string[],
): Job[] {
  const open = [...table.open.values()];
  const hasRoom = (key: string): boolean =>
    open.filter((other) => other.key === key && other.history?.run).length < options.perKey.concurrency &&
    starts.filter((start) => start.key === key && start.at > now - keyRate.ms).length < keyRate.max;
  return open.filter(
    (job) =>
      job.history?.run === undefined &&
      job.runAt <= now &&
      names.includes(job.name) &&
      (job.key === undefined || hasRoom(job.key)) &&
      (job.unique === undefined || open.find(({ unique }) => unique === job.unique) === job),
  );
}

function newJob(life: LongRun, id: string): NewJob {
  const second = life.pick(['drop', 'after', 'replace'] as const);
  return {
    id,
    job: life.pick(['a', 'a', 'b']),
    args: packValue(life.bytes(), 'args'),
    key: life.pick([undefined, 'x', 'x', 'y', `k${life.int(50)}`]),
    priority: life.pick([undefined, undefined, 3, 200]),
    delay: life.pick([0, 0, life.int(2_000)]),
    retrying: life.pick([undefined, undefined, { attempts: 2 }]),
    unique: life.pick([undefined, undefined, { name: `u${life.int(3)}`, second }]),
  };
}

it('Over a long, mixed life, the queue starts what a look at all jobs would, and its log replays to the same table', () =>
  LongRun.run(async (life) => {
    const bench = new Bench(options);
    const played = [['a'], ['a', 'b']].map((names, at) => ({ names, runner: bench.runner(`n${at}`, names) }));
    const starts: { key: string | undefined; at: number }[] = [];
    const someJob = (): Job | undefined => life.pick(bench.table.lists.flatMap((list) => [...list.values()]));

    async function take(runner: PlayedRunner, names: readonly string[]): Promise<void> {
      const best = Math.max(...startable(bench, starts, names).map(({ priority }) => priority));
      const allowed = new Set(startable(bench, starts, names).map(({ id }) => id));
      const taken = await runner.take();
      for (const { id, key } of taken) {
        assert.ok(allowed.has(id), `${id} may not start`);
        starts.push({ key, at: bench.now });
      }
      if (taken[0] !== undefined) assert.equal(bench.table.find(taken[0].id)?.priority, best);
      const mine = bench.table.leases.get(runner.message().runner)?.jobs.size ?? 0;
      const isFull = bench.table.running === options.concurrency || mine === options.perNode;
      assert.ok(isFull || startable(bench, starts, names).length === 0, 'a job that may start was left');
      for (const key of ['x', 'y']) {
        assert.ok([...bench.table.open.values()].filter((job) => job.key === key && job.history?.run).length <= 2);
        assert.ok(starts.filter((one) => one.key === key && one.at > bench.now - keyRate.ms).length <= keyRate.max);
      }
      starts.splice(0, starts.length - 100);
    }

    for (let step = 1; step <= rounds(3_000); step += 1) {
      const [{ runner, names }, dice, job] = [life.pick(played), life.int(100), someJob()];
      const held: Start | undefined = life.pick([...runner.held.values()]);
      if (dice < 18) bench.owner.add({ sender: 's', serial: step, jobs: [newJob(life, `j${step}`)] });
      else if (dice < 40) await take(runner, names);
      else if (dice < 80) await (held && runner.end(held, life.pick(outcomes)));
      else if (dice < 83) bench.owner.ask({ op: 'cancel', id: job?.id ?? '' });
      else if (dice < 86) bench.owner.ask({ op: 'retry', jobs: [[job?.id ?? '', job?.history?.endedAt ?? 0]] });
      else if (dice < 98) bench.clock.advance(life.int(100) === 0 ? 15_000 : life.int(400));
      else {
        assert.deepEqual(contentOf(bench.replayed()), contentOf(bench.table));
        if (life.int(2) === 0) bench.snapshot();
        if (life.int(2) === 0) bench.restart();
      }
    }
  }));
