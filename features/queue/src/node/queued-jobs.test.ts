import { queuedPart, ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { JobsBench } from '../../../../packages/worker/test/jobs-bench.ts';

describe('a job from a queue', () => {
  it('has its whole timeout, however long it has waited for a slot', async () => {
    const b = new JobsBench({
      scripts: { narrow: { lane: 'one', steps: [{ do: 'hang' }] } },
      lanes: { one: { concurrency: 1, queue: 3 } },
    });
    const queued = {
      id: 'a',
      key: undefined,
      attempt: 1,
      attempts: 1,
      fence: 1,
      addedAt: 0,
      alone: false,
      asks: false,
    };
    const shard = new ValueCodec().pack(queuedPart('uploads', queued));
    await b.cast('narrow', [], { timeLeft: 1_000, parts: [1, 2].map((counter) => ({ counter, shard })) });
    await b.clock.pass(1_999);
    expect([b.said(1), b.stateOf(2)]).toEqual([['exit deadline'], 'running']);
    expect(b.executors.started.map(({ timeLeft }) => timeLeft)).toEqual([1_000, 1_000]);
    await b.clock.pass(100);
    expect(b.said(2)).toEqual(['exit deadline']);
  });
});
