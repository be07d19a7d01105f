// For coordinators and executors, which make the handles. It is small, since each of them loads it.
export { Queues, queuesAt } from './queues.ts';
export type { Queue, QueuedJob, QueueHandleOptions } from './queue.ts';
export { glanceAt } from './glance.ts';
export type { Glance, SeenJob } from './glance.ts';
