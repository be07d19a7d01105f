// The public API of queues.
export type { QueueOptions } from './actor/declaration.ts';
export { queue } from './actor/queue.ts';
export type { QueueDeclaration } from './actor/queue.ts';
export type { Added, AddOptions, JobInfo, Queue } from './client/queue.ts';
export { QueueError } from './errors.ts';
export type { QueueErrorCode } from './errors.ts';
export { prepareInbox } from './inbox/prepare.ts';
export { later } from './later.ts';
export type { Attempt, FailedJob, JobState, JobSummary, LogLine, QueueStats } from './protocol.ts';
export type { ScheduleOptions } from './schedule-options.ts';
