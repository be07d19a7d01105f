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
  readonly showJobData?: boolean;
}

type Found = Awaited<ReturnType<Source['actors']>>;

const pageSize = 100;

/** Pages have numbers, since a name in their address would get past `format`. The busiest actors have only one page. */
export async function actorPage(asked: Asked, query: URLSearchParams): Promise<ActorPage> {
  const search = query.get('search') ?? '';
  const now = Math.round(asked.now());
  if (query.get('order') === 'busiest') {
    const { list, more, missing } = await batchOf(asked, { search, limit: pageSize });
    return { now, list, more, missing };
  }
  const page = Math.max(1, Math.floor(Number(query.get('page'))) || 1);
  const end = page * pageSize;
  const all: ActorInfo[] = [];
  const missing = new Map<string, Missing>();
  let after: string | undefined = '';
  while (after !== undefined && all.length <= end) {
    const batch = await batchOf(asked, {
      search,
      after,
      limit: after === '' ? Math.min(end + 1, maxListed) : maxListed,
    });
    all.push(...batch.list);
    for (const one of batch.missing) missing.set(one.node, one);
    after = batch.more > 0 ? batch.last : undefined;
  }
  const next = all.length > end ? String(page + 1) : undefined;
  return { now, list: all.slice(end - pageSize, end), more: 0, missing: [...missing.values()], next };
}

interface Question {
  readonly search: string;
  /** Asks for the names behind this one. Undefined: for the busiest actors. */
  readonly after?: string;
  readonly limit: number;
}

/** Merges and redacts one answer of each node. `last` is the name behind which the next batch begins. */
async function batchOf(
  { source, format, showJobData }: Asked,
  question: Question,
): Promise<Omit<ActorPage, 'now'> & { readonly last: string | undefined }> {
  const { search, after, limit } = question;
  const { answers, failures } = await searchNodes(source, question);
  const all = withoutRepetitions(answers.flatMap(({ node, value }) => value.actors.map((one) => ({ ...one, node }))));
  all.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
  if (after === undefined) all.sort((a, b) => b.waiting - a.waiting || b.restarts - a.restarts);
  const first = all.slice(0, limit);
  const shown = first.map((one) => ({ ...one, key: format(one.key), cause: one.cause && format(one.cause) }));
  return {
    // Otherwise an observer could guess a hidden key, letter by letter.
    list: shown.filter((one) => showJobData === true || isFound(one, search)),
    more: answers.reduce((sum, { value }) => sum + value.more, all.length - first.length),
    missing: [...missingOf(failures), ...answers.flatMap(unsearchedAt)],
    last: first.map(nameOf).at(-1),
  };
}

function isFound(actor: Pick<ActorInfo, 'kind' | 'key'>, search: string): boolean {
  return nameOf(actor).toLowerCase().includes(search.toLowerCase());
}

/** A node of 0.6 refuses a search, so its list is searched here. */
async function searchNodes(source: Asked['source'], { search, after, limit }: Question): Promise<Found> {
  const found = await source.actors({ search, after, limit });
  const only = found.failures.filter(({ error }) => error.text.includes('"search"')).map(({ address }) => address);
  if (only.length === 0) return found;
  const plain = await source.actors({ only, limit: maxListed });
  const unsearched = [
    { place: 'some actors', why: `Muster 0.6 lists only those in memory, and at most ${maxListed}.` },
  ];
  const searched = plain.answers.map((answer) => ({
    ...answer,
    value: {
      actors: answer.value.actors.filter((one) => nameOf(one) > (after ?? '') && isFound(one, search)),
      more: 0,
      unsearched,
    },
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
