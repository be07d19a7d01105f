// The connection pool of `muster/sql`: gives each job a transaction on its shard's database.
import { AsyncResource } from 'node:async_hooks';
import { badOptions, ClusterError, messageOf, retry, systemClock, whenAborted } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Access, Connection, Driver, Replica } from './driver.ts';

/** How long a job waits for a lock or a free connection, in ms. */
export const busyTimeout = 30_000;

/** So many jobs of a process open a connection to one database without waiting for each other. */
const opensAtOnce = 4;

/** Disposing of it rolls back what was not committed, and keeps the connection for the next job. */
export interface Transaction extends AsyncDisposable {
  readonly driver: Driver;
  readonly connection: Connection;
  commit(): Promise<void>;
}

/** Describes the replica on which a job runs. `dataDir` is lazy, since reading it creates the directory. */
export function replicaOf(ctx: JobContext): Replica {
  if (ctx.shard !== undefined)
    return {
      shard: ctx.shard.id,
      node: ctx.node,
      get dataDir() {
        return ctx.dataDir;
      },
    };
  throw badOptions('A job of muster/sql needs a shard; give the cluster a shard map, and call with shard or key.');
}

/**
 * Pools the database connections of one process, and begins transactions on them. Jobs wait only briefly for each other here: two
 * merges could each hold what the other needs.
 */
export class Connections {
  readonly driver: Driver;
  readonly #idle = new Map<Connection, { readonly key: string; readonly timer: NodeJS.Timeout }>();
  /** How many jobs have or want a connection, by key. */
  readonly #users = new Map<string, number>();
  /** Wakes each job that waits for a kept connection, in the order of arrival. The values are keys. */
  readonly #waiting = new Map<() => void, string>();

  constructor(driver: Driver) {
    this.driver = driver;
  }

  /** `isRestartable`: the job may run again, so it gives up soon. Its merge then frees the connections of its other parts, and retries. */
  async begin(ctx: JobContext, access: Access, { isRestartable = false } = {}): Promise<Transaction> {
    const [driver, replica, { signal }] = [this.driver, replicaOf(ctx), ctx];
    const key = JSON.stringify([replica.shard, replica.node, ctx.nodeDir ?? ctx.dataDir, access]);
    // Work that starts in this scope belongs to the process, and is no leftover of the job.
    const scope = await ctx.local('muster/sql', () => new AsyncResource('muster/sql'));
    await this.#awaitKept(key, this.#count(key, 1) - 1, signal);
    const connection = await retry(() => this.#take(key) ?? scope.runInAsyncScope(() => driver.open(replica, access)), {
      clock: systemClock,
      signal,
      backoff: { first: 10, max: 250 },
      deadline: systemClock.now() + (isRestartable ? 1_000 : busyTimeout),
      isTemporary: (error) => driver.isBusy(error) && (this.#closeUnwanted(), true),
    }).catch((error: unknown) => {
      this.#count(key, -1);
      if (!isRestartable || !driver.isBusy(error)) throw error;
      throw new ClusterError(
        'overloaded',
        `The database has no connection to spare (${messageOf(error)}); allow it more, or read fewer streams at once.`,
        { cause: error, detail: 'database-full' },
      );
    });
    // Each full page cancels its jobs. They keep their connections if they end before the first interrupt.
    // It is repeated, since one that comes between two statements may be forgotten.
    let interrupts: NodeJS.Timeout | undefined;
    const forget = whenAborted(signal, () => (interrupts = setInterval(() => connection.interrupt?.(), 50)));
    let isCommitted = false;
    const release = async (): Promise<void> => {
      forget();
      this.#count(key, -1);
      clearInterval(interrupts);
      try {
        // The answer may come when the job has ended.
        if (!isCommitted && connection.isUsable()) await scope.runInAsyncScope(() => connection.end('ROLLBACK'));
        if (connection.isUsable()) return scope.runInAsyncScope(() => this.#keep(key, connection));
      } catch {
        // Closing rolls back too, and the job's own error says more.
      }
      connection.close();
    };
    const commit = async (): Promise<void> => {
      signal.throwIfAborted();
      await connection.end('COMMIT');
      isCommitted = true;
    };
    try {
      signal.throwIfAborted();
      await connection.begin();
    } catch (error) {
      await release();
      throw error;
    }
    return { driver, connection, commit, [Symbol.asyncDispose]: release };
  }

  #count(key: string, by: 1 | -1): number {
    const users = (this.#users.get(key) ?? 0) + by;
    this.#users.set(key, users);
    return users;
  }

  /** A burst would fill the server if each job opened a connection. So beyond a few, each waits 100 ms for every job ahead of it, and at most 2 s. */
  async #awaitKept(key: string, ahead: number, signal: AbortSignal): Promise<void> {
    if (ahead < opensAtOnce || this.#hasIdle(key)) return;
    let wake!: () => void;
    const woken = new Promise<void>((resolve) => (wake = resolve));
    this.#waiting.set(wake, key);
    const timer = setTimeout(wake, Math.min(100 * ahead, 2_000));
    const forget = whenAborted(signal, wake);
    await woken;
    this.#waiting.delete(wake);
    clearTimeout(timer);
    forget();
  }

  #wakeNext(key: string): void {
    for (const [wake, wanted] of this.#waiting) {
      if (wanted !== key) continue;
      this.#waiting.delete(wake);
      wake();
      return;
    }
  }

  #hasIdle(key: string): boolean {
    return [...this.#idle.values()].some((idle) => idle.key === key);
  }

  /** Takes the one that was used last, so that the others expire after a burst. */
  #take(key: string): Connection | undefined {
    for (const [connection, idle] of [...this.#idle].toReversed()) {
      if (idle.key !== key) continue;
      if (this.#remove(connection).isUsable()) return connection;
      connection.close();
    }
    return undefined;
  }

  #keep(key: string, connection: Connection): void {
    // Another process may be waiting for the server's slot that a spare connection takes.
    const idleTime = this.#hasIdle(key) ? 1_000 : this.driver.idleTime;
    const timer = setTimeout(() => this.#remove(connection).close(), idleTime).unref();
    this.#idle.set(connection, { key, timer });
    this.#wakeNext(key);
  }

  #closeUnwanted(): void {
    for (const [connection, { key }] of this.#idle) if (this.#users.get(key) === 0) this.#remove(connection).close();
  }

  #remove(connection: Connection): Connection {
    clearTimeout(this.#idle.get(connection)?.timer);
    this.#idle.delete(connection);
    return connection;
  }
}
