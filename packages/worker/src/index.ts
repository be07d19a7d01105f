export { startNode } from './start/start.ts';
export type { WorkerNode } from './start/start.ts';
export type { NodeOptions } from './start/extensions.ts';
export type { LaneOptions } from './node/lanes/lanes.ts';
export type { Facts, Log } from './log/log.ts';
export * from './jobs.ts';

// For other commands that read a secret from a file.
export { readSecret } from './bin/secret.ts';

// For commands that load a module of the user.
export { importModule } from './imprint/typescript.ts';

// For `muster/testing`.
export { Locals } from './executor/locals.ts';
export { loadJobs } from './start/load-jobs.ts';

// For `muster actors`.
export { entriesOf, explain, StoredActors } from './actor/agent/archive/log-archive.ts';
export { moveLogs } from './actor/agent/archive/move-logs.ts';
export { expectMoved } from './actor/agent/archive/unmoved-folder.ts';
export { isSharedKind } from './actor/log-code.ts';
export { makeIgnoredDirectory } from './contract/ignored-directory.ts';
export { moveSnapshots } from './actor/agent/archive/stored-snapshots.ts';

// For processes that start nodes as their children.
export type { WorkerFlag } from './bin/options.ts';
export { ownerOf } from './pool/life.ts';
export { hasPreloads, inheritedFlags, sortFlags, wordsOf } from './pool/node-flags.ts';
export { checkReuse } from './contract/reuse.ts';
export type { ReuseOptions } from './contract/reuse.ts';
export { checkLimits } from './contract/limits.ts';
export { ignoreSignals } from './executor/ignore-signals.ts';
export { initOfChildren, writeInit } from './native/init.ts';
export { processes, statOf } from './reaper/processes.ts';

// For `Cluster.start`.
export { loadServicePool } from './start/load-service-pool.ts';
export type { RunnerChild } from './node/options.ts';

// The layer below the agent, for tests and simulation.
export { Agent } from './start/agent.ts';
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

export { ActorLogs } from './actor/agent/journal/actor-logs.ts';
export { entryKinds, readPage } from './actor/agent/journal/journal-entry.ts';
export type { StoreMemory } from './actor/agent/journal/store-memory.ts';
export type { Snapshots } from './actor/agent/snapshots/snapshots.ts';
export type { HandOver } from './contract/hand-over.ts';
export type { StoreOperation } from './executor/agent-connector.ts';
export { blaming } from './executor/blame.ts';
export { Notices } from './executor/tasks/notices.ts';
export { InlineExecutor } from './inline/inline-executor.ts';
export { WithInline } from './inline/with-inline.ts';
export { noLog } from './log/log.ts';
export type { AskOperation } from './nested/child-call.ts';
export { joinAsk, splitAsk } from './nested/pieces.ts';
export type { Labels } from './node/labels.ts';
export type { Shell } from './node/requests/requested-node.ts';
export type { HoldingsStore } from './node/shards/holdings-file.ts';
