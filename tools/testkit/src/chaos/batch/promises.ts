import type { Note } from './notes.ts';

type NoteOf<Kind extends Note['do']> = Extract<Note, { readonly do: Kind }>;

/** Checks the notes of all services of a run against the pipeline's guarantees. Returns one sentence for each violation. */
export function brokenPromises(notes: readonly Note[], lease: number): string[] {
  const of = <Kind extends Note['do']>(kind: Kind): NoteOf<Kind>[] =>
    notes.filter((note): note is NoteOf<Kind> => note.do === kind);
  const wrong = of('wrong').map(({ what }) => what);
  return [...wrong, ...consumedTwice(of('claimed'), of('done'), lease), ...lostOrTorn(of)];
}

/** A task gets a row again only if the lease of the claim before is over, and never after an acknowledgement. */
function consumedTwice(claims: readonly NoteOf<'claimed'>[], ends: readonly NoteOf<'done'>[], lease: number): string[] {
  const done = new Set(ends.map(({ claim }) => claim));
  const last = new Map<string, NoteOf<'claimed'>>();
  return claims
    .toSorted((a, b) => a.at - b.at)
    .flatMap((claim) =>
      claim.rows.flatMap((row) => {
        const name = `${claim.task} ${row}`;
        const before = last.get(name);
        last.set(name, claim);
        const again = `The task "${claim.task}" got row ${row} again`;
        if (before === undefined) return [];
        if (done.has(before.claim)) return [`${again} after it had acknowledged it.`];
        // The lease begins when the catalog hears the call, so not before it was made.
        const left = before.asked + lease - claim.at;
        return left > 0 ? [`${again} ${left} ms before the lease was over.`] : [];
      }),
    );
}

/** Every acknowledged put is there, and every other one is there as a whole or not at all. */
function lostOrTorn(of: <Kind extends Note['do']>(kind: Kind) => NoteOf<Kind>[]): string[] {
  const [read] = of('read');
  if (read === undefined) return [];
  const there = new Set(read.ids);
  const removed = new Set(of('remove').flatMap(({ ids }) => ids));
  const kept = new Set(of('kept').map(({ ids }) => ids[0]));
  const twice = there.size < read.ids.length ? ['A row exists twice.'] : [];
  return [
    ...twice,
    ...of('put').flatMap(({ ids }) => {
      const missing = ids.filter((id) => !there.has(id) && !removed.has(id)).length;
      if (missing === 0) return [];
      if (kept.has(ids[0])) return [`${missing} of ${ids.length} rows of an acknowledged put are lost (id ${ids[0]}).`];
      return missing < ids.length ? [`A put is visible in part: ${missing} of ${ids.length} rows are missing.`] : [];
    }),
  ];
}
