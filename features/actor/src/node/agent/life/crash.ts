// Finds the error of an actor's own code behind its supervisor's failure, so that callers get it as the cause.

import { ClusterError, ValueCodec } from '@muster/rexi';
import { Crash } from '@muster/worker/extension';

/**
 * The crash of the actor's own code that made its supervisor give up. Undefined: there was none, as when its log is
 * unreachable.
 */
export function crashBehind({ cause, text }: ClusterError, isAtStart: boolean): Crash | undefined {
  if (cause instanceof Crash) return cause;
  // An `init` that hangs or ends its process has thrown nothing.
  const isSilent = cause === undefined || (cause instanceof ClusterError && cause.code === 'executor_lost');
  return isAtStart && isSilent
    ? new Crash({ message: text, error: new ValueCodec().pack(new Error(text)) })
    : undefined;
}
