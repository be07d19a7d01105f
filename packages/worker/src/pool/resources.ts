// Finds how many processors, how much memory and how many processes a node may use, within the limits of its cgroups.

import { existsSync, readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { orUndefined } from '@muster/base';
import { dirname, join } from 'node:path';
import { groupOf } from '../reaper/group-parents.ts';

/** The resources that the processes of a node may use together. */
export interface Resources {
  /** Number of processors, which may be a fraction. */
  readonly cpus: number;
  /** Memory in bytes. */
  readonly memory: number;
  /** Number of processes and threads. `Infinity`: no limit. */
  readonly pids: number;
}

/** Reads the limit of one cgroup of either version. `Infinity`: no limit. */
type Limit = (group: string) => number;

export const limits: Readonly<Record<'cpu' | 'memory' | 'pids', Limit>> = {
  cpu(group) {
    const [quota, period] = (read(group, 'cpu.max') ?? '').split(' ');
    if (period !== undefined) return numberIn(quota) / Number(period);
    const older = Number(read(group, 'cpu.cfs_quota_us') ?? -1);
    return older > 0 ? older / Number(read(group, 'cpu.cfs_period_us')) : Infinity;
  },
  memory: (group) => numberIn(read(group, 'memory.max') ?? read(group, 'memory.limit_in_bytes')),
  pids: (group) => numberIn(read(group, 'pids.max')),
};

/**
 * Reads the limits of this process's cgroups and their parents, as containers have them. Node is not enough: version 20 ignores
 * limits of processors, 22 confuses shares with a limit, and 24 rounds a fraction up to all processors.
 */
export function resources(
  groups: (controller?: string) => string | undefined = groupOf.bind(undefined, 'self'),
): Resources {
  const strictest = (controller: 'cpu' | 'memory' | 'pids'): number =>
    Math.min(...[groups(), groups(controller)].flatMap(withParents).map(limits[controller]));
  return {
    cpus: Math.min(processors(), strictest('cpu')),
    memory: Math.min(totalmem(), strictest('memory')),
    pids: strictest('pids'),
  };
}

/** Number of processors that the scheduler may use for this process. */
function processors(): number {
  const [, mask = ''] = /^Cpus_allowed:\s*([\da-f,]+)$/m.exec(read('/proc/self', 'status') ?? '') ?? [];
  const groups = (mask.match(/[\da-f]/g) ?? []).map((digit) => Number.parseInt(digit, 16));
  const allowed = groups.reduce(
    (sum, bits) => sum + (bits & 1) + ((bits >> 1) & 1) + ((bits >> 2) & 1) + (bits >> 3),
    0,
  );
  return allowed || availableParallelism();
}

export function withParents(group: string | undefined): string[] {
  if (group === undefined) return [];
  return group === dirname(group) ? [] : [group, ...withParents(dirname(group))];
}

/** Undefined: there is no such limit, or no cgroup. That is usual, and an error takes long to make. */
export function read(folder: string, file: string): string | undefined {
  const path = join(folder, file);
  return existsSync(path) ? orUndefined(() => readFileSync(path, 'latin1').trim()) : undefined;
}

export function numberIn(text: string = 'max'): number {
  return text === 'max' ? Infinity : Number(text);
}
