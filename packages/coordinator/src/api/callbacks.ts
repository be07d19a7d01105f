import { CallerContext } from '@muster/rexi';
import type { RequestOptions } from '../contract/options.ts';

type Callbacks = Pick<RequestOptions, 'onProgress' | 'onLog' | 'explain'>;

/** The caller's own functions, which run in the context in which the request is made. */
export function callbacksOf({ onProgress, onLog, explain }: Callbacks): Callbacks {
  if (onProgress === undefined && onLog === undefined && explain === undefined) return {};
  const context = new CallerContext();
  return {
    ...(onProgress && { onProgress: context.bind(onProgress) }),
    ...(onLog && { onLog: context.bind(onLog) }),
    ...(explain && { explain: explain === true ? explain : context.bind(explain) }),
  };
}
