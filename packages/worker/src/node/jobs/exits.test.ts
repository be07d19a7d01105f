import { expect, it } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';

it('A node keeps neither arguments nor log lines of a failed job unless it is told to', async () => {
  const b = new JobsBench({ scripts: { throws: { steps: [{ do: 'fail', message: 'boom' }] } } });
  await b.cast('throws', 1);
  await b.clock.pass(10);
  const [failure] = b.jobs.exits.failures.list;
  expect(failure).toMatchObject({ job: 'throws', message: 'boom' });
  expect([failure?.args, failure?.lines]).toEqual([undefined, undefined]);
});

it('A timeout counts as a failure also if the coordinator kills the job first, and a cancellation does not', async () => {
  const b = new JobsBench({ scripts: { hang: { steps: [{ do: 'hang' }] } } });
  await b.cast('hang', [1, 2], { timeLeft: 5_000 });
  b.jobs.termination.overdue(b.session, { type: 'overdue', code: 'deadline', counters: [1] });
  await Promise.all([b.kill(1), b.kill(2)]);
  expect(b.jobs.exits.failures.list).toMatchObject([{ code: 'deadline' }]);
});
