// Answers repeated calls about a put or claim that a pipeline's catalog has already closed: did it succeed, or expire?
// The outcomes of ids up to `forgotten` are no longer known.
import { BatchError } from '../errors.ts';
import type { CatalogState } from './state.ts';

/**
 * Handles a repeated `publish` after a lost answer. Returns if the first one succeeded.
 * @throws BatchError `expired` unless that is certain
 */
export function publishedBefore({ nextId, failed, forgotten }: CatalogState, put: number): null {
  if (put >= nextId || failed.has(put)) throw new BatchError('expired', `put ${put} took too long, or was given up`);
  if (put <= forgotten) throw new BatchError('expired', `put ${put} is too old to tell whether it was stored`);
  return null;
}

/** Whether the lease of a claim has ended, or the claim has ended too long ago to tell how. */
export function mayHaveExpired({ claims, failed, forgotten }: CatalogState, claim: number): boolean {
  return failed.has(claim) || (claim <= forgotten && !claims.has(claim));
}
