import type { ErrorCode } from '@muster/base';
import { ClusterError, JobError } from '@muster/base';
import { describe, expect, it } from 'vitest';
import { outcomeOfError } from './outcomes.ts';

const thrown = (cause: Error): unknown => outcomeOfError(new JobError(cause.message, { cause }));

describe('the outcome of an attempt', () => {
  it.each<[ErrorCode, string | undefined, object]>([
    ['deadline', undefined, { is: 'failed', isFinal: false, error: { code: 'deadline' } }],
    ['limit', 'memory', { is: 'failed', isFinal: false }],
    ['invalid_args', undefined, { is: 'failed', isFinal: true }],
    ['killed', 'operator anna', { is: 'failed' }],
    ['killed', 'guardian', { is: 'crashed' }],
    ['executor_lost', undefined, { is: 'crashed' }],
    ['fenced', undefined, { is: 'crashed' }],
    ['overloaded', undefined, { is: 'refused' }],
    ['maintenance', 'drain', { is: 'interrupted' }],
  ])('follows from the code %s (%s)', (code, detail, outcome) => {
    expect(outcomeOfError(new ClusterError(code, 'It has ended.', { detail }))).toMatchObject(outcome);
  });

  it('is a failure if the job passes on that a node has refused its child', () => {
    expect(thrown(new ClusterError('overloaded', 'Full.'))).toMatchObject({
      is: 'failed',
      error: { code: 'overloaded' },
    });
  });

  it('has the members of an AggregateError', () => {
    const both = new AggregateError([new Error('one'), new Error('two')], '');
    expect(thrown(both)).toMatchObject({ error: { message: 'one; two' } });
    expect(JSON.stringify(thrown(new Error('fetch failed', { cause: both })))).toContain('Caused by: Error: two');
  });

  it('has the stacks of causes, and stays small whatever was thrown', () => {
    const error = new Error('😀'.repeat(100_000), { cause: new RangeError('the root') });
    const outcome = thrown(error);
    expect(outcome).toMatchObject({
      error: { stack: expect.stringContaining('Caused by: RangeError: the root') as string },
    });
    expect(JSON.stringify(outcome).length).toBeLessThan(10_000);
    expect(JSON.stringify(outcome)).not.toContain('\\ud83d');
  });
});
