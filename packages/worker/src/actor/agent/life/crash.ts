import { ClusterError, ValueCodec } from '@muster/rexi';
import { Crash } from '../../../contract/crash.ts';

/** What the actor's own code has contributed to this end of its supervisor. Undefined: nothing, as when its log is away. */
export function crashBehind({ cause, text }: ClusterError, isAtStart: boolean): Crash | undefined {
  if (cause instanceof Crash) return cause;
  // An `init` that hangs or ends its process has thrown nothing.
  const isSilent = cause === undefined || (cause instanceof ClusterError && cause.code === 'executor_lost');
  return isAtStart && isSilent
    ? new Crash({ message: text, error: new ValueCodec().pack(new Error(text)) })
    : undefined;
}
