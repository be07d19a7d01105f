// Exports the runner of one queue, which takes its jobs and reports their outcomes.
export { outcomeOfError, outcomeOfValue, refusedMs } from './outcomes.ts';
export { Runner } from './runner.ts';
export type { AttemptEvents, RunnerPort, RunningAttempt } from './runner.ts';
export { actorKey, maxValueBytes } from '../protocol.ts';
export type { Outcome } from '../protocol.ts';
export { Renames } from './renames.ts';
