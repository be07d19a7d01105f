// The public types of `ctx`, the context that every job receives as its second argument.

import type { Queued, Trace } from '@muster/rexi';
import type { KeyLike, ObjectRef } from '@muster/store';
import type { JobHandle } from './cluster.ts';

/** The store of the node on which a job runs. Calls fail once the job has ended. */
export interface JobStore {
  /**
   * Keeps a value at this node and returns a reference, which the job may return, yield or pass on. Otherwise the value goes with the job. If
   * the key leaves the job in another way, await `exists()` first: the object may still be on its way.
   * @example
   * const ref = await ctx.store.put(rows);
   * return ref; // the caller reads it with `await ref.get()`
   * @throws ClusterError `not_serializable` with the path; StoreError (`full`, …)
   */
  put<T>(value: T): Promise<ObjectRef<T>>;
  /** The reference for a key, or for what JSON or structured clone made of a reference. */
  ref<T = unknown>(from: KeyLike): ObjectRef<T>;
}

/** The shard that a job works on. */
export interface JobShard {
  readonly id: number | string;
  /** As in the shard map. A `ranged` job may get a part of it. */
  readonly range?: readonly [unknown, unknown];
}

/** The types that a job may declare for its context. Those that it leaves out are `unknown`. */
export interface ContextTypes {
  /** Of `ctx.part`, and of the caller's `parts`. */
  readonly part?: unknown;
  /** Of the row in `ctx.startAfter`. */
  readonly startAfter?: unknown;
  /** Of what `ctx.progress` takes, and the caller's `onProgress` gets. */
  readonly progress?: unknown;
}

/**
 * The context that a job gets beside its arguments. `JobContext<typeof jobs>` types `ctx.cluster`, and `JobContext<unknown, { part: string }>` types
 * `ctx.part`. Functions may be taken out, as in `const { log } = ctx`; after the job has ended they do nothing.
 * @example
 * export async function countFiles({ folder }: { folder: string }, ctx: JobContext) {
 *   const names = await readdir(folder);
 *   ctx.log('counted', { files: names.length });
 *   return names.length;
 * }
 */
// oxlint-disable-next-line typescript/no-explicit-any -- a job that does not say may ask for any job
export interface JobContext<Jobs = any, Types extends ContextTypes = ContextTypes> {
  /**
   * Aborted, with the reason, when the job is killed or cancelled. A job that does not end within 250 ms is killed with its process.
   * The handler of an actor whose caller has left has `finishMs`.
   * @example
   * const page = await fetch(url, { signal: ctx.signal });
   */
  readonly signal: AbortSignal;
  /** The job's reference in logs and errors. */
  readonly ref: string;
  /** The caller's `trace`, with a span for this job in `traceparent`. Undefined if the caller gave none. */
  readonly trace: Trace | undefined;
  /** The id of this node. */
  readonly node: string;
  /** The shard that the job works on, if the request has shards. */
  readonly shard: JobShard | undefined;
  /** The job's own value, if the caller gave a list of `parts`. */
  readonly part: Types['part'];
  /** Which job of which queue this is, and which attempt. Undefined: it was called. */
  readonly queued?: Queued | undefined;
  /** In a `resumable` job, the last row that the caller has: continue after it. Undefined: start at the beginning. */
  readonly startAfter: Types['startAfter'] | undefined;
  /** How many elements of the groups' keys the caller asks for; `partials` uses it. Undefined: all. */
  readonly groupLevel: number | undefined;
  /** When the job's time is up, on the clock of `performance.now()`. Undefined: never. */
  readonly deadline: number | undefined;
  /** A directory of the node, for files that must stay. With `NODE_ENV=production`, reading it throws unless the node has one that lasts. */
  readonly dataDir: string;
  /** The same path, but it is not created, and may be temporary. @internal */
  readonly nodeDir?: string;
  /** Whether the request has several shards. @internal */
  readonly overShards?: boolean;
  /** An empty directory for this job alone. It is created on first use, and removed with its files when the job and its late work have ended. */
  readonly tmpDir: string;
  readonly store: JobStore;
  /**
   * Runs other jobs of this cluster, with the options and errors that a service has. They end with this job, have at most the time that it has
   * left, and belong to its trace.
   * @example
   * const counts = await Promise.all(texts.map((text) => ctx.cluster.jobs.countWords({ text })));
   */
  readonly cluster: JobHandle<Jobs>;
  /**
   * Sends a line to the caller's `onLog` and the node's log. Lines of more than 64 KiB are cut, and say so in the field `clipped`. If they come
   * faster than the caller reads, 256 lines (256 KiB) wait, and one line says how many others were dropped.
   * @example
   * ctx.log('counted', { files: 12 });
   * @throws ClusterError `not_serializable`
   */
  log(message: string, fields?: Readonly<Record<string, unknown>>): void;
  /**
   * Sends any value of up to 2 MiB to the caller's `onProgress`. If it comes faster than the caller reads, the newest value wins.
   * @example
   * ctx.progress({ done: 3, total: 10 });
   * @throws ClusterError `not_serializable`; `limit` if it is too large.
   */
  progress(value: Types['progress']): void;
  /**
   * Lets work go on for up to 30 s after the job has succeeded, while the caller already has the result. The job keeps its slot and its limits.
   * The work can use `signal`, `log`, `local` and `tmpDir`, but not `cluster`. It is killed with its service, and never retried. If it fails or is
   * killed, the node logs a warning. A job that fails or is cancelled gets no such time.
   *
   * A queued job and its children report their results only after this work. In a message to an actor, the work lasts as long as the actor.
   * @example
   * ctx.waitUntil(fetch(webhook, { method: 'POST', body }));
   * @throws ClusterError `bad_options` for a function
   */
  waitUntil(promise: PromiseLike<unknown>): void;
  /** Says that the job is alive although it has nothing to send. Resets the caller's `messageTimeout`. */
  ping(): void;
  /**
   * Loads something once per process and keeps it for later jobs there. Simultaneous calls share one load; a failed one is not kept. All jobs
   * see the same object, so do not change it. What `load` opens, starts or sets may stay.
   * @example
   * const model = await ctx.local('model', () => readFile('model.bin'));
   */
  local<T>(key: string, load: () => T | Promise<T>, options?: LocalOptions<T>): Promise<T>;
  /**
   * Forgets a value of `local` in this process, so that the next call loads it again. Its `close` runs now, or when the other jobs that
   * have got the value have ended.
   * @example
   * await ctx.dropLocal('model');
   */
  dropLocal(key: string): Promise<void>;
}

/** How a value of `ctx.local` is replaced. */
export interface LocalOptions<T> {
  /** Asked before a value that was loaded earlier is returned. If it says no or throws, the value is dropped and loaded again. Default: yes. */
  readonly valid?: (value: T) => boolean | Promise<boolean>;
  /** Closes the value after it was dropped. Its errors are ignored. It does not run when the process ends. Default: nothing. */
  readonly close?: (value: T) => unknown;
  /** How long an idle process stays for this value, in ms. Default: 30,000. @internal */
  readonly warmMs?: number;
}
