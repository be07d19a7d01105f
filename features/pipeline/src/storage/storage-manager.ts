// Reads and writes the cells of a pipeline for one client, and keeps the storage and the catalog in step.
//
// A put packs columns into blocks, reserves their numbers in the catalog (`begin`), writes them, and makes them visible
// (`publish`). A read fetches blocks through a cache, and asks the catalog again if some have moved. Blocks that no row
// needs are deleted by `remove` and `sweep`. Checkpoints and changes of units are delegated to other files.
import { LruCache, pause } from '@muster/base';
import type { Begun, BlockList, Change, ColumnForm, Joined, Mark, UnitList } from '../catalog/ops.ts';
import { countOf, eachOf, runsOf, sliceRuns, type Runs } from '../catalog/runs.ts';
import { blocksOf, giveRows, readBlock, type Block, type ReadBlock } from '../columns/block.ts';
import { lengthOf, pick, type Column, type Columns } from '../columns/column.ts';
import { gathered } from '../columns/gather.ts';
import { typeOf } from '../columns/source-type.ts';
import { defaultKept } from '../catalog/tokens.ts';
import { BatchError, reasonOf, wasRestored } from '../errors.ts';
import type { CallBounds, CatalogLink } from '../link.ts';
import { ownMeta, type BatchMeta } from '../meta.ts';
import { newPrefix, type BlockName, type BlockStore } from './block-store.ts';
import { readCheckpoint, writeCheckpoint, type CheckpointFacts } from './checkpoint.ts';
import { shakeHands } from './handshake.ts';
import { proveUnits, whileUnitsStay, withOwnUnits } from './own-units.ts';
import { layoutOf, mustBeSame, placesOf, placesWithout, unpacked, type Packed } from './packed.ts';
import { moveAll, settle, type Mover } from './settle.ts';
import { absenceBehind, SpreadBlocks } from './spread-blocks.ts';
import { ChangedRows } from './changed-rows.ts';
import { rowMetrics } from '../row-metrics.ts';
import { handedOut } from '../some-rows.ts';
import { readWhole } from '../status.ts';

export interface PutTarget extends CallBounds {
  readonly partition: string;
  /** Rows that exist and get these columns. Default: new rows. */
  readonly rows?: Runs | undefined;
  /** Makes the put happen once, however often and by whom it is repeated. */
  readonly token?: string | undefined;
  /** The token stands for a key. */
  readonly isKey?: boolean | undefined;
  /** The result of `holdFinish`, for a caller that had to ask something first. */
  readonly onBegun?: (() => void) | undefined;
  /** The number of the room that is reserved for it. */
  readonly room?: number | undefined;
  /** The number of the claim that has the rows. After its lease, the put is refused. */
  readonly claim?: number | undefined;
  /** An alternative to `claim`: the put checks only the lease of this claim. */
  readonly lentBy?: number | undefined;
  /** The task and the step of that claim. A task without a claim only says who writes these columns. */
  readonly task?: string | undefined;
  readonly step?: string | undefined;
  /** The rows of the claim are acknowledged in the same step. */
  readonly acks?: boolean | undefined;
  /** Is called just before the cells become visible. If it throws, they do not. */
  readonly check?: (() => void) | undefined;
}

interface PutResult {
  readonly meta: BatchMeta;
  readonly isRepeated: boolean;
}

export interface StorageManagerOptions {
  readonly link: CatalogLink;
  readonly blocks: BlockStore;
  /** The name of the storage, so that no client uses another one. */
  readonly called: string;
  readonly blockBytes: number;
  readonly cacheBytes: number;
  /** The catalog's storage is lost, and this one takes its place. */
  readonly isReplacement: boolean;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
}

/** Milliseconds for writing the blocks of a put. After it, what was written is removed. */
const putLease = 60_000;
/** Milliseconds for which a call waits for a node that restarts, at most: as long as for the catalog. */
const restartMs = 30_000;
/** Blocks that `sweep` deletes at a time. */
const maxSwept = 1_000;
/** Milliseconds for which a cancelled put deletes what it has written. */
const undoMs = 1_000;
const atOnce = AbortSignal.abort();

/**
 * Moves cells between callers and a storage. The catalog knows the names of all blocks before they are written, and
 * makes them visible together when all are stored.
 */
export class StorageManager {
  readonly #options: StorageManagerOptions;
  /** The storage as the caller gave it. */
  readonly #given: BlockStore;
  /** Puts whose rows the catalog does not expect yet, and that do not wait for room. */
  readonly beginning: Set<Promise<void>> = new Set();
  /** Consumers often take a few rows of a block at a time. */
  readonly #cache: LruCache<number, ReadBlock>;
  readonly changed: ChangedRows = new ChangedRows();
  /** The prefix of the names of blocks. */
  #born: string;
  /** The units that it uses. Undefined: they cannot change. */
  #units: UnitList | undefined;
  /** The storage has not answered in the handshake, and no put has reached it since. */
  #isUnproven = false;

  private constructor(options: StorageManagerOptions, { born, units }: Joined) {
    this.#given = options.blocks;
    this.#options = { ...options, blocks: withOwnUnits(options.blocks) };
    this.#cache = new LruCache(options.cacheBytes);
    this.#born = born;
    if (units !== undefined) this.#adoptUnits(units);
  }

  /** Agrees with the catalog on where blocks are. @throws BatchError `bad_request` if they are in another storage */
  static async open(options: StorageManagerOptions): Promise<StorageManager> {
    const { link, blocks, called: storage } = options;
    const copies = blocks instanceof SpreadBlocks ? blocks.copies : undefined;
    const joined = await link.ask({
      op: 'join',
      born: newPrefix(),
      storage,
      units: blocks.units,
      copies,
      counts: true,
    });
    const manager = new StorageManager(options, joined);
    if (joined.mark !== undefined) await manager.#verifyStorage(joined.mark);
    return manager;
  }

  async #verifyStorage(mark: Mark | null, isReplacement: boolean = this.#options.isReplacement): Promise<void> {
    const nameOf = this.#nameOf.bind(this);
    this.#isUnproven = !(await shakeHands({ ...this.#options, mark, isReplacement, nameOf }));
    if (this.#isUnproven || !(this.#given instanceof SpreadBlocks)) return;
    const current = await this.#options.link.ask({ op: 'marked' });
    if (current !== null) await proveUnits(this.#given, current.name, isReplacement);
  }

  /** A storage for checkpoints. This client's own one has the units of its catalog. */
  async viewOf(storage: BlockStore): Promise<BlockStore> {
    if (storage !== this.#given) return storage;
    if (this.#units !== undefined) this.#adoptUnits(await this.#options.link.ask({ op: 'units' }));
    return this.#options.blocks;
  }

  /** Makes `finish` wait until the returned function is called. */
  holdFinish(): () => void {
    let end: () => void;
    const held = new Promise<void>((resolve) => (end = resolve));
    this.beginning.add(held);
    return () => void (this.beginning.delete(held) && end());
  }

  /** Stores columns and returns where they are. Either all of it becomes visible or nothing. @throws BatchError */
  async putData(columns: Columns, target: PutTarget): Promise<BatchMeta> {
    const current = this.changed.asking();
    return current(handedOut((await this.putOnce(columns, target)).meta));
  }

  /** Like `putData`, but also says whether an earlier put with this token had already stored the rows. */
  async putOnce(columns: Columns, target: PutTarget): Promise<PutResult> {
    const packed = this.#pack(columns, target, []); // From here on, the caller may change its columns.
    const onBegun = target.onBegun ?? (target.rows === undefined ? this.holdFinish() : undefined);
    const put = (cells: Packed): Promise<PutResult> =>
      this.#put(cells, { ...target, onBegun }).catch(this.changed.ifGone(target.partition, target.rows));
    try {
      return await put(packed);
    } catch (error) {
      if (!(error instanceof BatchError && error.code === 'schema')) throw error;
      // Cells look like another type if some are null, or if the first put had nulls and this one has none.
      const { columns: known } = await this.#options.link.ask({ op: 'locate', partition: target.partition, rows: [] });
      return await put(this.#pack(unpacked(packed), target, known));
    } finally {
      onBegun?.();
    }
  }

  /** `known`: the forms that columns have in the catalog. */
  #pack(given: Columns, { rows: existing }: PutTarget, known: readonly ColumnForm[]): Packed {
    const count = lengthOf(given);
    if (existing !== undefined && countOf(existing) !== count)
      throw new BatchError('bad_request', `there are ${countOf(existing)} rows, and columns with ${count} cells`);
    const laid = Object.entries(given).map(([name, column]) => layoutOf(name, column, known));
    const forms = laid.map(({ form, column }) => (typeOf(column) ? { ...form, arrow: typeOf(column) } : form));
    const columns = Object.fromEntries(laid.map(({ form, column }) => [form.name, column]));
    const options = { forms: laid.map(({ stored }) => stored), count, blockBytes: this.#options.blockBytes };
    return { count, forms, blocks: count === 0 ? [] : blocksOf(columns, options) };
  }

  async #put(
    packed: Packed,
    {
      partition,
      rows: existing,
      token,
      isKey = false,
      room,
      claim,
      lentBy,
      task,
      step,
      acks,
      check,
      onBegun,
      ...bounds
    }: PutTarget,
  ): Promise<PutResult> {
    const { link } = this.#options;
    const { count, forms, blocks } = packed;
    if (count === 0) {
      const columns = forms.map((form) => ({ ...form, blocks: [] }));
      return { meta: { partition, rows: [], columns }, isRepeated: false };
    }
    if (this.#isUnproven) await this.#verifyStorage(await link.ask({ op: 'marked' }));
    const bytes = blocks.reduce((sum, block) => sum + block.bytes.length, 0);
    const target = { partition, rows: existing, count, token, room, ...(token !== undefined && { isKey }) };
    const call = { op: 'begin', ...target, columns: forms, blocks: blocks.length, bytes, lease: putLease } as const;
    // The first call ends where it would have to wait for room, since `finish` must not wait for that.
    const begun = await link.wait(call, { ...bounds, closed: atOnce }).catch((error: unknown) => {
      if (!(error instanceof BatchError && error.code === 'closed')) throw error;
      onBegun?.();
      return link.wait(call, { ...bounds, closed: this.#options.closed });
    });
    onBegun?.();
    if (begun.forgetsTokens === true)
      this.#options.link.warn(
        `The partition "${partition}" keeps only ${defaultKept} tokens of removed rows`,
        'a put with an older one stores its rows again. Choose the limit with open({ tokens }).',
      );
    if (begun.put === 0) {
      mustBeSame(token, existing, begun.rows);
      const meta = await this.#locate(partition, existing ?? begun.rows, forms);
      const writer = existing && { claim, lentBy, task, step, check };
      return { meta: await this.#refilled(packed, meta, writer), isRepeated: true };
    }
    const publishing = this.#publish(blocks, { ...begun, claim, lentBy, task, step, acks, check }, bounds);
    // Also after a failure, which may be a lost answer.
    const { earlier, notes, garbage } = await publishing.finally(() => {
      const names = forms.map(({ name }) => name);
      if (existing !== undefined) this.changed.add(partition, existing, names, [begun.block, blocks.length]);
    });
    this.#isUnproven = false;
    if (earlier === null) {
      rowMetrics.put(partition, count);
      if (garbage !== undefined) await this.remove(garbage);
      const all = forms.map((form) => (begun.ragged?.includes(form.name) === true ? { ...form, width: -1 } : form));
      const meta = { partition, rows: [...begun.rows], ...placesOf(all, blocks, begun.block, notes) };
      return { meta, isRepeated: false };
    }
    await this.#undo(begun.put, notes);
    mustBeSame(token, existing, earlier);
    return { meta: await this.#locate(partition, existing ?? earlier, forms), isRepeated: true };
  }

  /** For a repeated put: stores again the cells that have since been cleared from its rows. */
  async #refilled(packed: Packed, meta: BatchMeta, writer: Partial<PutTarget> | undefined): Promise<BatchMeta> {
    const { partition } = meta;
    const lacking = meta.columns.filter(({ blocks }) => blocks.some((block, at) => at % 2 === 0 && block === 0));
    if (lacking.length === 0 || countOf(meta.rows) !== packed.count) return meta;
    const given = unpacked(packed);
    const rows = [...eachOf(meta.rows)];
    const call = { op: 'locate', partition, rows: meta.rows, columns: [], skipsGone: true } as const;
    // Rows that were removed stay so.
    const left = new Set(eachOf((await this.#options.link.ask(call)).rows));
    // Columns that the same rows lack become visible together.
    const parts = new Map<string, { readonly places: number[]; readonly names: string[] }>();
    for (const { name, blocks } of lacking) {
      const places = placesWithout(blocks).filter((at) => left.has(rows[at] as number));
      const key = runsOf(places).join();
      parts.set(key, { places, names: [...(parts.get(key)?.names ?? []), name] });
    }
    for (const { places, names } of parts.values()) {
      const target = { ...writer, partition, rows: runsOf(places.map((at) => rows[at] as number)) };
      try {
        await this.putData(
          Object.fromEntries(names.map((name) => [name, pick(given[name] as Column, places)])),
          target,
        );
      } catch (error) {
        if (!(error instanceof BatchError && error.code === 'gone')) throw error;
        const isFewer = countOf((await this.#options.link.ask(call)).rows) < left.size;
        return isFewer ? this.#refilled(packed, meta, writer) : meta;
      }
    }
    return this.#locate(partition, meta.rows, meta.columns);
  }

  /** Writes blocks and makes them visible. `earlier`: the rows of the put that had the same token, if there was one. */
  async #publish(
    blocks: readonly Block[],
    {
      claim,
      lentBy,
      task,
      step,
      acks,
      check,
      ...begun
    }: Begun & Pick<PutTarget, 'claim' | 'lentBy' | 'task' | 'step' | 'acks' | 'check'>,
    bounds: CallBounds,
  ): Promise<{
    readonly earlier: Runs | null;
    readonly notes: readonly (string | undefined)[];
    readonly garbage?: BlockList;
  }> {
    for (;;) {
      const [born, units] = [this.#born, this.#units?.version]; // Other calls may learn newer units while it writes.
      const notes = await this.#write(blocks, begun, bounds);
      const facts = blocks.map(({ bytes, ...block }, at) => ({ ...block, bytes: bytes.length, note: notes[at] }));
      try {
        check?.();
        // The put may be visible although its caller has left, so nobody can cancel this.
        const call = {
          op: 'publish',
          put: begun.put,
          blocks: facts,
          units,
          born,
          claim,
          lentBy,
          task,
          step,
          acks,
        } as const;
        const earlier = await this.#options.link.ask({ ...call, offersAll: true });
        if (earlier !== null && 'blocks' in earlier) return { earlier: null, notes, garbage: earlier };
        if (!isUnitList(earlier)) return { earlier, notes };
        this.#adoptUnits(earlier); // Readers look there.
      } catch (error) {
        if (error instanceof BatchError && error.code !== 'unavailable') await this.#undo(begun.put, notes);
        throw error;
      }
    }
  }

  /** Reads the cells of rows. @throws BatchError `gone` if rows were removed, `storage` */
  getData(meta: BatchMeta, bounds: CallBounds = {}): Promise<Record<string, Column>> {
    return this.#get(meta, bounds).catch(this.changed.ifGone(meta.partition, meta.rows));
  }

  async #get(meta: BatchMeta, bounds: CallBounds): Promise<Record<string, Column>> {
    if (meta.rows.length === 0) {
      // No block says which Arrow types the columns have.
      const { columns: known } = await this.#locate(meta.partition, [], meta.columns);
      const columns = meta.columns.map((own, at) => ({ ...own, arrow: own.arrow ?? known[at]?.arrow }));
      return this.#gather({ ...meta, columns }, new Map());
    }
    const version = this.#units?.version;
    const waits = this.#retrier(bounds);
    const read = (): Promise<Map<number, ReadBlock> | undefined> =>
      this.#read(meta, bounds).catch(async (error: unknown) => {
        if (!(error instanceof BatchError && error.code === 'storage')) throw error;
        if (await this.#hasNewerUnits(version, bounds)) return undefined;
        if (await waits(error)) return read();
        throw this.#options.closed.aborted || bounds.signal?.aborted === true
          ? this.#failure(error, bounds.signal)
          : error;
      });
    const blocks = await read();
    if (blocks !== undefined) return this.#gather(meta, blocks);
    // Cells were replaced, removed or moved since the rows were listed.
    const [current, units] = await Promise.all([
      this.#locate(meta.partition, meta.rows, meta.columns),
      this.#options.link.ask({ op: 'units' }),
    ]);
    this.#adoptUnits(units);
    const again = await this.#read(current, bounds);
    if (again !== undefined) return this.#gather(current, again);
    await this.#joined();
    throw new BatchError('storage', `blocks of "${meta.partition}" are missing`);
  }

  /** Like `getData`, but first locates the cells again if this client knows that they may have changed. */
  async getCurrent(given: BatchMeta, bounds: CallBounds): Promise<Record<string, Column>> {
    const meta = ownMeta(given);
    const isDoubtful = this.changed.touches(given);
    return this.getData(
      isDoubtful ? await this.#locate(meta.partition, meta.rows, meta.columns, bounds) : meta,
      bounds,
    );
  }

  /** Returns the rows that still have these columns, and where their cells are now. */
  async remaining({ partition, rows, columns }: BatchMeta): Promise<BatchMeta> {
    const current = await this.#locate(partition, rows, columns);
    const all = [...eachOf(rows)];
    const gone = new Set(current.columns.flatMap(({ blocks }) => placesWithout(blocks).map((at) => all[at])));
    if (gone.size === 0) return current;
    this.changed.add(partition, runsOf(all.filter((row) => gone.has(row))));
    return this.#locate(partition, runsOf(all.filter((row) => !gone.has(row))), columns);
  }

  /** Removes rows, or only these columns of them, everywhere. */
  async clearData(clear: Omit<Extract<Change, { op: 'clear' }>, 'op'>): Promise<void> {
    const { partition, rows, columns } = clear;
    const garbage = await this.#options.link.ask({ op: 'clear', ...clear });
    if ((rows ?? columns) === undefined) this.changed.empty(partition, garbage.blocks);
    else this.changed.add(partition, rows, columns);
    await this.remove(garbage);
  }

  async removePartition(partition: string): Promise<void> {
    const garbage = await this.#options.link.ask({ op: 'remove', partition });
    this.changed.empty(partition, garbage.blocks);
    await this.remove(garbage);
  }

  /** Deletes blocks that no row needs. A later `sweep` deletes those that fail. */
  async remove(garbage: BlockList, bounds?: CallBounds): Promise<number> {
    if (garbage.blocks.length === 0) return 0;
    const all = [...eachOf(garbage.blocks)];
    for (const block of all) this.#cache.delete(block);
    const version = this.#units?.version;
    const names = all.map((block) => this.#nameOf(block, garbage.notes));
    const replies = await this.#options.blocks.deleteMany(names, bounds).catch(() => []);
    const deleted = all.filter((_, at) => replies[at]?.ok === true);
    if (deleted.length < all.length && (await this.#hasNewerUnits(version, bounds)))
      return this.remove(garbage, bounds);
    if (deleted.length === 0) return 0;
    const call = { op: 'swept', blocks: runsOf(deleted), units: version, born: this.#born } as const;
    const units = await this.#options.link.ask(call).catch((error: unknown) => {
      // The catalog was restored. A client that was opened after that deletes the blocks later.
      if (!(error instanceof BatchError && error.code === 'closed')) throw error;
    });
    if (units === undefined) return 0;
    if (units === null) return deleted.length;
    this.#adoptUnits(units);
    return this.remove(garbage, bounds);
  }

  /** Deletes what failed puts and lost clients have left. Returns the number of blocks. */
  async sweep(): Promise<number> {
    for (let all = 0; ;) {
      const some = await this.remove(await this.#options.link.ask({ op: 'sweep', count: maxSwept, lease: putLease }));
      all += some;
      if (some < maxSwept) return all;
    }
  }

  /** Moves blocks to where they belong. Returns how many. @throws BatchError `storage` if some could not be moved */
  settle(units?: readonly string[]): Promise<number> {
    return settle(this.#mover(), units);
  }

  #mover(): Mover {
    return {
      link: this.#options.link,
      store: this.#options.blocks,
      opened: this.#given instanceof SpreadBlocks ? this.#given.opened : new Map(),
      known: () => this.#units,
      learn: (units) => this.#adoptUnits(units),
      joined: () => this.#joined(),
      nameOf: (block, notes) => this.#nameOf(block, notes),
      renewMark: (mark) => this.#verifyStorage(mark, true),
    };
  }

  /** @throws BatchError `closed` if this client has the names of blocks from before a restore, and would find none */
  async #joined(): Promise<Joined> {
    const { link, called: storage } = this.#options;
    const joined = await link.ask({ op: 'join', born: this.#born, storage, counts: true });
    if (joined.born !== this.#born) throw wasRestored();
    return joined;
  }

  /** Looks for units after this version, and takes them. A unit that fails may have been left out, and shut down. */
  async #hasNewerUnits(version: number | undefined, bounds: CallBounds = {}): Promise<boolean> {
    if (version === undefined) return false;
    const units = await this.#options.link.ask({ op: 'units' }, bounds).catch(() => null);
    if (units === null || units.version <= version) return false;
    this.#adoptUnits(units);
    return true;
  }

  /** Adopts the catalog's list of units. */
  #adoptUnits(units: UnitList | null): void {
    if (units === null || this.#options.blocks.units === undefined) return;
    this.#options.blocks.spreadOver?.(units.names, units.former);
    this.#units = units;
  }

  /** Writes all rows, and what the catalog knows of them, to another place. @throws BatchError */
  async checkpoint(to: BlockStore, name: string): Promise<CheckpointFacts> {
    const { link, blocks } = this.#options;
    const read: BlockStore['getMany'] = (names) =>
      blocks.getMany(names).catch((cause: unknown) => {
        throw this.#failure(cause, undefined);
      });
    const getMany: BlockStore['getMany'] = async (names) => {
      const replies = await read(names);
      if (replies.every((reply) => reply.ok && reply.value !== undefined)) return replies;
      this.#adoptUnits((await this.#joined()).units ?? null); // They may have been moved.
      return read(names);
    };
    if (this.#units !== undefined) this.#adoptUnits(await link.ask({ op: 'units' }));
    const nameOf = this.#nameOf.bind(this);
    const target = to === blocks && this.#units !== undefined ? whileUnitsStay(to, link, () => this.#units) : to;
    const writing = writeCheckpoint({ link, from: { getMany }, to: target, name, nameOf });
    // The next checkpoint may begin at once, and keep the same blocks again.
    return writing.finally(() => this.sweep().catch(() => undefined));
  }

  /** Reads a checkpoint into a catalog without rows. @throws BatchError `storage` if it is damaged */
  async restore(from: BlockStore, name: string): Promise<CheckpointFacts> {
    const { link, blocks } = this.#options;
    if (this.#units !== undefined) this.#adoptUnits(await link.ask({ op: 'units' }));
    const before = this.#units;
    const { born, ...facts } = await readCheckpoint({ link, from, to: blocks, name });
    this.#born = born;
    if (before !== undefined && (await link.ask({ op: 'units' }))?.version !== before.version)
      await moveAll(this.#mover(), [...before.names, ...(this.#units?.names ?? [])]);
    return facts;
  }

  async close(): Promise<void> {
    await this.#options.blocks.close();
  }

  #nameOf(block: number, notes?: BatchMeta['notes']): BlockName {
    return { name: `${this.#born}.${block}`, note: notes?.[block] };
  }

  async #write(
    blocks: readonly Block[],
    begun: Begun,
    bounds: CallBounds,
    waits = this.#retrier(bounds),
  ): Promise<(string | undefined)[]> {
    const { signal } = bounds;
    const named = blocks.map((block, at) => ({
      ...this.#nameOf(begun.block + at),
      bytes: giveRows(block, sliceRuns(begun.rows, block.start, block.start + block.count)),
    }));
    const version = this.#units?.version;
    const replies = await this.#options.blocks.putMany(named, { timeout: putLease, signal }).catch(async (cause) => {
      await this.#undo(begun.put, [], signal);
      throw this.#failure(cause, signal);
    });
    const notes = replies.map((reply) => (reply.ok ? reply.value : undefined));
    const failed = replies.find((reply) => !reply.ok);
    if (failed === undefined || failed.ok) return notes;
    if ((await this.#hasNewerUnits(version, { signal })) || (await waits(failed.error)))
      return this.#write(blocks, begun, bounds, waits);
    await this.#undo(begun.put, notes, signal);
    throw this.#failure(failed.error, signal);
  }

  /** Returns a function that pauses after an error, and says whether to try again since a node may be restarting. */
  #retrier({ timeout = restartMs, signal }: CallBounds): (error: unknown) => Promise<boolean> {
    const { link, closed } = this.#options;
    const until = link.clock.now() + Math.min(timeout, restartMs);
    return async (error) => {
      if (absenceBehind(error) === undefined || link.clock.now() >= until) return false;
      await pause(250, { clock: link.clock, signal, holdsProcess: true });
      return !closed.aborted && signal?.aborted !== true;
    };
  }

  /** The storage is not to blame for a call that its caller has ended. */
  #failure(cause: unknown, signal: AbortSignal | undefined): BatchError {
    if (signal?.aborted === true) return new BatchError('cancelled', undefined, { cause });
    if (this.#options.closed.aborted) return new BatchError('closed', undefined, { cause });
    return new BatchError('storage', reasonOf(cause), { cause });
  }

  /** Removes what a failed put has written. If that fails too, `sweep` does it. */
  async #undo(put: number, notes: readonly (string | undefined)[], signal?: AbortSignal): Promise<void> {
    try {
      const { blocks } = await this.#options.link.ask({ op: 'abandon', put });
      const known = Object.fromEntries([...eachOf(blocks)].map((block, at) => [block, notes[at]] as const));
      await this.remove(
        { blocks, notes: known as Record<string, string> },
        signal?.aborted ? { timeout: undoMs } : undefined,
      );
    } catch {
      // The error of the put says more.
    }
  }

  async #locate(
    partition: string,
    rows: Runs,
    columns: readonly ColumnForm[],
    bounds?: CallBounds,
  ): Promise<BatchMeta> {
    const names = columns.map(({ name }) => name);
    return handedOut({
      partition,
      ...(await readWhole(this.#options.link, { op: 'locate', partition, rows: [...rows], columns: names }, bounds)),
    });
  }

  /** Reads the blocks of a meta, through the cache. Returns undefined if a block is missing. */
  async #read(meta: BatchMeta, bounds: CallBounds): Promise<Map<number, ReadBlock> | undefined> {
    const wanted = new Set(meta.columns.flatMap(({ blocks }) => blocks.filter((_, at) => at % 2 === 0)));
    if (wanted.has(0)) throw new BatchError('gone', `some rows of "${meta.partition}" lack a column`);
    const found = new Map<number, ReadBlock>();
    for (const block of wanted) {
      const known = this.#cache.get(block);
      if (known !== undefined) found.set(block, known);
    }
    const missing = [...wanted].filter((block) => !found.has(block));
    if (missing.length === 0) return found;
    const names = missing.map((block) => this.#nameOf(block, meta.notes));
    const replies = await this.#options.blocks.getMany(names, bounds).catch((cause: unknown) => {
      throw this.#failure(cause, bounds.signal);
    });
    for (const [at, reply] of replies.entries()) {
      if (!reply.ok) throw this.#failure(reply.error, bounds.signal);
      if (reply.value === undefined) return undefined;
      const block = readBlock(reply.value, names[at]?.name ?? '');
      found.set(missing[at] as number, block);
      this.#cache.set(missing[at] as number, block, reply.value.length);
    }
    return found;
  }

  /** Copies cells of blocks into columns of the caller's own. */
  #gather(meta: BatchMeta, found: ReadonlyMap<number, ReadBlock>): Record<string, Column> {
    const rows = [...eachOf(meta.rows)];
    return Object.fromEntries(meta.columns.map((places) => [places.name, gathered(places, rows, found)]));
  }
}

const isUnitList = (answer: Runs | UnitList | null): answer is UnitList => answer !== null && 'version' in answer;
