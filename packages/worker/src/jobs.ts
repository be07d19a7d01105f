// The exports that a jobs module needs. Executors that load nothing else start faster.
export { onExecutorExit } from './job/exit-hook.ts';
export { job } from './job/job.ts';
export type { Job } from './job/job.ts';
export type { ContextTypes, JobContext } from './job/context.ts';
// All of it, so that `muster/jobs` can extend it.
export type * from './job/cluster.ts';
export type { JobLimits } from './contract/limits.ts';
export { partials } from './job/partials.ts';
