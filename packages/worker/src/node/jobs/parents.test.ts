import { describe, expect, it } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';
import type { Job } from './job.ts';

const scripts = {
  parent: { lane: 'one', steps: [{ do: 'hang' }] },
  child: {
    lane: 'one',
    steps: [
      { do: 'wait', ms: 1_000 },
      { do: 'end', value: 'child' },
    ],
  },
} as const;

async function withParent(): Promise<{ b: JobsBench; parent: Job }> {
  const b = new JobsBench({ scripts, lanes: { one: { concurrency: 1 } } });
  await b.cast('parent', 1);
  return { b, parent: b.jobs.all[0] as Job };
}

describe('A job that waits for its children', () => {
  it('lends them its slot, and gets it back before jobs that have not started', async () => {
    const { b, parent } = await withParent();
    b.jobs.parents.suspend(parent);
    await b.cast('child', [2, 3]);
    expect(b.executors.started).toHaveLength(2);
    let isBack = false;
    void b.jobs.parents.resume(parent).then(() => (isBack = true));
    await b.clock.pass(900);
    expect(isBack).toBe(false);
    await b.clock.pass(200);
    expect([isBack, b.said(2), b.executors.started.length]).toEqual([true, ['reply child'], 2]);
    await b.kill(1);
    await b.clock.pass(1_100);
    expect(b.said(3)).toEqual(['reply child']);
  });

  it('keeps waiting while any of its requests is open', async () => {
    const { b, parent } = await withParent();
    b.jobs.parents.suspend(parent);
    b.jobs.parents.suspend(parent);
    await b.jobs.parents.resume(parent);
    await b.cast('child', 2);
    expect(b.executors.started).toHaveLength(2);
  });

  it('keeps no slot if it ends in the tick in which its wait does', async () => {
    const { b, parent } = await withParent();
    b.jobs.parents.suspend(parent);
    const back = b.jobs.parents.resume(parent);
    b.jobs.termination.finish(parent);
    await back;
    await b.cast('child', 2);
    await b.clock.pass(1_100);
    expect(b.said(2)).toEqual(['reply child']);
  });

  it('blocks no other job if it is killed meanwhile, even while it waits for its slot', async () => {
    const { b, parent } = await withParent();
    b.jobs.parents.suspend(parent);
    await b.cast('child', [2, 3]);
    const back = b.jobs.parents.resume(parent);
    await b.kill(1);
    await back;
    await b.clock.pass(2_100);
    expect([b.said(3), b.jobs.all]).toEqual([['reply child'], []]);
  });
});
