import { isObject, type Rule } from '@muster/base';
import { QueueError } from '../errors.ts';
import type { NewJob } from '../protocol.ts';
import { packValue } from '../values.ts';

/** A connection to PostgreSQL on which a transaction has begun: a client of `pg`, or anything with its `query`. */
export interface Transaction {
  query(text: string, values: unknown[]): PromiseLike<unknown>;
}

/** A pool would commit the job at once, on whichever connection is free. TypeORM has two: its data source, and a manager outside of a transaction. */
function isPool(value: object): boolean {
  const isManager = Reflect.get(value, '@instanceof') === Symbol.for('EntityManager');
  return isManager
    ? Reflect.get(value, 'queryRunner') === undefined
    : 'idleCount' in value || 'createQueryRunner' in value;
}

export const aTransaction: Rule = {
  holds: (value) => isObject(value) && typeof (value as Transaction).query === 'function' && !isPool(value),
  is: 'the client of pg on which the transaction has begun, as from pool.connect(), and not the pool',
};

export const aSchema: Rule = {
  holds: (value) => typeof value === 'string' && /^[a-z0-9_]+$/.test(value),
  is: "the schema of the queue's option inbox",
};

/** The tables are missing, or the queue is not in them. */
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
): Promise<string> {
  const { id, job, args, ...options } = newJob;
  // No foreign key, since all transactions would lock the one row of their queue.
  const text = `insert into "${schema}".inbox (queue, id, job, options, args)
    values ((select name from "${schema}".queues where name = $1), $2, $3, $4, $5)`;
  try {
    await transaction.query(text, [queue, id, job, Buffer.from(packValue(options, 'options')), Buffer.from(args)]);
    return id;
  } catch (cause) {
    const { code = '', message } = cause as NodeJS.ErrnoException;
    if (!unknown.test(code)) throw new QueueError('storage', message, { cause });
    const detail = `"${queue}" has no inbox in the schema "${schema}" of this database. It gets one when a node starts it with the option inbox, or from prepareInbox`;
    throw new QueueError('unknown_queue', detail, { cause });
  }
}
