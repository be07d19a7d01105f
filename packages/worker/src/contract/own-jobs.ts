/** Tells Muster's own traffic from the jobs of users. */
import { firstQuestions, rowsName } from '@muster/rexi';
import type { JobEntry } from './executor.ts';

const describers = rowsName('?');

/** Whether it is no job of a user: a request about an actor or another job, or a message to one of Muster's own actors. */
export function isOwn({ name, actor }: JobEntry): boolean {
  return actor === undefined ? name.endsWith(describers) : actor.order !== undefined || actor.rules.isOwn === true;
}

/** Messages to Muster's own actors, such as a runner's wait for work, are no jobs to an operator. */
export function isShown({ entry }: { readonly entry: JobEntry }): boolean {
  return entry.actor?.rules.isOwn !== true;
}

/**
 * Whether this is a request by which Muster tests whether a node has one of its features. Other actors get only its
 * commands.
 */
export function isProbe(unknownJob: string, entries: Iterable<JobEntry>): boolean {
  const [kind, handler] = unknownJob.split('.');
  if (firstQuestions.has(unknownJob) || unknownJob.includes('?') || handler?.startsWith('$') === true) return true;
  if (handler === undefined) return false;
  return ![...entries].some((entry) => entry.actor !== undefined && entry.name.startsWith(`${kind}.`) && !isOwn(entry));
}
