/**
 * Decides which copies of an actor's log are outdated after an interrupted move between nodes. Pure functions, for
 * `LogLocator`.
 */
import { ClusterError } from '@muster/base';
import type { Roster } from '@muster/rexi';
import type { Heard } from './log-answer.ts';

/** The copies that are known to have arrived elsewhere. The log may have grown there, or have been deleted. */
export function outdatedOf(heard: readonly Heard[]): Heard[] {
  const replaced = new Set(heard.flatMap(({ replaces = [] }) => replaces));
  return heard.filter(({ reason, departure = '' }) => reason === 'given' && replaced.has(departure));
}

/** Whether all stores with logs of the kind have answered, and at most one of them has this actor's log. */
export function hasNoCopies(kind: string, heard: readonly Heard[], roster: Roster): boolean {
  const answers = heard.filter(({ reason }) => reason !== 'unknown');
  return (
    answers.every(({ reason }) => reason !== 'given') &&
    storesOf(answers.filter(({ reason }) => reason === 'here')) <= 1 &&
    roster.every(({ store, kinds }) => !kinds.includes(kind) || answers.some((each) => each.store === store))
  );
}

/**
 * Throws if several stores have a copy that is not known to be outdated, since any may be the newest. @throws
 * ClusterError `unavailable`
 */
export function expectOne(actor: string, given: readonly Heard[]): void {
  if (storesOf(given) <= 1) return;
  const text =
    `The nodes ${given.map(({ node }) => node.name).join(', ')} each have a copy of the log of actor ${actor}, and none knows which is the newest. ` +
    'If that lasts, stop them, and compare with "muster actors show --logs". Then start the one with the newest copy, and run "muster actors give-up" for the others. ' +
    'Their other actors keep their state only if you export and import them.';
  throw new ClusterError('unavailable', text, { detail: 'log' });
}

/** Counts the distinct stores, since nodes may share one. */
function storesOf(heard: readonly Heard[]): number {
  return new Set(heard.map(({ store, isShared, node }) => isShared ?? (store || node))).size;
}
