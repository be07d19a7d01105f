/**
 * The connection pool for one PostgreSQL table, which it creates if it is missing.
 *
 * `query` takes a `PostgresSocket` from the shared pool, or waits in a queue. Urgent queries have a reserved socket and
 * a queue of their own. `listen` opens one more connection for notifications.
 */
import { aText, checkOptions, onAbort, systemClock, warn, type Clock } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import { Outage } from '../outage.ts';
import { timeoutOf } from '../timeout.ts';
import { loadClient, type Library } from './client.ts';
import { failureOf, isReadOnly, stateOf } from './errors.ts';
import { PostgresListener } from './listener.ts';
import type { PostgresOptions } from './options.ts';
import { PostgresSocket } from './socket.ts';
import { reading, writing, type Request, type Row, type Table } from './sql.ts';

/** The feature that uses a connection. */
interface PostgresUser {
  /** In messages: `postgres connector`. */
  readonly kind: string;
  readonly table: Table;
  readonly clock?: Clock | undefined;
  /** Gets warnings and outages. Default: a warning of the process. */
  readonly report?: ((text: string) => void) | undefined;
  /** The feature reports outages itself. */
  readonly reportsOutages?: boolean;
}

interface Query extends Request {
  /** Removes the query from the queue. */
  readonly signal?: AbortSignal | undefined;
  /** Called when it reaches the front of the queue. */
  readonly isGivenUp?: (() => boolean) | undefined;
  /** It takes the reserved connection, or else the next one that is free. */
  readonly isUrgent?: boolean;
  /** If the server answers with an error, the caller tries another way. So that is no outage. */
  readonly isTentative?: boolean;
}

interface Pool {
  /** How many more requests may begin. */
  free: number;
  readonly idle: PostgresSocket[];
}

interface Waiter {
  readonly query: Query;
  /** Called with a pool when it reaches the front of the queue. */
  readonly end: (outcome: Pool | BackendError) => void;
}

/** The SQLSTATEs for a missing table or schema, and for one that another process has just created. */
const [missing, taken] = [/^(42P01|3F000)/, /^(23505|42P06|42P07|42710)/];
/** The warnings about settings that this process has given, since it may open the same server again and again. */
const warned = new Set<string>();

/**
 * The connections to PostgreSQL for one table. Every request is one transaction, and ends with its answer or a `BackendError`. None is
 * repeated after it may have had its effect.
 *
 * It does not use the pool of `pg`, which cannot cancel a queued request, and keeps idle connections to a server that is silent
 * or no longer the primary.
 */
export class PostgresConnection {
  /** In quotes. */
  readonly schema: string;
  /** With its schema, for statements. */
  readonly table: string;
  /** Grows with each answer. */
  readonly answers: { count: number } = { count: 0 };
  readonly #channel: string;
  readonly #user: PostgresUser;
  readonly #outage: Outage | undefined;
  readonly #newSocket: () => PostgresSocket;
  readonly #shared: Pool;
  readonly #reserved: Pool = { free: 1, idle: [] };
  readonly #busy = new Set<PostgresSocket>();
  readonly #queue = new Set<Waiter>();
  readonly #urgentQueue = new Set<Waiter>();
  readonly #listeners: PostgresListener[] = [];
  /** Counts the answers to requests that are not urgent. */
  #ordinaryAnswers = 0;
  /** That count, when such a request has timed out and none was answered in all its time. */
  #stalledAt: number | undefined;
  #preparing: Promise<void> | undefined;
  #isClosed = false;

  private constructor(options: PostgresOptions, user: PostgresUser, library: Library) {
    const { url, tls, schema = 'muster', connections = 4 } = options;
    const { kind, table, clock = systemClock, report = warn } = user;
    this.schema = `"${schema}"`;
    this.table = `${this.schema}.${table.name}`;
    this.#channel = `${table.name}.${schema}`.slice(0, 63);
    this.#user = user;
    this.#shared = { free: connections, idle: [] };
    this.#outage = user.reportsOutages ? undefined : new Outage({ subject: `The ${kind}`, clock, report });
    const silent = (error: BackendError): void => this.#silent(error);
    this.#newSocket = () => new PostgresSocket({ library, url, tls, timeout: timeoutOf(options), silent });
  }

  /**
   * Takes options that `postgresRules` has checked, and creates the table if it is missing.
   * @throws ClusterError `bad_options`, also if `pg` is not installed; BackendError
   */
  static async open(options: PostgresOptions, user: PostgresUser): Promise<PostgresConnection> {
    const texts = { ca: aText, cert: aText, key: aText, servername: aText };
    checkOptions(options.tls ?? {}, texts, { of: 'tls', within: 'tls.' });
    const connection = new PostgresConnection(options, user, await loadClient(user.kind));
    try {
      await connection.#prepare();
      await connection.#warnIfUnsafe();
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  /** The rows of the last statement. @throws BackendError */
  async query(query: Query): Promise<Row[]> {
    try {
      const rows = await this.#run(query).catch(async (error: unknown) => {
        if (!missing.test(stateOf(error))) throw error;
        // The server is back without its data.
        await (this.#preparing ??= this.#prepare().finally(() => (this.#preparing = undefined)));
        return this.#run(query);
      });
      this.#outage?.worked();
      return rows;
    } catch (error) {
      const isExpected = query.isTentative === true && stateOf(error) !== '';
      if (!this.#isClosed && !isLeft(query) && !isExpected) this.#outage?.failed(error as BackendError);
      throw error;
    }
  }

  /** Whether requests that are not urgent have had no answer at all for the timeout, and none since. */
  get isStalled(): boolean {
    return this.#stalledAt === this.#ordinaryAnswers;
  }

  /**
   * An expression that tells the listeners of this table when its transaction commits. All such commits of a server are
   * serialised, so keep it out of transactions that wait for a flush. A topic is a word.
   */
  notifying(topic: string): string {
    return `pg_notify('${this.#channel}', '${topic.replaceAll(/\W/g, '')}')`;
  }

  /** Takes one more connection, until `close`. */
  listen(heard: (topic?: string) => void): { readonly isHeard: boolean } {
    const listener = new PostgresListener({
      channel: this.#channel,
      clock: this.#user.clock ?? systemClock,
      newSocket: this.#newSocket,
      notify: (topic) => this.#run({ text: `select ${this.notifying(topic)}` }),
      heard,
    });
    this.#listeners.push(listener);
    return listener;
  }

  close(): void {
    this.#isClosed = true;
    for (const listener of this.#listeners) listener.close();
    for (const { end } of [...this.#urgentQueue, ...this.#queue]) end(closed());
    for (const socket of [...this.#reserved.idle, ...this.#shared.idle, ...this.#busy]) socket.close();
  }

  async #warnIfUnsafe(): Promise<void> {
    const { kind, report } = this.#user;
    if ((await this.#run({ text: 'show fsync' }))[0]?.[0] !== 'off') return;
    const text = `The ${kind} can lose acknowledged data: its PostgreSQL flushes no write (set fsync = on).`;
    if (report) report(text);
    else if (!warned.has(text)) warn(text);
    warned.add(text);
  }

  /**
   * Creates the table if it is missing. It checks first, since `if not exists` needs the right to create even if there
   * is nothing to do.
   */
  async #prepare(): Promise<void> {
    const { table } = this.#user;
    const look = `select to_regnamespace('${this.schema}'), to_regclass('${this.table}')`;
    for (let attempt = 0; ; attempt += 1) {
      const [[hasSchema, hasTable] = []] = await this.#run({ text: reading + look });
      if (hasTable) return;
      const statements = [
        ...(hasSchema ? [] : [`create schema ${this.schema}`]),
        `create table ${this.table} (${table.columns})`,
        ...(table.bulky ? [`alter table ${this.table} alter ${table.bulky} set storage external`] : []),
        ...(table.beside?.(this.schema) ?? []),
      ].join('; ');
      try {
        return void (await this.#run({ text: writing + statements }));
      } catch (cause) {
        if (taken.test(stateOf(cause)) && attempt < 5) continue;
        if (stateOf(cause) !== '42501') throw cause;
        const todo = `Let a user who may do so run this, and grant the use of the table: ${statements}`;
        throw new BackendError('denied', `${this.table} is missing, and ${(cause as Error).message}. ${todo}`, {
          cause,
        });
      }
    }
  }

  async #run(query: Query): Promise<Row[]> {
    let pool = query.isUrgent && this.#reserved.free > 0 ? this.#reserved : this.#shared;
    if (pool.free > 0) pool.free -= 1;
    else pool = await this.#waitForPool(query);
    const answered = this.#ordinaryAnswers;
    let socket: PostgresSocket | undefined;
    try {
      if (this.#isClosed) throw closed();
      if (isLeft(query)) throw left();
      // The one that was used last, so that those of a busy moment can expire.
      do socket = pool.idle.pop();
      while (socket?.isOver);
      this.#busy.add((socket ??= this.#newSocket()));
      const rows = await socket.run(query);
      this.answers.count += 1;
      if (!query.isUrgent) this.#ordinaryAnswers += 1;
      pool.idle.push(socket);
      return rows;
    } catch (error) {
      // The address may lead to another server by now.
      if (isReadOnly(error)) this.#closeIdle();
      const isSilent = socket !== undefined && error instanceof BackendError && error.code === 'timeout';
      if (isSilent && !query.isUrgent && answered === this.#ordinaryAnswers) this.#stalledAt = answered;
      // `pg` reads the files that an address names.
      throw failureOf(error, 'its address');
    } finally {
      if (socket) this.#busy.delete(socket);
      const [next] = pool === this.#reserved || this.#urgentQueue.size > 0 ? this.#urgentQueue : this.#queue;
      if (next) next.end(pool);
      else pool.free += 1;
    }
  }

  #waitForPool(query: Query): Promise<Pool> {
    const line = query.isUrgent ? this.#urgentQueue : this.#queue;
    return new Promise((resolve, reject) => {
      if (isLeft(query)) return reject(left());
      const end = (outcome: Pool | BackendError): void => {
        line.delete(waiter);
        forget?.();
        if (outcome instanceof BackendError) reject(outcome);
        else resolve(outcome);
      };
      const waiter = { query, end };
      line.add(waiter);
      const forget = query.signal && onAbort(query.signal, () => end(left()));
    });
  }

  /**
   * After a timeout, closes the idle connections, which are probably silent too. It also fails the queued queries
   * without `patience`, or the queue would grow with each retry.
   */
  #silent(error: BackendError): void {
    this.#closeIdle();
    for (const { query, end } of [...this.#urgentQueue, ...this.#queue]) if (!query.patience) end(error);
  }

  #closeIdle(): void {
    for (const socket of [...this.#reserved.idle.splice(0), ...this.#shared.idle.splice(0)]) socket.close();
  }
}

function isLeft({ signal, isGivenUp }: Query): boolean {
  return signal?.aborted === true || isGivenUp?.() === true;
}

function left(): BackendError {
  return new BackendError('timeout', 'nobody waits for the answer any more');
}

function closed(): BackendError {
  return new BackendError('refused', 'the connection to PostgreSQL was closed');
}
