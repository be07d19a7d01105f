// The API that users import as `muster/testkit/chaos`. The workspace imports `index.ts`, which has more.

// A cluster of real processes with faults.
export { chaosLab, StartedRequest, ChaosLab } from './lab/chaos-lab.ts';
export type { ChaosLabOptions, Within } from './lab/chaos-lab.ts';
export { ChaosError } from './chaos-error.ts';
export type { Orphan } from './lab/orphans.ts';
export type { LabEvent } from './lab/timeline.ts';
export type { Party } from './lab/network.ts';
export type { RequestState, Verb } from './coordinator/messages.ts';
export { CoordinatorProcess } from './coordinator/coordinator-process.ts';
export type { Limits } from './process/limits.ts';
export { chaosMatchers } from './lab/matchers.ts';
export type { ChaosMatchers } from './lab/matchers.ts';

// Your own service, with a fault at each step.
export { chaosSweep } from './sweep/sweep.ts';
export type { SweepResult } from './sweep/sweep.ts';
export type { SweepOptions } from './sweep/options.ts';

// Links with faults.
export { Proxy } from './proxy/proxy.ts';
export type { ProxyEvent, ProxyOptions, WireFilter } from './proxy/proxy.ts';
export { Wire } from './proxy/wire.ts';
export type { Direction } from './proxy/proxy-direction.ts';
export type { LinkFault, TimedFault } from './proxy/link-fault.ts';

// Parts for a test bench of your own.
export { NodeProcess } from './lab/node-process.ts';
export type { Line } from './lab/node-process.ts';
export { Child } from './process/child.ts';
export type { Ending } from './process/child.ts';
export { isAlive } from './process/machine.ts';
