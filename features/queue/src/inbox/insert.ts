// Implements the option `transaction` of `add`: inserts a job into the queue's inbox, a PostgreSQL table, within the
// user's transaction.
import { serviceEnvironment, type Rule } from '@muster/base';
import { QueueError } from '../errors.ts';
import { optionAfter06 } from '../job-options.ts';
import type { NewJob } from '../protocol.ts';
import { packValue } from '../values.ts';
import { refusalIn, runIn, type Transaction } from './transaction.ts';

export const aSchema: Rule = {
  holds: (value) => typeof value === 'string' && /^[a-z0-9_]+$/.test(value),
  is: "the schema of the queue's option inbox",
};

/**
 * The name of a queue in the inbox tables. Each sweep of `muster chaos` uses another name, so that it takes no real job and none of
 * another sweep.
 */
export function nameInInbox(queue: string): string {
  const scratch = serviceEnvironment()['MUSTER_CHAOS_DATA'];
  return scratch ? `chaos:${scratch}:${queue}` : queue;
}

/** Rows with options that a queue of 0.6 would ignore have this name of their queue, which that does not read. */
export const nameAfter06 = (name: string): string => `0.7/${name}`;

/** A job with an own id may be in several rows and queues, so its rows have that id and a random part. */
export const rowOf = (id: string, random: string): string => `id:${Buffer.from(id).toString('hex')}:${random}`;

export function jobIdOf(row: string): string {
  const hex = /^id:((?:[0-9a-f]{2})+):/.exec(row)?.[1];
  return hex === undefined ? row : Buffer.from(hex, 'hex').toString();
}

/** The SQLSTATE codes which mean that the tables are missing, or that the queue is not registered in them. */
const unknown = /^(42P01|3F000|23502)$/;

/**
 * Inserts a job into the inbox. If no node would ever read it there, the statement fails, and the transaction with it.
 * @throws QueueError `unknown_queue`, `storage`
 */
export async function insertJob(
  transaction: Transaction,
  queue: string,
  newJob: NewJob,
  schema = 'muster',
  row: string = newJob.id,
): Promise<string> {
  const { id, job, args, ...options } = newJob;
  const option = optionAfter06(newJob);
  const name = option === undefined ? nameInInbox(queue) : nameAfter06(nameInInbox(queue));
  // No foreign key, since all transactions would lock the one row of their queue.
  const text = `insert into "${schema}".inbox (queue, id, job, options, args)
    values ((select name from "${schema}".queues where name = $1), $2, $3, $4, $5)`;
  try {
    const packed = Buffer.from(packValue(options, 'options'));
    await runIn(transaction, text, [name, row, job, packed, Buffer.from(args)]);
    return id;
  } catch (cause) {
    const { state, message } = refusalIn(cause);
    if (!unknown.test(state)) throw new QueueError('storage', message, { cause });
    const detail = `"${queue}" has no inbox in the schema "${schema}" of this database. It gets one when a node starts it with the option inbox, or from prepareInbox`;
    const since = option === undefined ? '' : `. For ${option}, that must be Muster 0.7 or later`;
    throw new QueueError('unknown_queue', detail + since, { cause });
  }
}
