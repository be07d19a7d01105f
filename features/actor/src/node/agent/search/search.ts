// An operator's search for actors: which names match, and how the results of several places make one list. Pure.

import type { ActorFacts } from '@muster/rexi';
import { nameOf } from '../../define/commands.ts';

export interface ActorSearch {
  /** A part of `kind/key`, in any case. */
  readonly search: string;
  /** Lists the actors behind this name, in the order of names, also stored ones. Absent: those in memory, the busiest first. */
  readonly after?: string | undefined;
  readonly limit: number;
}

export interface FoundActors {
  readonly actors: readonly ActorFacts[];
  /** How many are left out, at most. */
  readonly more: number;
  /** The places that could not be searched. */
  readonly unsearched?: readonly { readonly place: string; readonly why: string }[];
}

/** Returns a test of names, which have the form `kind/key`. */
export function matcherOf({ search, after = '' }: ActorSearch): (name: string) => boolean {
  const wanted = search.toLowerCase();
  return (name) => name > after && name.toLowerCase().includes(wanted);
}

/** Joins results, and cuts them to the limit. If several have an actor, the first counts, unless it is only stored there. */
export function joinFound(results: readonly FoundActors[], { after, limit }: ActorSearch): FoundActors {
  const byName = new Map<string, ActorFacts>();
  for (const actor of results.flatMap(({ actors }) => actors)) {
    const name = nameOf(actor);
    if ((byName.get(name)?.phase ?? 'stored') === 'stored') byName.set(name, actor);
  }
  const all = [...byName].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, actor]) => actor);
  if (after === undefined) all.sort((a, b) => b.waiting - a.waiting || b.restarts - a.restarts);
  const more = results.reduce((sum, found) => sum + found.more, Math.max(0, all.length - limit));
  return { actors: all.slice(0, limit), more, unsearched: results.flatMap(({ unsearched = [] }) => unsearched) };
}
