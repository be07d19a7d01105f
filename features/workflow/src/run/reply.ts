/**
 * The envelope in which a workflow run's owner answers. Errors travel as data, so that their code and conflicts
 * survive.
 */
import { ClusterError } from '@muster/base';
import { valueLimits } from '@muster/rexi';
import { UnknownDraft } from '../document/owner.ts';
import { storedFields } from '../document/values.ts';
import type { Conflict, EngineErrorCode } from '../errors.ts';
import { EngineError } from '../errors.ts';

export type Reply<T = unknown> =
  | { readonly is: 'value'; readonly value: T }
  /** The owner does not know the transaction, and needs all of it. */
  | { readonly is: 'again' }
  | {
      readonly is: 'error';
      readonly code: EngineErrorCode;
      readonly detail: string | undefined;
      readonly conflicts: readonly Conflict[];
    };

export function reply<T>(run: () => T): Reply<T> {
  try {
    return { is: 'value', value: run() };
  } catch (error) {
    if (error instanceof UnknownDraft) return { is: 'again' };
    if (!(error instanceof EngineError)) throw error;
    return { is: 'error', code: error.code, detail: error.detail, conflicts: carried(error.conflicts) };
  }
}

/**
 * Drops the values of conflicts if they could be too large for a message. Otherwise the caller would not learn of the
 * conflict.
 */
function carried(conflicts: readonly Conflict[]): readonly Conflict[] {
  const size = { bytes: 0, items: 0, levels: 0 };
  storedFields({ conflicts }, size, (other) => other);
  if (size.bytes <= valueLimits.bytes / 2 && size.items <= valueLimits.items / 16) return conflicts;
  return conflicts.slice(0, 1_000).map((conflict) => ({ ...conflict, mine: undefined, theirs: undefined }));
}

/** @throws EngineError as the owner has thrown it */
export function valueOf(answer: unknown): { readonly value: unknown } | { readonly again: true } {
  const known = answer as Reply;
  if (known.is === 'error') throw new EngineError(known.code, { detail: known.detail, conflicts: known.conflicts });
  return known.is === 'again' ? { again: true } : { value: known.value };
}

/** Explains what a caller can do if there is no such kind of actors. */
export function explained(error: unknown): unknown {
  return error instanceof ClusterError && error.code === 'unknown_job'
    ? new EngineError('unavailable', {
        detail: "the jobs module lacks the line export { runs } from 'muster/engine/jobs'",
        cause: error,
      })
    : error;
}
