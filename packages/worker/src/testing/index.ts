// The parts of a node around its agent.
export { laneIntensity, laneRules, LaneWatch } from '../node/lanes/lane-watch.ts';

// The decisions of a reaper, for simulations.
export { interval, newReaper, reap } from '../reaper/reaper-core.ts';
export type { ReaperEffect, ReaperEvent, ReaperState } from '../reaper/reaper-core.ts';
export * as internals from './internals.ts';
