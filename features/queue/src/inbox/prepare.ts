// Validates and opens a queue's inbox, the PostgreSQL table through which services add jobs in their transactions.
// `prepareInbox` creates it in advance.
import { BackendError, postgresRules, type PostgresOptions } from '@muster/backends';
import { ClusterError, shown } from '@muster/base';
import { QueueError } from '../errors.ts';
import { aName, checkWithin } from '../job-options.ts';
import type { InboxRows } from './rows.ts';

/** @throws ClusterError `bad_options` */
export function checkInbox(inbox: PostgresOptions | null | undefined, of: string): void {
  checkWithin(inbox, postgresRules, { of, within: 'inbox.', needed: ['url'] });
}

/** Only processes that use an inbox load its code. */
export async function openRows(queue: string, inbox: PostgresOptions): Promise<InboxRows> {
  return (await import('./rows.ts')).InboxRows.open(queue, inbox);
}

/**
 * Lets services add jobs to this queue in their transactions before any node has run it. It creates the tables, so it suits a migration. A
 * second call changes nothing.
 * @example
 * await prepareInbox('uploads', { url: process.env.DATABASE_URL });
 * @throws QueueError `storage`; ClusterError `bad_options`, also if `pg` is not installed
 */
export async function prepareInbox(queue: string, inbox: PostgresOptions): Promise<void> {
  if (!aName.holds(queue))
    throw new ClusterError('bad_options', `A queue has the name of its export, like 'uploads'; got ${shown(queue)}.`);
  checkInbox(inbox ?? null, 'prepareInbox');
  try {
    const rows = await openRows(queue, inbox);
    await rows.register().finally(() => rows.close());
  } catch (cause) {
    throw cause instanceof BackendError ? new QueueError('storage', cause.detail, { cause }) : cause;
  }
}
