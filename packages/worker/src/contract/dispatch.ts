// Translates between the agent and an executor's messages: builds the `run` message of a task, and passes each message
// about a task to the matching method of `ExecutorEvents`.

import type { ExecutorEvents, Failure, Task } from './executor.ts';
import type { FromExecutor, RunMessage } from '../wire/messages.ts';

/** The messages about one task. */
export type TaskMessage = Exclude<
  FromExecutor,
  {
    readonly type:
      'loaded' | 'broken' | 'fit' | 'counted' | 'busy' | 'stray' | 'warning' | 'awaits-exit' | 'unfinished' | 'warm';
  }
>;
type End = Extract<FromExecutor, { readonly type: 'reply' | 'last' | 'failed' | 'stopped' }>;

/** The message that starts a task. `alone`: no other task is in its executor. */
export function runOf(task: Task, alone: boolean, ahead?: true): RunMessage {
  const { id, job, ref, args, shard, timeLeft = -1, inlineUpTo, trace, traced, actor, ofQueue, timedFromRun } = task;
  return {
    type: 'run',
    task: id,
    alone,
    inlineUpTo,
    trace,
    traced,
    actor,
    timeLeft,
    job,
    ref,
    shard,
    ofQueue,
    ahead,
    timedFromRun,
    overShards: task.overShards,
    attaches: task.attaches,
    args,
  };
}

/** Whether this is the last message about the task. */
export function isEnd(message: FromExecutor): message is End {
  return message.type === 'reply' || message.type === 'last' || message.type === 'failed' || message.type === 'stopped';
}

/** Passes a message to the listener of its task. */
export function dispatch(events: ExecutorEvents, message: TaskMessage): void {
  const { task } = message;
  switch (message.type) {
    case 'taken':
      return events.taken(task);
    case 'rows':
      return events.rows(task, message.count, message.batch);
    case 'rowKeys':
      return events.rowKeys(task, message.keys);
    case 'parked':
      return events.parked(task, { rows: message.rows, bytes: message.bytes });
    case 'notice':
      return events.notice(task, message);
    case 'heard':
      return events.aborting?.(task);
    case 'report':
      return events.report?.(task, { ...message, ...failureOf(message) });
    case 'printed':
      return events.printed(task, message.lines);
    case 'request':
      return events.request(task, message.request, message.operation, message.payload);
    case 'reply':
      return events.reply(task, message.value, message.keys);
    case 'answered':
      return events.answered?.(task, message.value, message.keys);
    case 'last':
      return events.last(task, message.value, message.keys);
    case 'failed':
      return events.failed(task, failureOf(message));
    case 'stopped':
      return events.stopped(task);
  }
}

const knownCodes: ReadonlySet<string> = new Set<Failure['code']>([
  'job_failed',
  'invalid_args',
  'not_serializable',
  'unknown_job',
  'limit',
  'overloaded',
  'protocol_error',
  'executor_lost',
]);

/** User code shares the executor's socket, so the code may be invalid. */
function failureOf({
  code,
  detail,
  message,
  error,
}: Extract<FromExecutor, { readonly type: 'failed' | 'report' }>): Failure {
  return { code: knownCodes.has(code) ? (code as Failure['code']) : 'job_failed', detail, message, error };
}
