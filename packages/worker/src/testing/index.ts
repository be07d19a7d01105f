/** A reference to an object in the arguments or results of a script. */
export { ObjectRef } from '@muster/store';
export { asksFor } from './child-steps.ts';
export type { ChildOrder } from './child-steps.ts';
export type { Script, ScriptCall, Step, StoreAnswer } from './script.ts';
export { ScriptedExecutor, ScriptedExecutors } from './scripted-executors.ts';
export type { ScriptedExecutorsOptions } from './scripted-executors.ts';
export { NodeDisk } from './node-disk.ts';
export { FragileLogs, overriding } from './fragile-logs.ts';
export { memoryNode, MemoryNode } from './memory-node.ts';
export type { MemoryNodeOptions } from './memory-node.ts';

// The parts of a node around its agent.
export { laneIntensity, laneRules, LaneWatch } from '../node/lanes/lane-watch.ts';
export { ActorLogs } from '../actor/agent/journal/actor-logs.ts';
export { entryKinds, readEntry } from '../actor/agent/journal/journal-entry.ts';
export { memorySnapshots } from '../actor/agent/snapshots/snapshots.ts';
export { rulesOf } from '../actor/define/actor-rules.ts';

// The decisions of a reaper, for simulations.
export { interval, newReaper, reap } from '../reaper/reaper-core.ts';
export type { ReaperEffect, ReaperEvent, ReaperState } from '../reaper/reaper-core.ts';
export * as internals from './internals.ts';
