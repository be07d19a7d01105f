// Decides whether a statement that failed on the shards is retried, planned differently, or given up. It does no I/O.
import { ClusterError, messageOf } from '@muster/base';
import { type Places, placesIn } from './decimal-places.ts';
import { PartsLost, type Rewrite, Stale } from './messages.ts';
import { type Plan, tentative } from './plan.ts';

/** What a statement's earlier tries have shown, which shapes the next try. */
export interface RetryState {
  /** The number of the current try, from 1. */
  readonly tries: number;
  /** How often a node has lost its parts. */
  readonly losses: number;
  /** The columns that need more decimal places than the first plan gave them. */
  readonly places: readonly Places[];
  /** The rewrites that the planner must not use. */
  readonly without: readonly Rewrite[];
  /** The plans that have failed, for the explanation. */
  readonly declined: Plan['declined'];
  /**
   * The error of a shard in a rewritten plan. The shard may have met a row that a single DuckDB would have dropped first, so all
   * further plans are plain.
   */
  readonly fault?: ClusterError;
}

/** An error, with the step of the try that threw it. `isCached`: the shards' descriptions came from an earlier statement. */
export type Failure =
  | { readonly step: 'describe'; readonly error: unknown }
  | { readonly step: 'plan'; readonly error: unknown; readonly isCached: boolean }
  | { readonly step: 'gather'; readonly error: unknown; readonly plan: Pick<Plan, 'isPlain' | 'isTentative'> };

/** Both `retry` and `replan` describe the shards again. With `replan`, the new state also asks for a different plan. */
export type Decision =
  | { readonly action: 'retry' | 'replan' }
  | {
      readonly action: 'fail';
      readonly error: unknown;
      /** `advice`: add hints on how the files were read. `explanation`: add the plan that exceeded `maxBytes`. */
      readonly add?: 'advice' | 'explanation';
    };

/** The limit of tries. Each loss, each declined plan and each widened column allows one more. */
const maxTries = 4;

export const firstTry = (without: readonly Rewrite[] = []): RetryState => ({
  tries: 1,
  losses: 0,
  places: [],
  without,
  declined: [],
});

/** Returns the state for the next try, and what to do about the failure. */
export function next(before: RetryState, failure: Failure): [RetryState, Decision] {
  const { error } = failure;
  if (failure.step === 'describe')
    return error instanceof Stale && mayRetry(before) ? retry(before) : [before, { action: 'fail', error }];

  const needed = placesIn(error);
  if (needed && isWider(needed, before.places)) return replan({ ...before, places: [...before.places, needed] });

  const state = error instanceof PartsLost ? { ...before, losses: before.losses + 1 } : before;
  const plan = failure.step === 'gather' ? failure.plan : undefined;
  if (plan?.isTentative && (error as ClusterError).code !== 'unavailable')
    return replan({
      ...state,
      without: [...state.without, ...tentative],
      declined: [...state.declined, { rewrite: 'a first plan', reason: messageOf(error) }],
    });

  if (!mayRetry(state)) return [state, fail(state, failure)];
  if (error instanceof ClusterError && error.detail === 'sql' && plan?.isPlain === false)
    return replan({ ...state, fault: error, declined: [...state.declined, { rewrite: 'all', reason: error.message }] });
  const mayBeOutdated = error instanceof Stale || (failure.step === 'plan' && failure.isCached);
  return mayBeOutdated ? retry(state) : [state, fail(state, failure)];
}

const mayRetry = ({ tries, losses, declined, places }: RetryState): boolean =>
  tries < maxTries + losses + declined.length + places.length;

const isWider = (needed: Places, known: readonly Places[]): boolean =>
  known.every(
    ({ table, column, places }) => table !== needed.table || column !== needed.column || places < needed.places,
  );

const retry = (state: RetryState): [RetryState, Decision] => [
  { ...state, tries: state.tries + 1 },
  { action: 'retry' },
];

const replan = (state: RetryState): [RetryState, Decision] => [
  { ...state, tries: state.tries + 1 },
  { action: 'replan' },
];

function fail({ fault }: RetryState, { step, error }: Failure): Decision {
  if (!(error instanceof ClusterError && error.code === 'limit')) return { action: 'fail', error, add: 'advice' };
  // If the plain plan exceeds a limit, the error that led to that plan tells the caller more.
  const reported = fault ?? error;
  if (step === 'gather' && error.detail === 'maxBytes') return { action: 'fail', error: reported, add: 'explanation' };
  return { action: 'fail', error: reported };
}
