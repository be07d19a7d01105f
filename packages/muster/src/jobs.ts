// The entry `muster/jobs`: everything that a jobs module needs. It leaves out the code that submits jobs or runs a
// node, so an executor loads it quickly.
export { actor } from '@muster/actor';
export { job, onExecutorExit } from '@muster/worker/jobs';
export type {
  Actor,
  ActorContext,
  ActorEnd,
  ActorManner,
  ActorOptions,
  HandlerContext,
  InitContext,
  LinkedEnd,
  MessageContext,
} from '@muster/actor';
export type { ContextTypes, Job, JobContext, JobLimits } from '@muster/worker/jobs';

// The methods of `ctx.cluster`.
export type { JobHandle } from './job-handle.ts';

// Values that stay where they were made.
export { isLazy, lazy, ObjectRef, refOf, resolve, StoreError } from '@muster/store';
export type { LazyOptions, StoreErrorCode } from '@muster/store';

// Errors.
export { ClusterError, JobError } from '@muster/rexi';
export type { ErrorCode, Trace } from '@muster/rexi';
