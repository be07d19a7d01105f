import { describe, expect, it } from 'vitest';
import { ClusterError, codes, JobError, ProtocolError, type ErrorCode } from './cluster-error.ts';

/** The retryable codes, listed again because callers rely on them. */
const retryable = ['down', 'executor_lost', 'lease_lost', 'maintenance', 'overloaded', 'unavailable', 'unreachable'];

describe('A ClusterError', () => {
  it.each(Object.keys(codes) as ErrorCode[])('with the code %s knows whether it is retryable', (code) => {
    expect(new ClusterError(code, 'x').retryable).toBe(retryable.includes(code));
  });

  it('describes its context in the message', () => {
    const about = { job: 'count', node: 'w1', shard: 0, ref: '0-1', detail: 'rows' };
    const error = new ClusterError('limit', 'Too much.', about);
    expect(error.message).toBe('Too much. (job count, node w1, shard 0, ref 0-1)');
    expect(error).toMatchObject({ name: 'ClusterError', code: 'limit', ...about });
    expect(new ClusterError('limit', 'Too much.').message).toBe('Too much.');
  });

  it('keeps its cause, and has none if none was given', () => {
    const cause = new Error('underneath');
    expect(new ClusterError('down', 'x', { cause }).cause).toBe(cause);
    expect('cause' in new ClusterError('down', 'x', { job: 'j' })).toBe(false);
  });
});

it('The error of a job is a JobError with the code job_failed', () => {
  const error = new JobError('boom', { job: 'count' });
  expect(error).toBeInstanceOf(ClusterError);
  expect(error).toMatchObject({ name: 'JobError', code: 'job_failed', retryable: false });
});

it('A protocol violation has a close code', () => {
  const error = new ProtocolError(4001, 'x');
  expect(error).toMatchObject({ name: 'ProtocolError', code: 'protocol_error', closeCode: 4001 });
});
