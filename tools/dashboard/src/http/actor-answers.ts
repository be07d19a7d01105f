// Searches the nodes for actors, in memory or stored, and merges their answers into one page.
import { maxListed } from '@muster/rexi';
import type { Source } from '../source.ts';
import type { ActorInfo, ActorPage } from '../wire/actors.ts';
import type { Missing } from '../wire/answers.ts';
import { missingOf } from './node-answers.ts';

interface Asked {
  readonly source: Pick<Source, 'actors'>;
  readonly now: () => number;
  readonly format: (message: string) => string;
}

type Found = Awaited<ReturnType<Source['actors']>>;

const pageSize = 100;

/** Pages begin behind a name, not at a number, so no node reads more than one page. The busiest actors have only one. */
export async function actorPage({ source, now, format }: Asked, query: URLSearchParams): Promise<ActorPage> {
  const search = query.get('search') ?? '';
  const after = query.get('order') === 'busiest' ? undefined : (query.get('page') ?? '');
  const { answers, failures } = await searchNodes(source, search, after);
  const all = withoutRepetitions(answers.flatMap(({ node, value }) => value.actors.map((one) => ({ ...one, node }))));
  all.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
  if (after === undefined) all.sort((a, b) => b.waiting - a.waiting || b.restarts - a.restarts);
  const list = all.slice(0, pageSize).map((one) => ({ ...one, cause: one.cause && format(one.cause) }));
  const more = answers.reduce((sum, { value }) => sum + value.more, all.length - list.length);
  const missing = [...missingOf(failures), ...answers.flatMap(unsearchedAt)];
  const page = { now: Math.round(now()), list, missing };
  if (after === undefined) return { ...page, more };
  const last = list.at(-1);
  return { ...page, more: 0, next: more > 0 && last !== undefined ? nameOf(last) : undefined };
}

/** A node of 0.6 refuses a search, so its list is searched here. */
async function searchNodes(source: Asked['source'], search: string, after: string | undefined): Promise<Found> {
  const found = await source.actors({ search, after, limit: pageSize });
  const only = found.failures.filter(({ error }) => error.text.includes('"search"')).map(({ address }) => address);
  if (only.length === 0) return found;
  const plain = await source.actors({ only, limit: maxListed });
  const matches = (name: string): boolean => name > (after ?? '') && name.toLowerCase().includes(search.toLowerCase());
  const unsearched = [
    { place: 'some actors', why: `Muster 0.6 lists only those in memory, and at most ${maxListed}.` },
  ];
  const searched = plain.answers.map((answer) => ({
    ...answer,
    value: { actors: answer.value.actors.filter((one) => matches(nameOf(one))), more: 0, unsearched },
  }));
  return {
    answers: [...found.answers, ...searched],
    failures: [...found.failures.filter(({ address }) => !only.includes(address)), ...plain.failures],
  };
}

/** Several nodes may know of a stored actor, or of one in another copy. Only pinned actors run at several under one name. */
function withoutRepetitions(all: readonly ActorInfo[]): ActorInfo[] {
  const kept = all.filter(({ phase, copy }) => phase !== 'stored' && copy === undefined);
  const names = new Set(kept.map(nameOf));
  for (const actor of [...all.filter(({ copy }) => copy !== undefined), ...all]) {
    if (!names.has(nameOf(actor))) kept.push(actor);
    names.add(nameOf(actor));
  }
  return kept;
}

function unsearchedAt({ node, value }: Found['answers'][number]): Missing[] {
  return (value.unsearched ?? []).map(({ place, why }) => ({ node: `${place} (node ${node})`, why }));
}

function nameOf({ kind, key }: Pick<ActorInfo, 'kind' | 'key'>): string {
  return `${kind}/${key}`;
}
