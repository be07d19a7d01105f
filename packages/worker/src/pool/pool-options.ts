import type { Registry } from '@muster/metrics';
import type { Clock } from '@muster/rexi';
import type { Make } from '../contract/executor.ts';
import { capacity } from './capacity.ts';
import type { LaunchOptions } from './launcher.ts';
import type { Limits } from './slots.ts';

export interface PoolOptions extends LaunchOptions {
  /**
   * Maximum number of executors, and of shared ones per client. Default: 64 if memory and processes permit, and one
   * shared one for each processor.
   */
  readonly limits?: Partial<Limits>;
  /** Spare executors for the next jobs. Default: 2. Additional ones end after 30 s without use. */
  readonly spares?: number;
  /** The usual start options of executors. Default: no limits. */
  readonly make?: Make;
  /** How long the jobs module may take to load, in ms. Default: 30,000. */
  readonly loadTimeout?: number;
  readonly clock?: Clock;
  /** Receives warnings. Default: standard error. */
  readonly warn?: (line: string) => void;
  /** Where the pool counts. Default: its own. */
  readonly metrics?: Registry;
}

/** The pool's options with all defaults. */
export interface PoolSettings {
  readonly jobs: string;
  readonly node: string;
  readonly limits: Limits;
  readonly spares: number;
  /** So many executors run short jobs, and keep the normal priority. */
  readonly processors: number;
  readonly make?: Make;
  readonly loadTimeout: number;
  readonly clock: Clock;
  readonly warn: (line: string) => void;
  readonly metrics?: Registry;
}

/** The pool's settings with their defaults. */
export function poolSettings({
  limits,
  spares = 2,
  loadTimeout = 30_000,
}: Pick<PoolOptions, 'limits' | 'spares' | 'loadTimeout'>): Pick<PoolSettings, 'limits' | 'spares' | 'loadTimeout'> & {
  /** Executors that start at the same time. */
  readonly starts: number;
} {
  const { executors, shared, starts } = capacity;
  return { limits: { executors, shared, ...limits }, spares, loadTimeout, starts };
}
