// The notes that services and jobs of the queue workload append to a shared file, and that `ledger.ts` checks.
import { appendFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** An attempt of a queued job. */
export interface Who {
  readonly id: string;
  readonly fence: number;
  readonly key?: string | undefined;
}

/** The marker of an executor, which stands for its descendants too, or a pid. */
export type Where = string | number;

/** All processes append to one file. So its order is that of the events, and no clock is needed. */
export type Note =
  /** A service was told that the queue has the job. */
  | { readonly do: 'added'; readonly id: string }
  /** A service is about to cancel the job, or was told that it has finished. */
  | { readonly do: 'cancel' | 'over'; readonly id: string }
  /** `join`: a child process or a child job works for the attempt. `leave`: that, or the attempt itself, has ended without a result. */
  | (Who & { readonly do: 'begin' | 'join' | 'alive' | 'leave' | 'return'; readonly where: Where });

/** `temporary`: the lab's directory for temporary files. */
export function notesBeside(temporary: string): string {
  return join(dirname(temporary), 'notes');
}

/** Appends a note. Only processes of a lab may call it. */
export function note(what: Note): void {
  appendFileSync(notesBeside(process.env['TMPDIR'] ?? ''), `${JSON.stringify(what)}\n`);
}
