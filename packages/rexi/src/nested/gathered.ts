import type { RefHook, ValueLimits } from '../value/index.ts';
import { ValueCodec, valueLimits } from '../value/index.ts';
import { errorHook } from './error-hook.ts';

/**
 * Limits of what Muster gathers for one request of a job: all its parts, or all its answers. Each value in there has the
 * usual limits. These only bound the memory of the coordinator, and leave room for the lists and records around the values.
 */
const limits: ValueLimits = { ...valueLimits, bytes: 2 ** 30, items: 2 ** 26, depth: valueLimits.depth + 8 };

/** The codec for the heads and answers of a job's requests, which travel in pieces if no message can carry them. */
export function gatheredCodec(refs: RefHook): ValueCodec {
  return new ValueCodec({ refs: errorHook(refs, limits), limits });
}
