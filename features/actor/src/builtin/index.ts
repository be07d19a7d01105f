// Helpers that queues, workflows and pipelines use to declare and call their built-in actors. A message passes through:
//
//   callWithRetry   sends it, and again if the actor was lost
//   ownActor        declares the actor, and wraps each of its handlers
//   LogCheck        holds the answer back until the log is known to be this activation's
//
// If another activation has taken the log, the node ends this one and fails its messages, and their callers retry.
export { ownActor } from './declaration.ts';
export { LogCheck } from './log-check.ts';
export { logging, minLoggedBytes, type LoggedBytes, type LoggedValues, type Logging } from '../logged-bytes.ts';
export { keepsShortLog } from '../short-log.ts';
export { callWithRetry, isPassing, isRetryable } from './retry.ts';
export { untracedActor } from './untraced.ts';
