// The state machine of a pipeline's catalog, which holds metadata only; the cells are in blocks of a storage.
//
// `apply` runs the logged calls of ops.ts, and `ask` answers those that only read. Producers `begin` and `publish`
// puts. Consumers `claim` rows under a lease, then `ack` or `nack` them. Blocks without cells become garbage, which
// clients delete (`sweep`, `swept`). `#expire` ends overdue puts, claims and reservations.

import { values } from '../columns/column.ts';
import { BatchError, hadRows, type AsideRow } from '../errors.ts';
import { Blocks } from './blocks.ts';
import { Deadlines } from './deadlines.ts';
import { answerOf } from './ops.ts';
import type {
  OpOutcome,
  Begun,
  BlockFacts,
  Change,
  Claimed,
  BlockList,
  Mark,
  Op,
  Question,
  ResultOf,
  UnitList,
  CatalogStatus,
} from './ops.ts';
import { mayHaveExpired, publishedBefore } from './ended.ts';
import { Partition } from './partition.ts';
import { hasRoom, isAdding, isEnoughFor, leave, mustFit, reserve, takeFrom, tooLarge } from './room.ts';
import type { Adding } from './room.ts';
import { append, countOf, eachOf, sliceRuns, splitRuns, type Runs } from './runs.ts';
import { restoreInto, snapshotOf, type StoredCatalog } from './snapshot.ts';
import { StatePieces } from './state-pieces.ts';
import type { CatalogState, Claim, Put, Room } from './state.ts';
import {
  drawFrom,
  fetched,
  forgetSteps,
  giveStepBack,
  halfDone,
  hasShare,
  isBehind,
  isUnfetched,
  passOver,
  takeDrawn,
} from './steps.ts';
import { isEnough, type Task } from './task.ts';
import { isAtDefaultLimit } from './tokens.ts';
import { join, marked, newerUnits, settled, spread } from './units.ts';

/** A call with its time, as the log keeps it. */
export interface LoggedCall {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly ops: readonly Change[];
}

type Claiming = Extract<Change, { op: 'claim' | 'take' }>;

/** Puts and claims whose end is remembered, so that a late call is refused. */
const keptFailures = 100_000;
/**
 * The number of removed partitions whose next row number is kept, so that a new row never gets the number of a removed
 * one.
 */
const keptRemoved = 1_000;

/**
 * Tracks which rows a pipeline has, where their cells are, and which tasks have consumed them. It is a state machine: its state depends only
 * on the entries that it was given, so a log can restore it.
 *
 *     begin ──> writing ──publish──> ready ──clear──> garbage ──swept──> gone
 *                  └──abandon, or its time is over──────^
 */
export class Catalog implements CatalogState {
  /**
   * A unique prefix for the names of blocks, which tells them from the blocks of another catalog with the same name.
   */
  born = '';
  /** The storage that all clients use. */
  storage = '';
  units: UnitList | undefined;
  copies: number | undefined;
  mark: Mark | undefined;
  hasOldMetas = false;
  loading: readonly Uint8Array[] = [];
  readonly removed: Map<string, number> = new Map();
  now = 0;
  readonly partitions: Map<string, Partition> = new Map();
  readonly puts: Map<number, Put> = new Map();
  readonly claims: Map<number, Claim> = new Map();
  readonly rooms: Map<number, Room> = new Map();
  readonly blocks: Blocks = new Blocks();
  /** Blocks that can be deleted, and when somebody else may try. */
  readonly garbage: Map<number, number> = new Map();
  /** Puts that ended without becoming visible, and claims whose lease ended. All others that are not there have succeeded. */
  readonly failed: Set<number> = new Set();
  forgotten = 0;
  /** The next number of a put, a claim or a room, and of a block. */
  nextId = 1;
  nextBlock = 1;
  saved: { readonly name: string; readonly at: number } | undefined;
  /** Until when no block is deleted, since a checkpoint copies them. */
  heldUntil = 0;
  /** The rows that leases have set aside by expiring with the last entry. */
  expiredAside: AsideRow[] = [];
  readonly #deadlines: Deadlines = new Deadlines();
  readonly #pieces: StatePieces = new StatePieces();

  /** When the next lease ends. Infinity: there is none. */
  get nextDeadline(): number {
    return this.#deadlines.next;
  }

  /** Runs calls that may change the state. */
  apply({ at, ops }: LoggedCall): OpOutcome<Change>[] {
    this.now = Math.max(this.now, at);
    this.#expire();
    return ops.map((op) => answerOf(() => this.#change(op)));
  }

  /** Runs a call that only reads. `now`: rows wait also while nothing changes. */
  ask(op: Question, now: number = this.now): OpOutcome<Question> {
    return answerOf(() => this.#answer(op, now));
  }

  /** Whether a call would change nothing and has to wait. */
  mustWait(op: Op): boolean {
    if (isAdding(op)) return this.needsRoom(op) && !hasRoom(this.partition(op.partition), op);
    if (op.op !== 'claim' && op.op !== 'draw') return false;
    const task = this.partitions.get(op.partition)?.tasks.get(op.task);
    if (op.op === 'draw') {
      const isSame = task !== undefined && task.offers === op.seen;
      return isSame && !hasShare(this, task, op) && !this.hasNoMore(op) && !isBehind(this, op);
    }
    if (task !== undefined && this.partitions.get(op.partition)?.reads(task, op.columns) === false) return false;
    if (task === undefined || isEnough(task, op) || this.#earlierClaim(op) !== undefined) return false;
    return !this.hasNoMore(op);
  }

  /**
   * Whether a task will get no rows beyond the ready ones. Stricter than `Partition.isOver`, which logged calls use.
   */
  hasNoMore(names: { readonly partition: string; readonly task: string }): boolean {
    const partition = this.partitions.get(names.partition);
    const task = partition?.tasks.get(names.task);
    return partition === undefined || task === undefined || (partition.isOver(task) && !partition.awaitsOthers(task));
  }

  /** Whether a call needs room that its caller has not reserved. */
  needsRoom(op: Adding): boolean {
    const partition = this.partitions.get(op.partition);
    if (partition === undefined || partition.isFinished || tooLarge(partition, op) !== undefined) return false;
    if (op.op === 'reserve') return true;
    if (op.rows !== undefined || partition.tokens.has(op.token ?? '')) return false;
    return !isEnoughFor(this.rooms.get(op.room ?? 0), op);
  }

  /** Watches the deadline of a put, a claim or a room that came from a snapshot. */
  watch(id: number, until: number): void {
    this.#deadlines.add(id, until);
  }

  #change(op: Change): ResultOf<Change> {
    switch (op.op) {
      case 'open':
        this.partition(op.partition).options = op.options;
        return null;
      case 'declare':
        return this.partition(op.partition).declare(op.columns);
      case 'remove':
        return this.#removePartition(op.partition);
      case 'mark':
        return marked(this, op);
      case 'join':
        return join(this, op);
      case 'spread':
        return spread(this, op.units);
      case 'settled':
        return settled(this, op.version);
      case 'finish':
        this.partition(op.partition).isFinished = true;
        for (const [id, { partition }] of this.rooms) if (partition === op.partition) leave(this, id);
        return null;
      case 'reserve':
        return reserve(this, op);
      case 'leave':
        return leave(this, op.room);
      case 'begin':
        return this.#begin(op);
      case 'publish':
        return newerUnits(this, op.units) ?? this.#publish(op);
      case 'abandon':
        return this.#abandon(op.put);
      case 'claim':
        return this.#claim(op);
      case 'take':
        return this.#repeatClaim(op) ?? takeDrawn(this, op);
      case 'fetch':
        return fetched(this, op);
      case 'task':
        this.partition(op.partition).task(op.task, op.columns, this.now);
        return null;
      case 'ack':
        return this.#ack(op);
      case 'nack':
        return this.#nack(op);
      case 'extend':
        return this.#extend(op.claim, op.lease, op.begins);
      case 'pass':
        return passOver(this, op);
      case 'clear':
        return this.#clear(op);
      case 'reset':
        return this.#reset(op);
      case 'hold':
        if (op.by !== undefined) this.#moveHold(this.now + op.ms);
        this.heldUntil = this.now + op.ms;
        if (op.saved !== undefined) this.saved = { name: op.saved, at: this.now };
        return null;
      case 'load':
        return load(this, op);
      case 'tag':
        if (this.partition(op.partition).tokens.has(op.key)) this.partition(op.partition).tags.set(op.key, op.tags);
        return null;
      case 'forget':
        return this.partition(op.partition).forget(op);
      case 'sweep':
        return this.#sweep(op.count, op.lease);
      case 'swept':
        return newerUnits(this, op.units) ?? this.#forget(op.blocks);
      default:
        throw new BatchError('bad_request', `there is no call ${JSON.stringify((op as { op: unknown }).op)}`);
    }
  }

  #answer(op: Question, now: number): ResultOf<Question> {
    if (op.op === 'status' && op.from === undefined) return statusOf(this, now);
    if (op.op === 'status') return this.#pieces.read(op, now, () => Buffer.from(JSON.stringify(statusOf(this, now))));
    if (op.op === 'stop') return null;
    if (op.op === 'marked') return this.mark ?? null;
    if (op.op === 'units') return this.units ?? null;
    if (op.op === 'state') return this.#pieces.read(op, now, () => values.pack(snapshotOf(this)));
    if (op.op === 'blocks') return this.blocks.listed(this.blocks.list(op.from, op.count));
    if (op.op === 'unused') return { blocks: this.heldUntil > this.now ? [] : this.blocks.unused(op.blocks) };
    // A question changes nothing: a partition that nobody has used stays unknown.
    const partition = this.partitions.get(op.partition) ?? new Partition(op.partition);
    if ((op.op === 'keys' || op.op === 'locate') && op.from !== undefined)
      return this.#pieces.read(op, now, () => values.pack(this.#answer({ ...op, from: undefined }, now)));
    if (op.op === 'keys') return partition.keys(op.prefix, op.tokens);
    if (op.op === 'draw') return drawFrom(this, partition, op);
    if (op.op === 'peek') {
      const task = partition.tasks.get(op.task);
      return partition.locate(task?.peek(op.count) ?? [], task?.columns ?? [], this.blocks.notes);
    }
    return partition.list(op, this.blocks.notes);
  }

  /** Partitions begin with their first call. */
  partition(name: string): Partition {
    const known = this.partitions.get(name);
    if (known !== undefined) return known;
    const partition = new Partition(name);
    partition.next = this.removed.get(name) ?? 0;
    this.removed.delete(name);
    this.partitions.set(name, partition);
    return partition;
  }

  #removePartition(name: string): BlockList {
    const partition = this.partitions.get(name);
    if (partition === undefined) return { blocks: [] };
    for (const [id, put] of this.puts) if (put.partition === name) this.#abandon(id);
    for (const [id, room] of this.rooms) if (room.partition === name) leave(this, id);
    for (const [id, claim] of this.claims) if (claim.partition === name && this.claims.delete(id)) this.#noteFailed(id);
    const garbage = this.#remove(partition, [...partition.all()]);
    this.partitions.delete(name);
    this.removed.set(name, partition.next);
    const [oldest] = this.removed.keys();
    if (this.removed.size > keptRemoved && oldest !== undefined) this.removed.delete(oldest);
    return garbage;
  }

  #begin(op: Extract<Change, { op: 'begin' }>): Begun | 'full' {
    const partition = this.partition(op.partition);
    const done = op.token === undefined ? undefined : partition.tokens.get(op.token);
    if (done !== undefined) return { put: 0, rows: done, block: 0 };
    mustFit(partition, op);
    for (const form of op.columns) partition.checkForm(form);
    partition.mustHave(op.rows);
    const room = this.rooms.get(op.room ?? 0);
    if (op.rows === undefined && isEnoughFor(room, op)) takeFrom(room, partition, op);
    else if (!hasRoom(partition, op)) return 'full';
    const put = this.nextId++;
    const { columns, blocks, bytes, token, lease } = op;
    const rows = op.rows ?? partition.reserve(op.count);
    const until = this.now + lease;
    const block = this.nextBlock;
    this.nextBlock += blocks;
    partition.bytes += bytes;
    const isNew = op.rows === undefined;
    const begun = { partition: op.partition, rows, isNew, columns, block, blocks, bytes, token, until, lease };
    this.puts.set(put, op.isKey === true ? { ...begun, isKey: true } : begun);
    this.#deadlines.add(put, until);
    const ragged = partition.raggedOf(columns);
    const forgetsTokens = isNew && token !== undefined && op.isKey !== true && isAtDefaultLimit(partition);
    return { put, rows, block, ...(ragged.length > 0 && { ragged }), ...(forgetsTokens && { forgetsTokens }) };
  }

  /** Makes all cells of a put visible at once. Returns the rows of the put that had the same token before, if there was one. */
  #publish(op: Extract<Change, { op: 'publish' }>): Runs | BlockList | null {
    const { put: id, blocks: facts, claim = 0, acks, offersAll } = op;
    const put = this.puts.get(id);
    if (put === undefined) return publishedBefore(this, id);
    const partition = this.partition(put.partition);
    const done = put.token === undefined ? undefined : partition.tokens.get(put.token);
    if (done !== undefined) return done; // The caller abandons this one.
    for (const form of put.columns) partition.checkForm(form);
    partition.mustHave(put.isNew ? undefined : put.rows);
    this.#endPut(id, put);
    for (const form of put.columns) partition.takeForm(form);
    facts.forEach((block, at) => this.#place(partition, put, block, put.block + at));
    const written = new Set(put.columns.map(({ name }) => partition.column(name)));
    partition.offerWritten(put, written, { offersAll, now: this.now });
    if (put.token !== undefined) partition.tokens.set(put.token, put.rows);
    if (put.token !== undefined && put.isKey === true) partition.tags.set(put.token, undefined);
    const writer = partition.tasks.get(this.claims.get(claim)?.task ?? op.task ?? '');
    // Any other put is taken for one of the tasks that have its rows.
    const holders = [...partition.tasks.values()].filter((task) => !put.isNew && task.isClaimed(put.rows[0] as number));
    for (const task of writer ? [writer] : holders) for (const column of written) task.writes.add(column);
    return acks === true && writer !== undefined ? this.#ack({ op: 'ack', claim, rows: put.rows }) : null;
  }

  #place(partition: Partition, put: Put, { columns, start, count, bytes, note }: BlockFacts, block: number): void {
    this.blocks.add(block, count * columns.length, bytes, note);
    partition.bytes += bytes;
    const rows = sliceRuns(put.rows, start, start + count);
    for (const name of columns) {
      const column = partition.column(name);
      for (const row of eachOf(rows)) {
        const before = partition.set(row, column, block);
        if (before !== 0) this.#release(partition, before);
      }
    }
  }

  /** The rows and bytes that a put has reserved are free again. */
  #endPut(id: number, put: Put): void {
    const partition = this.partition(put.partition);
    this.puts.delete(id);
    partition.bytes -= put.bytes;
    if (put.isNew) partition.writing -= countOf(put.rows);
  }

  #abandon(id: number): BlockList {
    const put = this.puts.get(id);
    if (put === undefined) return { blocks: [] };
    this.#endPut(id, put);
    this.#noteFailed(id);
    const blocks: number[] = [];
    if (put.blocks > 0) append(blocks, put.block, put.blocks);
    // Its writer may still be writing. So nobody else deletes them before it must have noticed that its time is over.
    for (const block of eachOf(blocks)) this.garbage.set(block, put.until + put.lease);
    return { blocks };
  }

  #noteFailed(id: number): void {
    this.failed.add(id);
    const [oldest = 0] = this.failed;
    if (this.failed.size <= keptFailures) return;
    this.failed.delete(oldest);
    this.forgotten = Math.max(this.forgotten, oldest);
  }

  #claim(op: Extract<Change, { op: 'claim' }>): Claimed | 'empty' | 'over' {
    const { partition: name, task: taskName, columns, count, lease, key, spares } = op;
    const partition = this.partition(name);
    const task = partition.task(taskName, columns, this.now);
    const earlier = this.#repeatClaim(op, columns);
    if (earlier !== undefined) return earlier;
    if (!isEnough(task, op)) {
      if (!partition.isOver(task)) return 'empty';
      if (task.ready === 0) return 'over';
    }
    const rows = task.peek(count);
    task.take(rows);
    const claim = this.nextId++;
    const until = this.now + lease;
    this.claims.set(claim, {
      partition: name,
      task: taskName,
      rows,
      until,
      key,
      ...(spares && { spares }),
      ...(op.hasOthers && { hasOthers: true, isAhead: task.attemptsOf(rows).length > 0 }),
    });
    this.#deadlines.add(claim, until);
    return this.#handOver(claim, columns);
  }

  /** The claim that an earlier attempt of this call has made, if its answer was lost. */
  #earlierClaim({ key, isAgain }: Claiming): number | undefined {
    if (isAgain !== true || key === undefined) return undefined;
    for (const [id, claim] of this.claims) if (claim.key === key) return id;
    return undefined;
  }

  #repeatClaim(op: Claiming, columns?: readonly string[]): Claimed | undefined {
    const earlier = this.#earlierClaim(op);
    if (earlier === undefined) return undefined;
    this.#extend(earlier, op.lease);
    return this.#handOver(earlier, columns);
  }

  /** The answer for the owner of a claim. `columns`: those of its task, in another order. */
  #handOver(claim: number, columns?: readonly string[]): Claimed {
    const { partition: name, task: taskName, rows, until } = this.claims.get(claim) as Claim;
    const partition = this.partition(name);
    const task = partition.tasks.get(taskName) as Task;
    const numbers = columns?.map((each) => partition.column(each)) ?? task.columns;
    const located = partition.locate(rows, numbers, this.blocks.notes);
    const limit = partition.options.attempts !== undefined && { maxAttempts: partition.attempts };
    return { claim, lease: until - this.now, attempts: task.attemptsOf(rows), ...limit, ...located };
  }

  /**
   * An open claim. Undefined: all its rows have ended, and the caller repeats a call whose answer was lost.
   * @throws BatchError `expired`
   */
  #claimOf(id: number): Claim | undefined {
    const claim = this.claims.get(id);
    if (claim === undefined && (id >= this.nextId || mayHaveExpired(this, id)))
      throw new BatchError('expired', `claim ${id}`);
    return claim;
  }

  /** Takes the given rows out of a claim, by default all. The others stay claimed. */
  #take(id: number, claim: Claim, some: Runs | undefined): { partition: Partition; task: Task; rows: number[] } {
    const partition = this.partition(claim.partition);
    const task = partition.tasks.get(claim.task) as Task;
    const [taken, left] = some === undefined ? [claim.rows, []] : splitRuns(claim.rows, some);
    const rows = [...eachOf(taken)].filter((row) => partition.has(row));
    claim.rows = left;
    if (claim.rows.length === 0) this.claims.delete(id);
    return { partition, task, rows };
  }

  #ack({ claim: id, rows: some, rank = 0 }: Extract<Change, { op: 'ack' }>): BlockList {
    const claim = this.#claimOf(id);
    if (claim === undefined) return { blocks: [] };
    if (claim.ranks !== undefined) {
      if (some !== undefined) throw new BatchError('bad_request', 'ranks that share rows acknowledge all of them');
      claim.doneBy = [...new Set([...(claim.doneBy ?? []), rank])];
      if (claim.doneBy.length < claim.ranks) return { blocks: [] };
    }
    const { partition, task, rows } = this.#take(id, claim, some);
    for (const row of rows) task.settle(row, 'done');
    const last = partition.options.removeAfter;
    if (last === undefined) return { blocks: [] };
    const tasks = last.map((name) => partition.tasks.get(name));
    const over = rows.filter((row) => tasks.every((each) => each?.isDone(row) === true));
    return this.#remove(partition, over);
  }

  /** `hasOthers`: the bad row may be in another claim. */
  #nack(op: Omit<Extract<Change, { op: 'nack' }>, 'op'>, hasOthers = false): AsideRow | null {
    const { claim: id, rows: some, reason, isUntried = false, spares } = op;
    const claim = this.#claimOf(id);
    if (claim === undefined) return null;
    const { partition, task, rows } = this.#take(id, claim, some);
    giveStepBack(task, id, claim);
    const max = Math.max(partition.attempts, spares === true && (rows.length > 1 || hasOthers) ? 2 : 1);
    for (const row of rows)
      if (!isUntried) partition.fail(task, row, { reason, max, now: this.now });
      else {
        task.settle(row, 'back');
        if (partition.isComplete(row, task.columns)) task.offer(row, this.now);
      }
    const row = rows.find((each) => task.setAside.has(each));
    return row === undefined ? null : { partition: partition.name, task: task.name, row, reason };
  }

  #extend(id: number, lease: number, begins = false): null {
    const claim = this.#claimOf(id);
    if (claim === undefined) return null;
    const until = this.now + lease;
    // A later time is looked up when the earlier one is over, so that an extension costs nothing.
    if (until < claim.until) this.#deadlines.add(id, until);
    claim.until = until;
    if (begins) claim.isAhead = false;
    return null;
  }

  #clear({ partition: name, rows, columns, forgetsSteps }: Extract<Change, { op: 'clear' }>): BlockList {
    const partition = this.partition(name);
    const all = rows === undefined ? [...partition.all()] : [...eachOf(rows)].filter((row) => partition.has(row));
    if (columns === undefined) {
      const garbage = this.#remove(partition, all);
      if (forgetsSteps === true)
        for (const task of partition.tasks.values()) forgetSteps(this, task, rows, rows !== undefined);
      return garbage;
    }
    const dead: number[] = [];
    for (const column of columns.map((each) => partition.column(each)))
      for (const row of all) this.#release(partition, partition.unset(row, column), dead);
    return this.#deletable(dead);
  }

  #remove(partition: Partition, rows: readonly number[]): BlockList {
    const dead: number[] = [];
    for (const row of rows) {
      for (let column = 0; column < partition.columns.length; column += 1)
        this.#release(partition, partition.unset(row, column), dead);
      partition.drop(row);
    }
    return this.#deletable(dead);
  }

  /** A cell has left its block. A block without cells is garbage. */
  #release(partition: Partition, block: number, dead?: number[]): void {
    const bytes = block === 0 ? undefined : this.blocks.release(block);
    if (bytes === undefined) return;
    partition.bytes -= bytes;
    this.garbage.set(block, this.now);
    dead?.push(block);
  }

  /** Gives blocks to the caller to delete. If it does not say `swept` in time, others will get them. */
  #deletable(dead: readonly number[], lease = 60_000): BlockList {
    const isHeld = this.heldUntil > this.now;
    for (const block of dead) this.garbage.set(block, isHeld ? this.heldUntil : this.now + lease);
    if (isHeld) return { blocks: [] };
    return this.blocks.listed(dead.toSorted((a, b) => a - b));
  }

  /** Blocks that became garbage during a checkpoint can be deleted when the hold ends, however often that was renewed. */
  #moveHold(until: number): void {
    for (const [block, from] of this.garbage) if (from === this.heldUntil) this.garbage.set(block, until);
  }

  /** Blocks were deleted. */
  #forget(blocks: Runs): null {
    for (const block of eachOf(blocks)) {
      this.garbage.delete(block);
      this.blocks.notes.delete(block);
    }
    return null;
  }

  #sweep(count: number, lease: number): BlockList {
    const due: number[] = [];
    for (const [block, from] of this.garbage) {
      if (due.length >= count) break;
      if (from <= this.now) due.push(block);
    }
    return this.#deletable(due, lease);
  }

  #reset({ partition: name, task: taskName, rows, onlyAside, forgetsSteps }: Extract<Change, { op: 'reset' }>): null {
    const partition = this.partition(name);
    const task = partition.tasks.get(taskName);
    if (task === undefined) throw new BatchError('bad_request', `"${name}" has no task "${taskName}"`);
    if (forgetsSteps === true && onlyAside !== true)
      for (const claim of halfDone(this, task, rows)) this.#nack({ claim, isUntried: true });
    for (const row of rows === undefined ? partition.all() : eachOf(rows)) {
      if (forgetsSteps === true && onlyAside !== true && !task.isClaimed(row)) task.failures.delete(row);
      if ((onlyAside === true || !task.isDone(row)) && !task.setAside.has(row)) continue;
      task.forget(row);
      if (partition.isComplete(row, task.columns)) task.offer(row, this.now);
    }
    if (forgetsSteps === true) forgetSteps(this, task, rows);
    if (task.state !== undefined) task.isStateOld = true;
    if (onlyAside !== true) task.resetAt = this.nextId;
    return null;
  }

  /** Ends the puts, claims and rooms whose time is over. */
  #expire(): void {
    this.expiredAside = [];
    for (let id = this.#deadlines.due(this.now); id !== undefined; id = this.#deadlines.due(this.now)) {
      const { until } = this.puts.get(id) ?? this.claims.get(id) ?? this.rooms.get(id) ?? {};
      if (until === undefined) continue; // It has ended before.
      if (until > this.now) this.#deadlines.add(id, until);
      else if (this.puts.has(id)) this.#abandon(id);
      else if (this.rooms.has(id)) leave(this, id);
      else {
        const claim = this.claims.get(id) as Claim;
        const aside = this.#nack(
          {
            claim: id,
            reason: 'its lease ended',
            spares: claim.spares,
            isUntried: claim.isAhead === true || isUnfetched(claim),
          },
          claim.hasOthers,
        );
        if (aside) this.expiredAside.push(aside);
        this.#noteFailed(id);
      }
    }
  }
}

function statusOf(state: CatalogState, now: number): CatalogStatus {
  const partitions = [...state.partitions].map(([name, partition]) => [name, partition.status(now)] as const);
  const checkpoint = state.saved && { name: state.saved.name, age: Math.max(0, now - state.saved.at) };
  const [puts, garbage] = [state.puts.size, state.garbage.size];
  return { partitions: Object.fromEntries(partitions), puts, garbage, ...(checkpoint && { checkpoint }) };
}

/** Takes a piece of a checkpoint's state, and with the last one the state itself. */
function load(state: CatalogState, { piece, isLast, from, born }: Extract<Change, { op: 'load' }>): null {
  if (born === state.born) return null; // The answer to the last piece was lost.
  if ([...state.partitions.values()].some(({ next }) => next > 0) || state.nextBlock > 1) throw hadRows();
  const before = from === 0 ? [] : state.loading;
  const size = before.reduce((sum, { length }) => sum + length, 0);
  if (from !== undefined && from > 0 && from + piece.length === size && !isLast) return null;
  if (from !== undefined && from !== size) throw new BatchError('bad_request', 'another restore is under way');
  state.loading = [...before, piece];
  if (!isLast) return null;
  const stored = unpacked(state.loading);
  const { storage, units, copies, mark, now } = state;
  state.partitions.clear();
  state.rooms.clear();
  // Blocks that nobody needs were not copied.
  restoreInto(state, { ...stored, storage, units, copies, mark, loading: [], garbage: [] });
  state.now = Math.max(now, state.now);
  return null;
}

/** @throws BatchError `bad_request` if the pieces are of two states */
function unpacked(pieces: readonly Uint8Array[]): StoredCatalog {
  try {
    return values.unpack(Buffer.concat(pieces)) as StoredCatalog;
  } catch (cause) {
    throw new BatchError('bad_request', 'another restore is under way', { cause });
  }
}
