// Exports the parts of a node that simulations and tests use. First, the supervision of lanes.
export { laneIntensity, laneRules, LaneWatch } from '../node/lanes/lane-watch.ts';

// The decisions of a reaper, for simulations.
export { interval, newReaper, reap } from '../reaper/reaper-core.ts';
export type { ReaperEffect, ReaperEvent, ReaperState } from '../reaper/reaper-core.ts';
export * as internals from './internals.ts';
