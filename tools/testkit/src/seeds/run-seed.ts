// Runs the simulation for one seed, with a planted bug if asked, and returns a report that can cross threads.
import { sameSeedSameHistory } from '../checker/same-history.ts';
import type { Violation } from '../checker/violation.ts';
import type { Fault, FaultKind } from '../faults/fault.ts';
import { plantedBug } from '../planted/planted.ts';
import type { Mode, SimulationResult } from '../simulate.ts';
import { simulate } from '../simulate.ts';

/** A run as data, so that another thread can do it. */
export interface SeedRequest {
  readonly seed: number;
  readonly mode: Mode;
  /** Duration of requests and faults in virtual ms. */
  readonly duration: number;
  /** Kinds of faults to choose from. Default: all. */
  readonly kinds?: readonly FaultKind[];
  /** Whether to run it twice and compare the results. */
  readonly twice?: boolean;
  /** The name of the planted bug. Default: none. */
  readonly planted?: string;
}

/** The result of a run. */
export interface SeedReport {
  readonly seed: number;
  readonly mode: Mode;
  readonly events: number;
  /** Duration in virtual ms. */
  readonly simulated: number;
  readonly fired: Readonly<Record<string, number>>;
  readonly failpoints: Readonly<Record<string, number>>;
  readonly violations: readonly Violation[];
  /** The hashes of both histories, if it was run twice. */
  readonly hashes?: readonly [string, string];
}

/** Runs a seed with these faults. Default: those of the seed. */
export async function replay(order: SeedRequest, faults?: readonly Fault[]): Promise<SimulationResult> {
  const { seed, mode, duration, kinds, planted } = order;
  const bug = planted === undefined ? undefined : plantedBug(planted);
  const unplant = bug?.plant();
  try {
    const given = faults ?? (kinds && { kinds });
    return await simulate({ seed, mode, duration, ...bug?.showsIn, ...(given && { faults: given }) });
  } finally {
    unplant?.();
  }
}

/** Runs the simulation for one seed, and reports its violations. */
export async function runSeed(order: SeedRequest): Promise<SeedReport> {
  const { seed, mode, twice = false } = order;
  const { events, simulated, fired, failpoints, violations, history } = await replay(order);
  const counts = { fired: Object.fromEntries(fired), failpoints: Object.fromEntries(failpoints) };
  const report = { seed, mode, events, simulated, ...counts, violations };
  if (!twice) return report;
  const again = await replay(order);
  const hashes = [history.hash(), again.history.hash()] as const;
  return { ...report, hashes, violations: [...violations, ...sameSeedSameHistory(hashes)] };
}
