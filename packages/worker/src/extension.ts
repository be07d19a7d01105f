// The exports with which features add their own kinds of jobs to a node. Besides this, they import only `jobs.ts`.
export { actorOrders, logOrders } from './contract/actor-order.ts';
export type { ActorOrder, LogOrder } from './contract/actor-order.ts';
export { checks, wrongRule } from './contract/actor-table.ts';
export type { ActorRules, Overflow } from './contract/actor-table.ts';
export { isKillStaged } from './contract/chaos.ts';
export { Crash } from './contract/crash.ts';
export { abandonIfWaiting } from './contract/executor.ts';
export type {
  ActorRole,
  Executor,
  ExecutorEvents,
  Executors,
  Failure,
  Fault,
  JobEntry,
  Task,
  Totals,
} from './contract/executor.ts';
export { flushTime } from './contract/flush-time.ts';
export type { Draining, HandOver } from './contract/hand-over.ts';
export type { Isolation } from './contract/isolation.ts';
export { limitsProcess, ofProcesses } from './contract/limits.ts';
export type { JobLimits } from './contract/limits.ts';
export type { JobView, SessionView } from './contract/views.ts';
export { collectAll } from './executor/collect-young.ts';
export type { Host, HostedTask, Resident, RunOptions, RunnableJob, TaskKind, Tasks } from './executor/host.ts';
export { outside } from './executor/job-contexts.ts';
export { asError, described, failure, notSerializable, thrown } from './executor/tasks/failure.ts';
export { FunctionTask } from './executor/tasks/function-task.ts';
export { RunningTask } from './executor/tasks/running-task.ts';
export { StreamTask } from './executor/tasks/stream-task.ts';
export { TaskContext } from './executor/tasks/task-context.ts';
export { carrierFrom } from './executor/tasks/task-span.ts';
export { madeDataDir } from './executor/working-directory.ts';
export type { JobContext } from './job/context.ts';
export { checkName, entry, hasMark, isRun, needsOwnProcess } from './job/load.ts';
export type { Definitions, LoadedJob } from './job/load.ts';
export type { StandardSchema } from './job/standard-schema.ts';
export { lineCodec } from './log/line-codec.ts';
export type { Log } from './log/log.ts';
export { JobCluster } from './nested/job-cluster.ts';
export { overtimeOf } from './node/drain.ts';
export type { Extension, KeptState } from './node/extension.ts';
export { clipped, decoded } from './node/failure-texts.ts';
export { JobEvents } from './node/jobs/job-events.ts';
export { isHandedOver } from './node/jobs/job.ts';
export type { Gate, Job, JobHost, JobKind, Reason } from './node/jobs/job.ts';
export { Jobs } from './node/jobs/jobs.ts';
export { blockWatch, blockedLoop, killExecutor, lingerTime, lingered } from './node/jobs/kill-policy.ts';
export { drained } from './node/jobs/termination.ts';
export { ofOption } from './node/options.ts';
export type { BaseNodeOptions, CoreOptions, RunnerChild } from './node/options.ts';
export { recordEvent } from './node/record.ts';
export type { EventTexts } from './node/record.ts';
export { maxChildren } from './node/requests/observations.ts';
export { aSwitch, aText, fieldsOf, oneOf, whole } from './node/requests/question.ts';
export { defaultLimit, limit } from './node/requests/reports.ts';
export type { Session } from './node/sessions.ts';
export { isRefused, refusesLogs, refusesSnapshots } from './node/temporary.ts';
export type { Places } from './node/temporary.ts';
export type { NodeParts } from './node/tree.ts';
export { forceEnd, startsAfter } from './supervisor/child.ts';
export type { OwnChildSpec, OwnRunning } from './supervisor/child.ts';
export { Respawner } from './supervisor/respawner.ts';
export type { Spawned } from './supervisor/respawner.ts';
export type { ChildSpec, RestartPolicy, SupervisorEnd } from './supervisor/spec.ts';
export { Supervisor, errorOf } from './supervisor/supervisor.ts';
export type { SupervisorOptions } from './supervisor/supervisor.ts';
export { InvalidMessage, maxFrameBytes, maxObjectBytes } from './wire/inbox.ts';
export type { FromExecutor, RunMessage } from './wire/messages.ts';
export { packLine } from './wire/notice.ts';
export type { Notice } from './wire/notice.ts';
export { jobOver, packRefusal } from './wire/refusal.ts';
