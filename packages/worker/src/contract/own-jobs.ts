// Tells Muster's internal jobs from those of users, so that metrics, logs and operators can ignore them.

import { firstQuestions, rowsName } from '@muster/rexi';
import type { JobEntry } from './executor.ts';

const describers = rowsName('?');

/** Whether it is no job of a user: a request about an actor or another job, or a message to one of Muster's own actors. */
export function isOwn({ name, actor }: JobEntry): boolean {
  return actor === undefined ? name.endsWith(describers) : actor.order !== undefined || actor.rules.isOwn === true;
}

/** Whether operators see this job. Messages to built-in actors, such as a runner's wait for work, are hidden. */
export function isShown({ entry }: { readonly entry: JobEntry }): boolean {
  return entry.actor?.rules.isOwn !== true;
}

/**
 * Whether a request for an unknown job is only Muster testing whether the node has a feature. That includes any message
 * to a kind that is not a user's actor here.
 */
export function isProbe(unknownJob: string, entries: Iterable<JobEntry>): boolean {
  const [kind, handler] = unknownJob.split('.');
  if (firstQuestions.has(unknownJob) || unknownJob.includes('?') || handler?.startsWith('$') === true) return true;
  if (handler === undefined) return false;
  return ![...entries].some((entry) => entry.actor !== undefined && entry.name.startsWith(`${kind}.`) && !isOwn(entry));
}
