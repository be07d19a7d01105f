// Decides which arguments and results a queue has in memory. All of them are in its log, where the others are read when needed.
import { minLoggedBytes, type LoggedValues } from '@muster/actor/builtin';
import { inlineBytes } from '../protocol.ts';
import type { Fact, Value } from '../state/facts.ts';
import type { Piece, Snapshot } from '../state/snapshot.ts';
import type { Table } from '../state/table.ts';

/** While all values of a queue have no more than this together, those up to `inlineBytes` are in memory, which saves a read. */
const cachedBytes = 32 * 2 ** 20;

function staysInMemory(length: number, total: number): boolean {
  return length <= (total <= cachedBytes ? inlineBytes : minLoggedBytes);
}

/** Replaces the large values of facts that the table has applied with their places in the log. */
export function unload(table: Table, facts: readonly Fact[], logged: LoggedValues): void {
  const { bytes } = table;
  const isLarge = (value: Value | undefined): value is Uint8Array =>
    typeof value === 'object' && !staysInMemory(value.length, bytes);
  if (!facts.some((fact) => isLarge(valueIn(fact)))) return;
  // `unique` can replace a job within one list, and only its last arguments count.
  const lastAdds = new Map(facts.flatMap((fact) => (fact[0] === 'add' ? [[fact[1], fact] as const] : [])));
  for (const fact of facts) {
    const value = valueIn(fact);
    if (!isLarge(value)) continue;
    const job = table.find(fact[1] as string);
    // A job with `failure` shares the arguments of another.
    if (job !== undefined && fact === lastAdds.get(job.id) && job.retrying?.failure === undefined)
      job.args = logged.locate(value) ?? job.args;
    if (fact[0] === 'end' && job?.history?.result !== undefined)
      job.history.result = logged.locate(value) ?? job.history.result;
  }
}

function valueIn(fact: Fact): Value | undefined {
  if (fact[0] === 'add') return fact[7];
  return fact[0] === 'end' ? fact[5] : undefined;
}

/** Reads those arguments of a snapshot that belong in memory. */
export async function loadSmall(snapshot: Snapshot): Promise<Snapshot> {
  // An outline has those itself.
  if (snapshot.logged !== undefined) return snapshot;
  const pieces: Piece[] = [];
  let total = 0;
  // A later version may have none, and is refused afterwards.
  for (const piece of snapshot.pieces ?? []) {
    const { rows, bytes } = piece;
    total += bytes.length;
    const isSmall = staysInMemory(bytes.length / rows.length, total);
    pieces.push(isSmall && 'read' in bytes ? { ...piece, bytes: await bytes.read() } : piece);
  }
  return { ...snapshot, pieces };
}
