import { shared } from '@muster/metrics';
import { countsOf } from '@muster/metrics/testing';
import { suiteFolder } from '@muster/rigs/cleanup';
import { expect, it } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint } from './checkpoint.ts';
import { Engine } from './engine.ts';
import { resultOf } from './run-handle.ts';

const dir = suiteFolder('muster-engine-');

it('adds runs, attempts of checkpoints and failed ones to the metrics of the process', async () => {
  let failures = 1;
  const jobs = {
    countedBuild: checkpoint(() => undefined),
    countedPublish: checkpoint(() => {
      if ((failures -= 1) >= 0) throw new Error('not yet');
    }),
  };
  const engine = new Engine(clusterHere(jobs, dir), { run: 'counted' });
  engine.register('countedBuild').register('countedPublish', { after: ['countedBuild'] });
  const before = countsOf(shared, 'muster_runs_ended_total');
  const ends = [await engine.execute().done.catch(resultOf), await engine.execute().done].map(({ status }) => status);
  const after = countsOf(shared, 'muster_runs_ended_total');
  for (const status of ends) expect((after[status] ?? 0) - (before[status] ?? 0)).toBe(1);
  expect(new Set(ends).size).toBe(2);
  const attempts = countsOf(shared, 'muster_run_checkpoint_duration_seconds');
  expect(attempts).toMatchObject({ countedBuild: 1, countedPublish: 2 });
  expect(countsOf(shared, 'muster_run_checkpoint_failures_total')).toMatchObject({ countedPublish: 1 });
});
