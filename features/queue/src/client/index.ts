// The entry point for queue handles, which coordinators and executors create. It is small, since each of them loads it.
export { Queues, queuesAt } from './queues.ts';
export type { Queue, QueuedJob, QueueHandleOptions } from './queue.ts';
export { changeJobs, selectJobs } from './changes.ts';
export type { JobChange, SelectedJob } from './changes.ts';
export { overviewOf } from './overview.ts';
export type { QueueOverview, SeenJob } from './overview.ts';
export { hasWorkflows } from './workflows.ts';
