// A message to a built-in actor, from top to bottom:
//
//   callWithRetry   sends it, and again if the actor was lost
//   ownActor        declares the actor, and wraps each of its handlers
//   LogCheck        holds the answer back until the log is known to be this activation's
//
// If another activation has taken the log, the node ends this one and fails its messages, so their callers begin at the top again.
export { ownActor } from './declaration.ts';
export { LogCheck } from './log-check.ts';
export { callWithRetry, isPassing, isRetryable } from './retry.ts';
export { untracedActor } from './untraced.ts';
