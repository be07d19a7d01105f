// The schema of a queue's inbox in PostgreSQL, and the SQL with which the queue reads it.
import { BackendError } from '@muster/backends';
import { bytesOf, PostgresConnection, reading, sqlOf, writing } from '@muster/backends/postgres';
import type { PostgresOptions, Row, Table } from '@muster/backends/postgres';
import { checkOptions, serviceEnvironment, systemEntropy, wallClock } from '@muster/base';
import { isCarrier, ValueCodec } from '@muster/rexi';
import { aName, fieldsOf, jobRules, milliseconds } from '../job-options.ts';
import { maxValueBytes, messageBytes, type NewJob } from '../protocol.ts';
import type { InboxJob } from '../state/queue-owner.ts';
import { isStored, kept } from '../state/job.ts';
import { packValue } from '../values.ts';
import { jobIdOf, nameAfter06, nameInInbox, rowOf } from './insert.ts';

/** The schema version of both tables. It is in a comment, which needs no permission to read. Tables without one have version 1. */
const version = 1;

const table: Table = {
  name: 'inbox',
  columns: `id text collate "C" primary key, queue text not null, serial bigint generated always as identity,
    inserted timestamptz not null default clock_timestamp(), job text not null, options bytea not null, args bytea not null`.replace(
    /\s+/g,
    ' ',
  ),
  bulky: 'args',
  beside: (schema) => [
    `create index on ${schema}.inbox (queue, serial)`,
    `create table ${schema}.queues (name text primary key)`,
    `comment on table ${schema}.inbox is 'Muster inbox, version ${version}'`,
  ],
};

const now = 'floor(1000 * extract(epoch from clock_timestamp()))::bigint';

/** Reads, leases and deletes the rows of one queue in PostgreSQL's inbox table. All calls throw `BackendError`. */
export class InboxRows {
  readonly #connection: PostgresConnection;
  readonly #name: string;
  /** Differs from `name` during a sweep of `muster chaos`. */
  readonly #realName: string;
  readonly #namesAfter06: readonly [name: string, realName: string];
  readonly #reader: string = Buffer.from(systemEntropy.bytes(8)).toString('hex');

  private constructor(connection: PostgresConnection, queue: string) {
    this.#connection = connection;
    this.#name = textOf(nameInInbox(queue));
    this.#realName = textOf(queue);
    this.#namesAfter06 = [textOf(nameAfter06(nameInInbox(queue))), textOf(nameAfter06(queue))];
  }

  /** Creates the tables if they are missing. @throws also ClusterError `bad_options` if `pg` is not installed */
  static async open(queue: string, options: PostgresOptions): Promise<InboxRows> {
    const user = { kind: `inbox of the queue "${queue}"`, table, reportsOutages: true };
    const connection = await PostgresConnection.open(options, user);
    try {
      const text = `${reading} select obj_description('${connection.table}'::regclass, 'pg_class')`;
      const found = /^Muster inbox, version (\d+)/.exec((await connection.query({ text }))[0]?.[0] ?? '')?.[1];
      if (Number(found ?? 1) <= version) return new InboxRows(connection, queue);
      throw new BackendError('refused', `${connection.table} has version ${found}, which needs a later Muster`);
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  /** From now on, services can insert jobs. */
  async register(): Promise<void> {
    const names = [this.#name, this.#realName, ...this.#namesAfter06].map((name) => `(${name})`).join(', ');
    const text = `${writing} insert into ${this.#connection.schema}.queues values ${names} on conflict do nothing`;
    await this.#connection.query({ text });
  }

  /**
   * Keeps other readers from the rows for `ms`, unless one of them has done so. The lease is a row of `queues` named
   * `reader QUEUE READER UNTIL`, so existing tables need no migration.
   */
  async lease(ms: number): Promise<boolean> {
    const [queues, prefix] = [`${this.#connection.schema}.queues`, `'reader ' || md5(${this.#name})`];
    const leases = `from ${queues} where starts_with(name, ${prefix})`;
    const text = `${reading} set local synchronous_commit = off; select pg_advisory_xact_lock(hashtext(${prefix}));
      delete ${leases} and (split_part(name, ' ', 3) = '${this.#reader}' or split_part(name, ' ', 4) <= ${now}::text);
      insert into ${queues} select ${prefix} || ' ${this.#reader} ' || (${now} + ${ms}) where not exists (select ${leases}) returning 1`;
    return (await this.#connection.query({ text })).length > 0;
  }

  /** The oldest rows that are there now. It keeps no position, because transactions commit in another order than they insert. */
  async oldest(limit: number, except: readonly string[]): Promise<InboxJob[]> {
    const others =
      except.length === 0
        ? ''
        : `and id not in (select json_array_elements_text(${textOf(JSON.stringify(except))}::json))`;
    const { schema } = this.#connection;
    // One query for both names could not use the order of the index.
    const parts = this.#ownRows(1_000).map(
      (own) => `(select * from ${schema}.inbox where ${own} ${others} order by serial limit ${limit})`,
    );
    const text = `${reading}
      select id, job, encode(options, 'base64'), encode(args, 'base64'), 1000 * extract(epoch from clock_timestamp() - inserted)
      from ${schema}.queues left join (
        select *, sum(length(args)) over (order by serial) - length(args) as bytes
        from (${parts.join(' union all ')} order by serial limit ${limit}) as near
      ) as counted on bytes < ${messageBytes} where name = ${this.#namesAfter06[0]} order by serial`;
    const rows = await this.#connection.query({ text });
    // Without jobs, a queue that is registered has one empty row.
    if (rows.length === 0) await this.register();
    return rows.filter(([id]) => id !== null).map(jobOf);
  }

  async has(id: string): Promise<boolean> {
    if (!aName.holds(id)) return false;
    // Rows have ids in ASCII. Other characters may not exist in the encoding of the database.
    const plain = /[^ -~]/.test(id) ? 'false' : `id = ${textOf(id)}`;
    const isOfJob = `(${plain} or id between '${rowOf(id, '')}' and '${rowOf(id, '~')}')`;
    const text = `${reading} select from ${this.#connection.table} where ${isOfJob} and (${this.#ownRows(0).join(' or ')})`;
    return (await this.#connection.query({ text })).length > 0;
  }

  /** Flushed, since the queue forgets these ids afterwards. */
  async remove(ids: readonly string[]): Promise<void> {
    const text = `delete from ${this.#connection.table} where id = any($1) and set_config('synchronous_commit', 'on', true) is not null`;
    await this.#connection.query({ text, values: [ids] });
  }

  close(): void {
    this.#connection.close();
  }

  /**
   * The SQL conditions for the rows of this queue, one for each of its names. During `muster chaos`, a load generator outside the sweep may add
   * jobs under the real name. So it also matches new rows with that name, if no real reader has taken or leased them
   * for `waitMs`.
   */
  #ownRows(waitMs: number): string[] {
    return [this.#isOwn(waitMs, this.#name, this.#realName), this.#isOwn(waitMs, ...this.#namesAfter06)];
  }

  #isOwn(waitMs: number, name: string, realName: string): string {
    const began = Number(serviceEnvironment()['MUSTER_CHAOS_BEGAN']);
    if (!began) return `queue = ${name}`;
    return `(queue = ${name} or queue = ${realName}
      and 1000 * extract(epoch from clock_timestamp() - inserted) between ${waitMs} and ${wallClock() - began}
      and not exists (select from ${this.#connection.schema}.queues
        where starts_with(name, 'reader ' || md5(${this.#realName})) and split_part(name, ' ', 4) > ${now}::text))`;
  }
}

function textOf(text: string): string {
  return `convert_from(${sqlOf(Buffer.from(text))}, 'UTF8')`;
}

const codec = new ValueCodec();
const rules = { ...jobRules, delay: milliseconds(0), at: milliseconds(-Number.MAX_SAFE_INTEGER) };

/** Validates a row: a client that may insert can write anything, and the log keeps it for good. */
function jobOf([given, name, options, packed, age]: Row): InboxJob {
  const id = jobIdOf(given ?? '');
  const names = { id, job: name ?? '', ...(id !== given && { row: given ?? '' }) };
  const args = bytesOf(packed);
  const isPacked = args.length > 0 && args.length <= maxValueBytes && !isStored(kept(args.subarray(0, 1)));
  try {
    if (!isPacked) throw new Error('its arguments are no packed value');
    const { key, priority, unique, retrying, delay, at, carrier } = codec.unpack(bytesOf(options)) as NewJob;
    const { attempts, crashes, backoff, timeout, onFailed } = retrying ?? {};
    const known = { key, priority, unique, delay, at, attempts, crashes, backoff, timeout, onFailed };
    checkOptions(known, rules, { of: 'add' });
    // The delay has begun with the insert.
    const left = delay && Math.max(0, Math.ceil(delay - Math.max(0, Number(age))));
    return { ...names, args, delay: left, at, ...fieldsOf(known, 'add'), ...(isCarrier(carrier) && { carrier }) };
  } catch (error) {
    const problem = `Its row in the inbox cannot be read: ${(error as Error).message}`;
    return { ...names, args: isPacked ? args : packValue(undefined, 'args'), problem };
  }
}
