// Derives a node's default numbers of executors and threads from the available processors, memory and process ids.

import type { Resources } from './resources.ts';
import { resources } from './resources.ts';

const mebi = 2 ** 20;

/** The resources that the agent and its reaper need. */
const ofNode = { memory: 128 * mebi, pids: 64 };
/** The resources that an executor with a small job needs. */
const ofExecutor = { memory: 64 * mebi, pids: 16 };
const maxExecutors = 64;
/** Node's default. */
const maxHelpers = 4;

/** How many processes for jobs a node can have. */
export interface Capacity {
  /** Executors in all. */
  readonly executors: number;
  /** Executors that one client's jobs share. */
  readonly shared: number;
  /** Executors that start at the same time. More would only delay the first of them, since each needs a processor for a while. */
  readonly starts: number;
  /** Bytes of memory. */
  readonly memory: number;
  /** Threads with which an executor's V8 collects garbage and compiles. Its main thread would wait for those without a processor. */
  readonly helpers: number;
}

/** Derives the defaults of a node from the resources of its processes. */
export function capacityOf({ cpus, memory, pids }: Resources): Capacity {
  const processors = Math.max(1, Math.ceil(cpus));
  const fitting = Math.min((memory - ofNode.memory) / ofExecutor.memory, (pids - ofNode.pids) / ofExecutor.pids);
  const executors = Math.max(1, Math.min(maxExecutors, Math.floor(fitting)));
  const helpers = Math.max(1, Math.min(maxHelpers, processors - 1));
  return { executors, shared: processors, starts: Math.max(2, processors), memory, helpers };
}

/**
 * V8 flags for an executor that cannot see its small container. V8 would size its young generation for the whole
 * machine, and keep 32 MiB of garbage. The old generation keeps its limit, since a job may need it.
 */
export function youngSpaceFlags(memory: number, nodeOptions: string = ''): string[] {
  const mebibytes = Math.ceil(memory / 2 ** 28);
  return mebibytes > 8 || /semi.space/.test(nodeOptions) ? [] : [`--max-semi-space-size=${mebibytes}`];
}

export const capacity: Capacity = capacityOf(resources());
