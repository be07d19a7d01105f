// The notes that services of the pipeline workload write about their actions, and that `promises.ts` checks.
import { existsSync, readFileSync } from 'node:fs';

/** An action or result of a service in the pipeline workload. `at` is in ms since the epoch. */
export type Note =
  /** It is about to put rows. */
  | { readonly do: 'put'; readonly at: number; readonly ids: readonly number[] }
  /** The put was acknowledged. */
  | { readonly do: 'kept'; readonly at: number; readonly ids: readonly number[] }
  /** It has got rows. `asked`: when it called. */
  | {
      readonly do: 'claimed';
      readonly at: number;
      readonly asked: number;
      readonly task: string;
      readonly claim: number;
      readonly rows: readonly number[];
    }
  /** Its acknowledgement of a claim was accepted. */
  | { readonly do: 'done'; readonly at: number; readonly claim: number }
  /** It is about to remove rows. */
  | { readonly do: 'remove'; readonly at: number; readonly ids: readonly number[] }
  /** It has seen something that must not be. */
  | { readonly do: 'wrong'; readonly at: number; readonly what: string }
  /** All rows at the end: their ids. */
  | { readonly do: 'read'; readonly at: number; readonly ids: readonly number[] };

/** The notes of one service. There may be none yet, and the last line may be incomplete, because it was killed. */
export function readNotes(file: string): Note[] {
  if (!existsSync(file)) return [];
  const lines = readFileSync(file, 'utf8').split('\n');
  return lines.slice(0, -1).map((line) => JSON.parse(line) as Note);
}
