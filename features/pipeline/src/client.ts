// `BatchClient`, the API through which users produce and consume the rows of a pipeline. It checks arguments and
// delegates: `CatalogLink` talks to the catalog, `StorageManager` reads and writes cells, and `Claim`, `Stage` and
// `BatchStream` consume rows.
import { isInteger, isObject, shown, systemClock, warn } from '@muster/base';
import type { CatalogStatus, TaskStatus } from './catalog/ops.ts';
import { BatchStream, type Failures } from './batch-stream.ts';
import { Claim, holderOf, partitionOf } from './claim.ts';
import { formFor, type Column, type Columns } from './columns/column.ts';
import { KeyedRows } from './keyed-rows.ts';
import { BatchError, reasonOf } from './errors.ts';
import { CatalogLink, type CallBounds } from './link.ts';
import type { BatchMeta } from './meta.ts';
import {
  boundsIn,
  checkCall,
  claimRules,
  clientRules,
  listRules,
  maybeNames,
  namesFrom,
  partitionRules,
  putRules,
  reserveRules,
  stageRules,
  streamRules,
  type BatchClientOptions,
  type BatchListOptions,
  type BatchPutOptions,
  type BatchStreamOptions,
  type ClaimOptions,
  type OpenOptions,
  type ReserveOptions,
  type StageOptions,
} from './options.ts';
import type { BlockStore } from './storage/block-store.ts';
import { draw, inOrder } from './samplers/draw.ts';
import type { CheckpointFacts } from './storage/checkpoint.ts';
import { listCheckpoints, removeCheckpoint, type ListedCheckpoint } from './storage/checkpoint-list.ts';
import { Stage, type StageCounts, type StageWork } from './stage.ts';
import { readSetAside, readStatus, readWhole, retrySetAside } from './status.ts';
import { handedOut, mustNameRows, rowsIn, runsFrom, type SomeRows } from './some-rows.ts';
import { Room } from './room.ts';
import { rowMetrics } from './row-metrics.ts';
import { openStorage, type StorageConfig } from './storage/open-storage.ts';
import { StorageManager } from './storage/storage-manager.ts';

const sweepMs = 30_000;

/**
 * Puts, reads and consumes rows. Bytes go between this process and the storage; the catalog only knows where they are.
 * @example
 * const batches = await BatchClient.open({ catalog: cluster.actor('catalog', 'corpus'), storage: { kind: 'file', directory: 'cells' } });
 * await batches.put({ text: ['one', 'two'] });
 */
export class BatchClient {
  readonly #link: CatalogLink;
  readonly #storage: StorageManager;
  readonly #partition: string;
  /** The consecutive failures of unordered streams, by partition and task. */
  readonly #failures: Map<string, Failures> = new Map();
  readonly #closing: AbortController;

  private constructor(link: CatalogLink, storage: StorageManager, partition: string, closing: AbortController) {
    this.#closing = closing;
    this.#link = link;
    this.#storage = storage;
    this.#partition = partition;
    this.#planSweep();
  }

  /** @throws ClusterError `bad_options`; BatchError `bad_request` if the catalog's blocks are in another storage */
  static async open(options: BatchClientOptions): Promise<BatchClient> {
    checkCall('BatchClient.open', options, { rules: clientRules, needed: ['catalog', 'storage'] });
    const { catalog, storage, partition = 'main', clock = systemClock } = options;
    const { blockBytes = 2 ** 20, cacheBytes = 2 ** 26, replacesLostStorage: isReplacement = false } = options;
    const link = CatalogLink.of(catalog, clock);
    const isOwn = 'putMany' in storage;
    const { kind, name } = storage as StorageConfig;
    const blocks = isOwn ? (storage as BlockStore) : await openStorage(storage);
    try {
      const called = isOwn ? 'a storage of its own' : `${kind}${typeof name === 'string' ? ` "${name}"` : ''}`;
      const closing = new AbortController();
      const sizes = { blockBytes, cacheBytes };
      const manager = await StorageManager.open({
        link,
        blocks,
        called,
        ...sizes,
        isReplacement,
        closed: closing.signal,
      });
      return new BatchClient(link, manager, partition, closing);
    } catch (error) {
      await blocks.close();
      throw error;
    }
  }

  /**
   * Sets the limits of a partition, and the types of its columns. Partitions exist from their first use on.
   *
   * Each call replaces all limits of the one before. Leave capacity for `least`, for a sampler's whole claim and for incomplete groups,
   * or both sides wait. Set-aside rows count until you retry or clear them.
   */
  async open(given: OpenOptions, partition: string = this.#partition): Promise<void> {
    this.#check('open', given, { rules: partitionRules });
    const { schema = {}, removeAfter = [], ...limits } = given;
    // The catalog would read an empty list as "all tasks are done".
    const options = { ...limits, ...(removeAfter.length > 0 && { removeAfter: [...removeAfter] }) };
    const columns = Object.entries(schema).map(([name, type]) => formFor(name, type));
    if (columns.length > 0) await this.#link.ask({ op: 'declare', partition, columns });
    await this.#link.ask({ op: 'open', partition, options });
  }

  /**
   * Stores columns of one length: as new rows, or as further columns of rows. Waits while the partition is full.
   *
   * The columns are copied at once. Put numbers with nulls as a plain list. A number that its column's type would round is refused.
   * @throws BatchError `schema`, `storage`, `timeout`, … Then nothing is visible.
   */
  async put(columns: Columns, options: BatchPutOptions = {}): Promise<BatchMeta> {
    this.#check('put', options, { rules: putRules });
    const { rows, room, partition = partitionOf(rows) ?? room?.partition ?? this.#partition, ...rest } = options;
    const { task, claim: lentBy } = holderOf(rows) ?? {};
    const target = { partition, rows: rows && runsFrom(rows), room: room?.id, task, lentBy, ...rest };
    return await this.#storage.putData(columns, target);
  }

  /**
   * Reserves room for new rows, so that they are made only when there is some. Waits while the partition is full.
   * @example
   * await using room = await batches.reserve(100, { bytes: 1_000_000 });
   * await batches.put({ answer: await generate(100) }, { room });
   * @throws BatchError `timeout`
   */
  async reserve(rows: number, options: ReserveOptions = {}): Promise<Room> {
    this.#check('reserve', options, { rules: reserveRules });
    const { partition = this.#partition, bytes = 0, lease = 60_000, ...bounds } = options;
    const call = { op: 'reserve', partition, count: rows, bytes, lease } as const;
    const { room } = await this.#link
      .wait(call, { ...bounds, closed: this.#closing.signal })
      .catch(this.#storage.changed.ifGone(partition));
    return new Room(this.#link, partition, room);
  }

  /** Reads the cells of rows. @throws BatchError `gone`, `storage` */
  async get(meta: BatchMeta, bounds: CallBounds = {}): Promise<Record<string, Column>> {
    return await this.#storage.getCurrent(meta, boundsIn('get', bounds));
  }

  /** The rows that have these columns, without consuming them. Default: all rows that have all columns. */
  async list(columns?: readonly string[], options: BatchListOptions = {}): Promise<BatchMeta> {
    this.#check('list', options, { rules: listRules });
    const { partition = this.#partition, ...bounds } = options;
    const call = { op: 'locate', partition, columns: maybeNames(columns) } as const;
    const current = this.#storage.changed.asking();
    return current(handedOut({ partition, ...(await readWhole(this.#link, call, bounds)) }));
  }

  /** Removes rows, or only some columns of them. Default: all rows of the partition. Their tokens can be used again. */
  async clear(
    some?: Pick<BatchMeta, 'partition' | 'rows'> | Iterable<number>,
    columns?: readonly string[],
  ): Promise<void> {
    if (some === null && columns === undefined)
      throw new BatchError('bad_request', 'clear got null as its rows; to remove all rows, pass nothing');
    const meta = some ?? { partition: this.#partition, rows: undefined };
    const named = partitionOf(meta as SomeRows);
    const isAll = named !== undefined && !(Symbol.iterator in meta) && meta.rows === undefined;
    mustNameRows('clear', meta);
    const [partition, rows] = [named ?? this.#partition, isAll ? undefined : runsFrom(meta as SomeRows)];
    await this.#storage.clearData({
      partition,
      rows,
      columns: maybeNames(columns),
      freesTokens: true,
      forgetsSteps: true,
    });
  }

  /**
   * Removes a partition with its rows, tasks, tokens and options. Calls that wait for it fail with `gone`.
   *
   * Stop its producers and consumers first, since any call creates it again. This is the only way to undo `finish`, or a column's type.
   */
  async removePartition(partition: string): Promise<void> {
    await this.#storage.removePartition(partition);
  }

  /**
   * Gives the rows of a task to `work`, stores the columns that it returns, and acknowledges them, until the partition is finished.
   * A row on which it throws is tried again, and set aside after its attempts.
   * @example
   * await batches.stage('count', { reads: ['text'] }, ({ text }) => ({ length: text.map((line) => line.length) }));
   * @throws BatchError `cancelled`, `closed`, `storage`, `unavailable`; `bad_request` if `work` returns no columns for its rows
   */
  async stage(task: string, options: StageOptions, work: StageWork): Promise<StageCounts> {
    this.#check('stage', options, { rules: stageRules, needed: ['reads'] });
    if (typeof work !== 'function') throw new BatchError('bad_request', `a stage needs a function; got ${shown(work)}`);
    const { reads, size = 32, concurrency = 1, lease = 60_000, partition, signal, onError = warnOnce(task) } = options;
    const [columns, { ordered }] = [[...reads], options];
    const claim = (own: AbortSignal): Promise<Claim | undefined> =>
      this.#claim(columns, size, { task, partition, lease, signal: own }, concurrency > 1 || ordered === false);
    return await new Stage({
      clock: this.#link.clock,
      storage: this.#storage,
      lease,
      closed: this.#closing.signal,
      concurrency,
      backoff: options.backoff,
      isOrdered: ordered !== false,
      onWait: () => ordered ?? this.#warnOfWait(`stage "${task}"`),
      signal,
      work,
      onError,
      claim,
    }).run();
  }

  /**
   * Takes up to `count` rows that have these columns and that the task has not seen. Waits for them, without polling.
   * Returns undefined when the partition is finished and the task has seen everything.
   * @throws BatchError `timeout`
   */
  claim(columns: readonly string[], count: number, options: ClaimOptions): Promise<Claim | undefined> {
    return this.#claim(columns, count, options, false);
  }

  /** `hasOthers`: the caller holds several claims at a time. */
  async #claim(
    names: readonly string[],
    count: number,
    options: ClaimOptions,
    hasOthers: boolean,
  ): Promise<Claim | undefined> {
    this.#check('claim', options, { rules: claimRules, needed: ['task'] });
    const columns = namesFrom(names);
    // A sampler may choose without a limit.
    if (!isInteger(count, 1) && (count !== Infinity || options.sampler === undefined))
      throw new BatchError('bad_request', `count of claim cannot be ${shown(count)}; it is a whole number from 1 on`);
    const { task, partition = this.#partition, lease = 60_000, least, ...rest } = options;
    const { sampler, step, ranks = 1, rank = 0, ...limits } = rest;
    const bounds = { ...limits, closed: this.#closing.signal };
    const [link, storage] = [this.#link, this.#storage];
    const wanted = { partition, task, columns, count, lease, ...(hasOthers && { hasOthers }) } as const;
    const isDrawn = sampler !== undefined || step !== undefined;
    const drawn = { ...wanted, sampler: sampler ?? inOrder, step: step?.toString(), ranks, rank, ...bounds };
    const current = storage.changed.asking();
    const claiming = isDrawn
      ? draw(link, storage, drawn)
      : link.wait({ op: 'claim', ...wanted, least, key: link.newKey(), spares: true }, bounds);
    const claimed = await claiming.catch(storage.changed.ifGone(partition));
    if (claimed === 'over') return undefined;
    const claim = new Claim({ partition, task, claimed, rank, step: drawn.step, link, storage });
    current(claim.meta);
    rowMetrics.claimed(partition, task, claim.count);
    return claim;
  }

  /**
   * The rows of a task as an async iterable, `size` at a time, read ahead and acknowledged by itself. It ends when the
   * partition is finished.
   * @example
   * for await (const { columns } of batches.stream(['text'], { task: 'print' })) console.log(columns.text);
   */
  stream(columns: readonly string[], options: BatchStreamOptions): BatchStream {
    this.#check('stream', options, { rules: streamRules, needed: ['task'] });
    if (options.step !== undefined)
      throw new BatchError('bad_request', `a stream would get step ${options.step} for ever; use claim for each step`);
    const names = namesFrom(columns);
    const { size = 32, claimed = size, prefetch = 1, lease = 60_000, backoff, ordered, signal, ...rest } = options;
    const key = JSON.stringify([rest.partition ?? this.#partition, rest.task]);
    if (ordered === false && !this.#failures.has(key)) this.#failures.set(key, { inARow: 0 });
    return new BatchStream({
      clock: this.#link.clock,
      lease,
      closed: this.#closing.signal,
      size,
      prefetch,
      backoff,
      passing: ordered === false ? this.#failures.get(key) : undefined,
      onWait: () => ordered ?? this.#warnOfWait(`stream "${rest.task}"`),
      signal,
      claim: (own) => this.#claim(names, claimed, { ...rest, lease, signal: own }, prefetch > 0 || ordered === false),
      get: (meta, bounds) => this.#storage.getData(meta, bounds),
      watch: (meta) => this.#storage.changed.watch(meta),
      remaining: (meta) => this.#storage.remaining(meta),
    });
  }

  #warnOfWait(of: string): void {
    const todo = 'Let them pass with `ordered: false`, or confirm the wait with `ordered: true`.';
    this.#link.warn(`Later rows of the ${of} wait while a row is retried`, todo);
  }

  /** The next rows of a task, without taking them. */
  async peek(task: string, count: number, partition: string = this.#partition): Promise<BatchMeta> {
    const current = this.#storage.changed.asking();
    return current(handedOut({ partition, ...(await this.#link.ask({ op: 'peek', partition, task, count })) }));
  }

  /** Lets a task see rows again that it has done or set aside. Default: all. */
  async reset(task: string, some: { readonly partition?: string; readonly rows?: SomeRows } = {}): Promise<void> {
    mustNameRows('reset', some);
    const rows = rowsIn(some);
    const partition = partitionOf(some as SomeRows) ?? partitionOf(some.rows) ?? this.#partition;
    await this.#link.ask({ op: 'reset', partition, task, rows, forgetsSteps: true });
  }

  /** The rows that a task has set aside, each with its attempts and the last reason. */
  setAside(task: string, partition: string = this.#partition): Promise<TaskStatus['setAside']> {
    return readSetAside(this.#link, partition, task);
  }

  /** Gives a task the rows again that it has set aside. Returns their number. */
  retry(task: string, partition: string = this.#partition): Promise<number> {
    return retrySetAside(this.#link, partition, task);
  }

  /** Declares that no more rows will come. Consumers end when they have seen all rows. */
  async finish(partition: string = this.#partition): Promise<void> {
    const { beginning } = this.#storage;
    if (beginning.size > 0) await Promise.all(beginning);
    await this.#link.ask({ op: 'finish', partition });
  }

  /**
   * Rows by keys of your own, each with cells and tags.
   *
   * Setting a known key replaces its cells, and a task that has done the row does not get it again. For a new row, delete the key first.
   */
  keys(partition: string = this.#partition): KeyedRows {
    return new KeyedRows({ link: this.#link, storage: this.#storage, partition });
  }

  /** The rows of each partition, and the progress of each task. */
  status(): Promise<CatalogStatus> {
    return readStatus(this.#link);
  }

  /**
   * Deletes the objects that failed puts and dead clients have left, and returns their number. Every client also does
   * so every 30 s.
   */
  sweep(): Promise<number> {
    return this.#storage.sweep();
  }

  /**
   * Moves cells to where they belong, after units were added or lost. Clients find them all the while. With `nodeUnits`,
   * `units` names the nodes that all clients use from now on. Returns the number of objects that were moved.
   *
   * Name at least as many nodes as there are copies, and leave out one that is lost for good. Empty its units before you add it again.
   * Checkpoints are not moved, so keep them in another storage.
   * @throws BatchError `storage` if a unit did not answer. Call it again when the unit is back.
   */
  async settle(units?: readonly string[]): Promise<number> {
    return await this.#storage.settle(maybeNames(units, 'units'));
  }

  /**
   * Copies all rows, and how far each task is, to another storage, while everything goes on. The copy is complete when this
   * returns, or does not exist.
   *
   * After 5 minutes without progress it may fail. A `memory` storage keeps no checkpoint, and `server` only one. In a spread storage, a
   * new name needs all units.
   */
  async checkpoint(to: StorageConfig | BlockStore, name: string): Promise<CheckpointFacts> {
    return this.#withStorage(to, (storage) => this.#storage.checkpoint(storage, name));
  }

  /** Brings a checkpoint back, into a catalog that never had rows. Open other clients afterwards. @throws BatchError */
  async restore(from: StorageConfig | BlockStore, name: string): Promise<CheckpointFacts> {
    return this.#withStorage(from, (storage) => this.#storage.restore(storage, name));
  }

  /**
   * The checkpoints in a storage, the oldest first.
   *
   * It can miss those of earlier releases, and one of two that were added at the same moment. They still work by name.
   */
  checkpoints(from: StorageConfig | BlockStore): Promise<ListedCheckpoint[]> {
    return this.#withStorage(from, listCheckpoints);
  }

  /** Returns whether there was such a checkpoint. */
  removeCheckpoint(from: StorageConfig | BlockStore, name: string): Promise<boolean> {
    return this.#withStorage(from, (storage) => removeCheckpoint(storage, name, this.#link.clock));
  }

  async #withStorage<T>(place: StorageConfig | BlockStore, work: (storage: BlockStore) => Promise<T>): Promise<T> {
    if (isObject(place) && 'putMany' in place) return work(await this.#storage.viewOf(place as BlockStore));
    const opened = await openStorage(place);
    return work(opened).finally(() => opened.close());
  }

  /** Closes the storage, and ends the calls that wait. Rows stay. May be called twice. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#storage.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** @throws ClusterError `bad_options`; BatchError `closed` */
  #check(...call: Parameters<typeof checkCall>): void {
    if (this.#closing.signal.aborted) throw new BatchError('closed');
    checkCall(...call);
  }

  #planSweep(): void {
    this.#link.clock.after(sweepMs, () => {
      if (this.#closing.signal.aborted) return;
      // A sweep that fails is repeated next time.
      this.sweep()
        .catch(() => undefined)
        .finally(() => this.#planSweep())
        .catch(() => undefined);
    });
  }
}

function warnOnce(task: string): NonNullable<StageOptions['onError']> {
  let hasWarned = false;
  return (error, [row]) => {
    if (!hasWarned) warn(`The stage "${task}" has failed on row ${row}: ${reasonOf(error ?? 'no reason')}`);
    hasWarned = true;
  };
}
