import type { RequestOverrides } from '../operations/operations.ts';
import type { RequestSpec } from '../request/request-spec.ts';
import type { RequestOptions } from '../contract/options.ts';

/** What the options and the kind of the request do not say by themselves. */
type About = Pick<
  RequestSpec<never>,
  'job' | 'args' | 'isChild' | 'onCast' | 'timeout' | 'onProgress' | 'onLog' | 'explain'
>;

/** No field can be forgotten here. */
type Complete<T> = { readonly [Name in keyof Required<T>]: T[Name] };

/** The specification of a request with its defaults. Listing the fields takes a fraction of the time of copying them. */
export function specOf<T>(
  { job, args, isChild, onCast, timeout, onProgress, onLog, explain }: About,
  { trace, retry, exclusive = false, priority = 128, messageTimeout = Infinity }: RequestOptions,
  kind: RequestOverrides<T>,
): Complete<RequestSpec<T>> {
  return {
    job,
    args,
    isChild,
    onCast,
    onProgress,
    onLog,
    explain,
    trace,
    retry,
    exclusive,
    priority,
    timeout,
    messageTimeout,
    race: kind.race ?? false,
    partial: kind.partial ?? false,
    parts: kind.parts,
    stream: kind.stream,
    single: kind.single,
    limit: kind.limit,
    skip: kind.skip,
    startAfter: kind.startAfter,
    after: kind.after,
    isOrder: kind.isOrder,
    inlineUpTo: kind.inlineUpTo,
    merge: kind.merge,
    replyFormat: kind.replyFormat,
    partBuffer: kind.partBuffer,
    settles: kind.settles,
    hedge: kind.hedge,
    times: kind.times,
  };
}
