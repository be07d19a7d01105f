// The options of the pool, and the functions that turn them into settings with defaults.

import type { Registry } from '@muster/metrics';
import type { Clock } from '@muster/rexi';
import { startDefaults } from '@muster/rexi';
import type { SpawnLimits } from '../contract/executor.ts';
import type { ReuseOptions } from '../contract/reuse.ts';
import { processes } from '../reaper/processes.ts';
import { capacity } from './capacity.ts';
import type { LaunchOptions } from './launcher.ts';
import type { Memory } from './memory-budget.ts';
import type { LocalNodes } from './cpu-shares.ts';
import { boardIn, CpuShares } from './cpu-shares.ts';
import type { Limits } from './entries.ts';

export interface PoolOptions extends LaunchOptions {
  /**
   * Maximum number of executors, and of shared ones per client. Default: 64 if memory and processes permit, and one
   * shared one for each processor.
   */
  readonly limits?: Partial<Limits>;
  /** Spare executors for the next jobs. Default: 1. Additional ones end after 5 s without use, or 30 s with a value of `ctx.local`. */
  readonly spares?: number;
  /** The nodes with which this one shares its machine. @internal */
  readonly localNodes?: LocalNodes | undefined;
  /**
   * Unless `limits.executors` is given, this many functions run at once for each processor, however little they
   * compute. @internal
   */
  readonly maxWaitingPerProcessor?: number | undefined;
  /** The default spawn limits of executors. Default: no limits. */
  readonly spawnLimits?: SpawnLimits;
  /** How long the jobs module may take to load, in ms. Default: 30,000. */
  readonly loadTimeout?: number;
  readonly clock?: Clock;
  /** Receives warnings. Default: standard error. */
  readonly warn?: (line: string) => void;
  /** The registry for the pool's metrics. Default: its own. */
  readonly metrics?: Registry;
}

/** The pool's options with all defaults. */
export interface PoolSettings extends Pick<ReuseOptions, 'leftovers'> {
  readonly jobs: string;
  readonly node: string;
  readonly limits: Limits;
  readonly spares: number;
  /** The number of computing executors that keep the normal priority. */
  readonly processors: number;
  /** Executors that start at the same time. Default: what the machine allows. */
  readonly starts?: number;
  /** Default: the processors are its own. */
  readonly cpuShares?: CpuShares | undefined;
  /** Default: only `limits` bound the pool. */
  readonly memory?: Memory | undefined;
  readonly maxWaitingPerProcessor?: number | undefined;
  /** Whether the service that has started this node has died. Default: no. */
  readonly isOrphaned?: (() => boolean) | undefined;
  /** Whether it outlives its clients, so that their jobs' leftovers must be ended for them. Default: no. */
  readonly outlivesClients?: boolean;
  readonly spawnLimits?: SpawnLimits;
  readonly loadTimeout: number;
  readonly clock: Clock;
  readonly warn: (line: string) => void;
  readonly metrics?: Registry;
}

/** The pool's settings with their defaults. */
export function poolSettings({
  limits,
  localNodes,
  spares = startDefaults.spares,
  loadTimeout = 30_000,
}: Pick<PoolOptions, 'limits' | 'localNodes' | 'spares' | 'loadTimeout'>): Pick<
  PoolSettings,
  'limits' | 'spares' | 'loadTimeout'
> & {
  /** Executors that start at the same time. */
  readonly starts: number;
} {
  const { executors, shared } = capacity;
  const starts = Math.ceil(capacity.starts / (localNodes?.count ?? 1));
  return { limits: { executors, shared, ...limits }, spares, loadTimeout, starts };
}

/** The settings that decide when executors end. */
export function endSettings({
  leftovers = startDefaults.leftovers,
  localNodes,
  service,
}: PoolOptions): Pick<PoolSettings, 'leftovers' | 'isOrphaned' | 'outlivesClients'> {
  // oxlint-disable-next-line no-restricted-globals -- a local node has a channel to its service
  const isOrphaned = localNodes && ((): boolean => !process.connected);
  return { leftovers, isOrphaned, outlivesClients: service === undefined };
}

/** The settings that bound the growth of a pool on this machine. A given number of executors replaces all but the processors. */
export function growthSettings({
  limits,
  spares,
  localNodes,
  maxWaitingPerProcessor,
}: PoolOptions): Pick<PoolSettings, 'processors' | 'cpuShares' | 'memory' | 'maxWaitingPerProcessor'> {
  const processors = capacity.shared;
  // oxlint-disable-next-line no-restricted-globals -- a node without a service counts its own processes
  const { count: nodes = 1, service = process.pid } = localNodes ?? {};
  const cpuShares = localNodes && nodes > 1 ? new CpuShares(processors, nodes, boardIn(localNodes)) : undefined;
  if (limits?.executors !== undefined) return { processors, cpuShares };
  const memory: Memory = {
    limit: capacity.memory,
    nodes,
    keepsSpares: spares !== undefined,
    used: () => processes.privateMemory?.(service),
    of: ({ executor }) => (executor?.pid === undefined ? undefined : processes.privateMemory?.(executor.pid)),
  };
  return { processors, cpuShares, memory, maxWaitingPerProcessor };
}
