// Reads how much memory is left below the limits of a node's cgroups (v1 or v2).

import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { orUndefined } from '@muster/base';
import { groupOf } from '../reaper/group-parents.ts';
import { limits, numberIn, read, withParents } from './resources.ts';

/** The memory of a container, in bytes. */
export interface ContainerMemory {
  readonly limit: number;
  /** What its processes can still allocate before the kernel kills one. Cache that it can reclaim is free, and so is swap. */
  readonly free: number;
}

/** The lines of `memory.stat` for memory that the kernel cannot reclaim. Only v1 has totals, and only v2 lists the kernel's own. */
const ofV1 = /^total_(?:rss|shmem) (\d+)$/gm;
const ofV2 = /^(?:anon|shmem|sock|kernel_stack|pagetables|slab_unreclaimable) (\d+)$/gm;

/** Returns a function that measures the fullest of these cgroups and their parents. Its result is undefined if none has a limit. */
export function containerMemory(
  own: readonly (string | undefined)[] = [groupOf('self'), groupOf('self', 'memory')],
  freeSwap: () => number = swapOfMachine(),
): () => ContainerMemory | undefined {
  const limited = own.flatMap(withParents).filter((group) => limits.memory(group) < totalmem());
  return () => limited.flatMap((group) => measure(group, freeSwap()) ?? []).sort((a, b) => a.free - b.free)[0];
}

/** The limit is read each time, since a container may be resized. */
function measure(group: string, freeSwap: number): ContainerMemory | undefined {
  const stat = read(group, 'memory.stat');
  if (stat === undefined) return undefined;
  const limit = limits.memory(group);
  const isV1 = stat.includes('total_rss ');
  const used = sumOf(stat, isV1 ? ofV1 : ofV2);
  if (freeSwap === 0) return { limit, free: limit - used };
  const swap = isV1
    ? swapOfV1(group, stat, limit)
    : numberIn(read(group, 'memory.swap.max')) - numberIn(read(group, 'memory.swap.current') ?? '0');
  return { limit, free: limit - used + Math.max(0, Math.min(freeSwap, swap)) };
}

function swapOfV1(group: string, stat: string, limit: number): number {
  if (read(group, 'memory.swappiness') === '0') return 0;
  return numberIn(read(group, 'memory.memsw.limit_in_bytes')) - limit - sumOf(stat, /^total_swap (\d+)$/gm);
}

/** Returns a function that gives the free swap in bytes. Most machines have none, and need not be asked again. */
function swapOfMachine(): () => number {
  const bytes = (pattern: RegExp): number =>
    1_024 * sumOf(orUndefined(() => readFileSync('/proc/meminfo', 'latin1')) ?? '', pattern);
  return bytes(/^SwapTotal: +(\d+)/gm) === 0 ? () => 0 : () => bytes(/^SwapFree: +(\d+)/gm);
}

function sumOf(text: string, pattern: RegExp): number {
  return [...text.matchAll(pattern)].reduce((sum, [, number]) => sum + Number(number), 0);
}
