import type { HistogramValue, MetricName } from '@muster/metrics';
import { otherValue } from '@muster/metrics';
import { describe, expect, it } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';
import type { Script } from '../../../../../tools/testkit/src/scripted/script.ts';

const hang: Script = { steps: [{ do: 'hang' }] };
const scripts: Record<string, Script> = {
  answer: {
    steps: [
      { do: 'wait', ms: 40 },
      { do: 'end', value: 42 },
    ],
  },
  throws: { steps: [{ do: 'fail', message: 'boom' }] },
  dies: { steps: [{ do: 'die' }] },
  hang,
  deaf: { ...hang, stops: Infinity },
  narrow: { ...hang, lane: 'one' },
  rows: { stream: true, steps: [{ do: 'rows', rows: [1, 2, 3, 4] }, { do: 'end' }] },
};

const bench = (): JobsBench => new JobsBench({ scripts, lanes: { one: { concurrency: 1 } }, executors: { dies: 10 } });

/** The samples of a metric that are not 0, by the values of their labels. Of histograms, the number and the seconds. */
function seen({ jobs }: JobsBench, name: MetricName): Record<string, unknown> {
  const { samples = [] } = jobs.metrics.registry.collect().find((family) => family.name === name) ?? {};
  const short = (value: number | HistogramValue): unknown =>
    typeof value === 'number' ? value : value.count && [value.count, Number(value.sum.toFixed(3))];
  return Object.fromEntries(
    samples
      .map(({ labels, value }) => [Object.values(labels).join(' '), short(value)] as const)
      .filter(([, value]) => value !== 0),
  );
}

describe('a node counts', () => {
  it('how each job has ended, and those that it has refused', async () => {
    const b = bench();
    await b.cast('answer', [1, 2]);
    await b.cast('throws', 3);
    await b.cast('dies', 4);
    await b.cast('any text', 5);
    await b.cast('hang', 6);
    await b.kill(6);
    b.jobs.termination.drain(1_000);
    await b.cast('answer', 7);
    await b.clock.pass(50);
    expect(seen(b, 'muster_jobs_ended_total')).toEqual({
      answer: 2,
      'throws job_failed': 1,
      'dies executor_lost': 1,
      [`${otherValue} unknown_job`]: 1,
      'hang cancelled': 1,
      'answer maintenance': 1,
    });
  });

  it('how long jobs have run, and waited for a slot before', async () => {
    const b = bench();
    await b.cast('answer', 1);
    await b.cast('narrow', [2, 3]);
    await b.clock.pass(500);
    await b.kill(2);
    expect(seen(b, 'muster_job_duration_seconds')).toEqual({ answer: [1, 0.04], narrow: [1, 0.5] });
    expect(seen(b, 'muster_job_wait_seconds')).toEqual({ default: [1, 0], one: [2, 0.5] });
  });

  it('the rows of streams, and the time for which their readers kept them waiting', async () => {
    const b = bench();
    await b.cast('rows', 1);
    await b.start(1, 2);
    expect(b.stateOf(1)).toBe('parked');
    await b.clock.pass(3_000);
    await b.ack(1, 2);
    await b.clock.pass(10);
    expect(seen(b, 'muster_job_rows_total')).toEqual({ rows: 4 });
    expect(seen(b, 'muster_job_parked_seconds_total')).toEqual({ rows: 3 });
  });
});

describe('the time of a clean-up', () => {
  it('begins with the order to end, and ends when nothing of the job is left', async () => {
    const b = bench();
    await b.cast('deaf', 1);
    void b.kill(1, 250);
    await b.clock.pass(1_000);
    expect(b.jobs.all).toEqual([]);
    expect(seen(b, 'muster_kills_total')).toEqual({ caller: 1 });
    expect(seen(b, 'muster_cleanup_duration_seconds')).toEqual({ caller: [1, 0.26] });
  });

  it('tells deadlines, operators and ended sessions apart', async () => {
    const b = bench();
    await b.cast('hang', 1, { timeLeft: 100 });
    await b.clock.pass(200);
    await b.cast('hang', 2);
    const killed = b.jobs.termination.killAll(b.jobs.all, {
      code: 'killed',
      detail: 'operator ann',
      message: 'too slow',
    });
    await b.clock.pass(50);
    await killed;
    await b.cast('hang', [3, 4]);
    b.jobs.termination.endSession(b.session, 'lease_lost', 'lease', b.clock.now() - 5_000);
    await b.clock.pass(50);
    expect(seen(b, 'muster_kills_total')).toEqual({ deadline: 1, operator: 1, lease: 2 });
    expect(seen(b, 'muster_cleanup_duration_seconds')).toMatchObject({ lease: [2, 10] });
  });
});
