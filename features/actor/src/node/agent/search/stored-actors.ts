// Searches the logs and snapshots of a node for actors, without starting any.

import { messageOf } from '@muster/base';
import type { ActorFacts } from '@muster/rexi';
import type { ActorRole } from '@muster/worker/extension';
import { hasSnapshots } from '../../define/actor-rules.ts';
import type { ActorsOptions } from '../actors-options.ts';
import { namesIn, withState } from '../journal/key-lists.ts';
import { digestOf } from '../snapshots/snapshots.ts';
import type { ActorSearch, FoundActors } from './search.ts';
import { matcherOf } from './search.ts';

type Stores = Pick<ActorsOptions, 'logs' | 'snapshots' | 'executors'>;

/** Finds the stored actors of the user's kinds. A store that fails is reported, and hides nothing else. */
export function searchStores(stores: Stores, query: ActorSearch): Promise<FoundActors[]> {
  const roles = [...stores.executors.jobs.values()].flatMap(({ actor }) => actor ?? []);
  const kindsWith = (has: (rules: ActorRole['rules']) => boolean): Set<string> =>
    new Set(roles.filter(({ rules }) => rules.isOwn !== true && has(rules)).map(({ kind }) => kind));
  const durable = kindsWith((rules) => rules.durable);
  const failed = (place: string) => (error: unknown) => ({
    actors: [],
    more: 0,
    unsearched: [{ place, why: messageOf(error) }],
  });
  return Promise.all([
    searchLogs(stores, durable, query).catch(failed('the logs')),
    searchSnapshots(stores, kindsWith(hasSnapshots), query).catch(failed('the snapshots')),
  ]);
}

/** Reads only as many logs as the page needs. */
async function searchLogs({ logs }: Stores, kinds: ReadonlySet<string>, query: ActorSearch): Promise<FoundActors> {
  if (kinds.size === 0) return { actors: [], more: 0 };
  const store = await logs.store();
  const matches = matcherOf(query);
  const all = logs.isGivenUp ? [] : await namesIn(store, '');
  const left = all.filter((name) => kinds.has(name.slice(0, name.indexOf('/'))) && matches(name));
  const found: string[] = [];
  while (found.length < query.limit && left.length > 0)
    found.push(...(await withState(store, left.splice(0, query.limit - found.length))));
  return { actors: found.map(storedFacts), more: left.length };
}

/** Snapshots are stored by the digest of their actor's name, so only a whole key or name finds one. */
async function searchSnapshots(
  { snapshots }: Stores,
  kinds: ReadonlySet<string>,
  query: ActorSearch,
): Promise<FoundActors> {
  const { search } = query;
  const names = [...kinds].flatMap((kind) => [`${kind}/${search}`, ...(search.startsWith(`${kind}/`) ? [search] : [])]);
  const actors: ActorFacts[] = [];
  for (const name of search === '' ? [] : names.filter(matcherOf(query))) {
    const copy = await snapshots.copies?.get(digestOf(name));
    if (copy !== undefined && copy.state !== 'given' && copy.bytes.length > 0) actors.push(storedFacts(name));
  }
  return { actors, more: 0 };
}

function storedFacts(name: string): ActorFacts {
  const kind = name.slice(0, name.indexOf('/'));
  const key = name.slice(kind.length + 1);
  return { kind, key, phase: 'stored', waiting: 0, running: 0, restarts: 0, age: 0, linked: false };
}
