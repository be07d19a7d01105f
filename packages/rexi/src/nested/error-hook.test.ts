import { ClusterError, JobError } from '@muster/base';
import { describe, expect, it } from 'vitest';
import { ValueCodec } from '../value/value-codec.ts';
import { errorHook } from './error-hook.ts';

const codec = new ValueCodec({ refs: errorHook({ encode: () => undefined, decode: (key) => `ref ${key}` }) });
const travels = <T>(value: T): T => codec.unpack(codec.pack(value)) as T;

describe('An error of Muster', () => {
  it('arrives with all its fields', () => {
    const context = { job: 'resize', node: 'a', shard: 7, ref: 'c-1', retryAfter: 50, trace: { correlationId: 'x' } };
    const error = new ClusterError('overloaded', 'There is no room.', context);
    const there = travels({ error }).error;
    expect(there).toBeInstanceOf(ClusterError);
    expect(there).toMatchObject({
      ...context,
      code: 'overloaded',
      text: error.text,
      message: error.message,
      retryable: true,
    });
  });

  it('keeps the error of a job as its cause', () => {
    const cause = Object.assign(new RangeError('boom'), { code: 'E_BOOM' });
    const there = travels(new JobError('boom', { job: 'resize', cause }));
    expect(there).toBeInstanceOf(JobError);
    expect(there.cause).toMatchObject({ name: 'RangeError', message: 'boom', code: 'E_BOOM' });
  });

  it('arrives without a cause that cannot be sent', () => {
    const there = travels(new ClusterError('cancelled', 'It was left.', { cause: () => undefined }));
    expect([there.code, there.cause]).toEqual(['cancelled', undefined]);
  });

  it('with an unknown code becomes a protocol error', () => {
    const odd = Object.defineProperty(new ClusterError('down', 'It is gone.'), 'code', { value: 'odd' });
    expect(travels(odd).code).toBe('protocol_error');
  });
});
