// The entry point of `@muster/worker`, the node's side of Muster, for `muster`, the tools and the testkit.

export type { LaneOptions } from './node/lanes/lanes.ts';
export type { Facts, Log } from './log/log.ts';
export * from './jobs.ts';

// For commands that load a module of the user.
export { importModule } from './imprint/typescript.ts';

// For `muster/testing`.
export { Locals } from './executor/locals.ts';

// For `muster actors`.
export { makeIgnoredDirectory } from './contract/ignored-directory.ts';

// For processes that start nodes as their children.
export { ownerOf } from './pool/incarnation.ts';
export { hasPreloads, inheritedFlags, sortFlags, wordsOf } from './pool/node-flags.ts';
export { checkReuse } from './contract/reuse.ts';
export type { ReuseOptions } from './contract/reuse.ts';
export { checkLimits } from './contract/limits.ts';
export { ignoreSignals } from './executor/ignore-signals.ts';
export { initOfChildren, writeInit } from './native/init.ts';
export { processes, statOf } from './reaper/processes.ts';

// For `Cluster.start`.
export type { RunnerChild } from './node/options.ts';

// The layer below the agent, for tests and simulation.
export { Lanes } from './node/lanes/lanes.ts';
export { Objects } from './node/objects.ts';
export type { ObjectsOptions } from './node/objects.ts';
export type * from './contract/executor.ts';

// The supervisor, usable on its own.
export { startSupervisor, Supervisor } from './supervisor/supervisor.ts';
export type { SupervisorOptions } from './supervisor/supervisor.ts';
export { removeTree } from './reaper/remove-tree.ts';
export { supervisorChild } from './supervisor/nested.ts';
export type * from './supervisor/spec.ts';

// The parts from which `muster` and the testkit assemble a node.
export type { HandOver } from './contract/hand-over.ts';
export type { StoreOperation } from './executor/agent-connector.ts';
export { blaming } from './executor/blame.ts';
export { Notices } from './executor/tasks/notices.ts';
export { InlineExecutor } from './inline/inline-executor.ts';
export { WithInline } from './inline/with-inline.ts';
export { noLog } from './log/log.ts';
export type { AskOperation } from './nested/child-call.ts';
export { joinAsk, splitAsk } from './nested/chunks.ts';
export type { Labels } from './node/labels.ts';
export type { Shell } from './node/requests/requested-node.ts';
export type { HoldingsStore } from './node/shards/holdings-file.ts';

export { limitKinds } from './contract/limits.ts';
export type { LimitName } from './contract/limits.ts';
export { useCompiled } from './executor/compile-cache.ts';
export type { ExtendedJob } from './executor/tasks/running-task.ts';
export { hasMark, loadJobs } from './job/load.ts';
export type { Definitions, LoadModule, LoadedJob } from './job/load.ts';
export type { Place } from './job/place.ts';
export { pinoLog } from './log/pino-log.ts';
export { tidy, truncate } from './log/tidy.ts';
export { loadAddon } from './native/load-addon.ts';
export { loadJobObjects } from './native/write-addon.ts';
export { Agent } from './node/agent.ts';
export type { AgentOptions } from './node/agent.ts';
export type { Extension } from './node/extension.ts';
export { hopelessFor } from './node/health/pool-watch.ts';
export type { Gate } from './node/jobs/job.ts';
export { Jobs } from './node/jobs/jobs.ts';
export { flawOf } from './node/labels.ts';
export { laneIntensity, laneRules } from './node/lanes/lane-watch.ts';
export type { Temporary } from './node/temporary.ts';
export { bad } from './node/options.ts';
export type { BaseNodeOptions, CoreOptions, NodeRules } from './node/options.ts';
export { describeSystem } from './node/system.ts';
export { NodeTree } from './node/tree.ts';
export type { NodeParts } from './node/tree.ts';
export type { ActorSuspension, ServiceOptions } from './pool/launcher.ts';
export { beginIncarnation, residentOf } from './pool/incarnation.ts';
export type { LocalNodes } from './pool/cpu-shares.ts';
export { poolSettings } from './pool/pool-options.ts';
export type { PoolOptions } from './pool/pool-options.ts';
export { startPool } from './pool/pool.ts';
export { parentOfGroups, parentOfMemoryGroups } from './reaper/group-parents.ts';
export { startWatchdog } from './watchdog/watchdog.ts';
export type { RunMessage } from './wire/messages.ts';
