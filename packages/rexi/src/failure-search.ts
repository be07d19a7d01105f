import type { FailureFacts } from './message/operations.ts';

/**
 * Whether an operator's search text matches a failure: its reference, trace, correlation id, one of its attempts, or a part of
 * its job's name.
 */
export function isFoundBy({ ref, job, trace, attempt }: Omit<FailureFacts, 'age'>, search: string): boolean {
  const id = trace?.traceparent?.split('-')[1];
  const text = search.trim();
  // The caller's `traceparent` has another span than that of the job.
  if (id !== undefined && text.toLowerCase().includes(id)) return true;
  if (attempt?.series === text || attempt?.series.split('/').includes(text) === true) return true;
  return ref === text || trace?.correlationId === search || job.toLowerCase().includes(text.toLowerCase());
}
