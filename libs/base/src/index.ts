// Executors load this entry, as one file. Code that they do not need has separate entries, such as `cli`, `files` and `text`.
export { onAbort, whenAborted } from './abort.ts';
export { delayAfter, duringDeployment, isInterruption, spacedWarnings, type SpacedWarnings } from './attempts.ts';
export { authority, hostAndPort, isLoopback } from './authority.ts';
export { CallerContext } from './caller-context.ts';
export { badOptions, ClusterError, codes, JobError, ProtocolError } from './cluster-error.ts';
export type { ErrorCode, ErrorContext, Trace } from './cluster-error.ts';
export { finiteMark } from './finite-mark.ts';
export { fitting } from './fitting.ts';
export { Heap } from './heap.ts';
export { keepHttpAnswer } from './http-answer.ts';
export { LruCache } from './lru-cache.ts';
export { explained, hideRetryable, MusterError } from './muster-error.ts';
export { encodeName, hasLoneSurrogate } from './names.ts';
export { ofBuild, onOtherBuild } from './one-build.ts';
export { readMemory } from './read-memory.ts';
export { backoffDelay, pause, retry } from './retry.ts';
export type { BackoffPolicy, RetryOptions } from './retry.ts';
export {
  aFunction,
  anInteger,
  anObject,
  anything,
  aSecret,
  aSwitch,
  aText,
  checkOptions,
  isInteger,
  defined,
  isObject,
  oneOf,
  refuseUnknown,
  unknownText,
  shown,
  withoutSecrets,
} from './rules.ts';
export type { Rule, Rules } from './rules.ts';
export type { Clock, Entropy, Keys, Timer } from './seams.ts';
export { SerialMap } from './serial-map.ts';
export { Semaphore } from './semaphore.ts';
export { holdProcess, systemClock, systemEntropy, wallClock } from './system.ts';
export {
  activeContext,
  carrierOf,
  flushSpans,
  hasTracer,
  isUntraced,
  queueAttributes,
  remoteContext,
  rpcAttributes,
  Span,
  untraced,
  untracedServer,
} from './tracing.ts';
export type { Carrier, TraceContext } from './tracing.ts';
export { ShortLivedMap } from './short-lived-map.ts';
export { asBuffer, orUndefined, survivesJson } from './values.ts';
export { isDoneWithin, untilAborted, within } from './wait.ts';
export { messageOf, warn } from './warn.ts';
export { serviceEnvironment } from './service-environment.ts';
export { reportInterruption, watchingInterruption } from './interruption.ts';

export { releaseSignal, reserveSignal } from './os/reserve-signal.ts';
export { processes } from './os/these-processes.ts';
