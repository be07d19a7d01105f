// Converts the state of a pipeline's catalog to plain data and back, for the actor's snapshots and for checkpoints.

import type { CatalogState, Claim, Put, Room } from './state.ts';
import type { ColumnForm, Mark, PartitionOptions, UnitList } from './ops.ts';
import { pageRows, pageWords } from './bits.ts';
import type { Page, Partition } from './partition.ts';
import type { Runs } from './runs.ts';
import { Task, type SetAside, type Step } from './task.ts';

interface StoredTask {
  readonly name: string;
  readonly columns: readonly number[];
  readonly writes?: readonly number[];
  readonly claimed: number;
  readonly done: number;
  readonly pages: readonly (readonly [number: number, since: number])[];
  readonly words: Uint32Array;
  readonly version: number;
  readonly resetAt?: number;
  readonly state?: unknown;
  readonly isStateOld?: boolean;
  readonly hasPassed?: boolean;
  readonly steps: readonly (readonly [string, Step])[];
  readonly failures: readonly (readonly [number, number])[];
  readonly setAside: readonly (readonly [number, SetAside])[];
}

interface StoredPartition {
  readonly name: string;
  readonly options: PartitionOptions;
  readonly next: number;
  readonly writing: number;
  readonly bytes: number;
  readonly isFinished: boolean;
  readonly columns: readonly (readonly [string, ColumnForm | undefined])[];
  readonly tokens: readonly (readonly [string, Runs])[];
  readonly tags: readonly (readonly [string, unknown])[];
  readonly pages: readonly number[];
  /** A bit for each row, page after page. */
  readonly live: Uint32Array;
  /** The cells of each column, page after page. Undefined: it has none. */
  readonly cells: readonly (Float64Array | undefined)[];
  readonly tasks: readonly StoredTask[];
}

/** The state of a catalog as plain data. A later build adds fields, and reads those of this version. */
export interface StoredCatalog {
  readonly version: 1;
  readonly born: string;
  readonly storage: string;
  readonly units?: UnitList | undefined;
  readonly copies?: number | undefined;
  readonly saved?: CatalogState['saved'];
  readonly mark?: Mark | undefined;
  /** Absent: true. */
  readonly hasOldMetas?: boolean;
  readonly loading?: readonly Uint8Array[];
  readonly removed?: readonly (readonly [string, number])[];
  readonly forgotten?: number;
  readonly now: number;
  readonly nextId: number;
  readonly nextBlock: number;
  readonly puts: readonly (readonly [number, Put])[];
  readonly claims: readonly (readonly [number, Claim])[];
  readonly rooms?: readonly (readonly [number, Room])[];
  readonly garbage: readonly (readonly [number, number])[];
  readonly notes: readonly (readonly [number, string])[];
  readonly failed: readonly number[];
  readonly blocks: Float64Array;
  readonly partitions: readonly StoredPartition[];
}

/** Copies the whole state, so that the catalog can go on while the copy is written. */
export function snapshotOf(catalog: CatalogState): StoredCatalog {
  const { born, storage, units, copies, saved, mark, loading, now, nextId, nextBlock } = catalog;
  return {
    version: 1,
    born,
    storage,
    ...(units && { units }),
    ...(copies !== undefined && { copies }),
    ...(saved && { saved }),
    ...(mark && { mark }),
    hasOldMetas: catalog.hasOldMetas,
    loading,
    removed: [...catalog.removed],
    now,
    nextId,
    nextBlock,
    puts: [...catalog.puts],
    claims: [...catalog.claims].map(([id, claim]) => [id, { ...claim }]),
    rooms: [...catalog.rooms].map(([id, room]) => [id, { ...room }]),
    garbage: [...catalog.garbage],
    notes: [...catalog.blocks.notes],
    failed: [...catalog.failed],
    forgotten: catalog.forgotten,
    blocks: catalog.blocks.snapshot(),
    partitions: [...catalog.partitions.values()].map(storedPartition),
  };
}

function storedPartition(partition: Partition): StoredPartition {
  const { name, options, next, writing, bytes, isFinished } = partition;
  const pages = [...partition.pages];
  const live = new Uint32Array(pages.length * pageWords);
  pages.forEach(([, page], at) => live.set(page.live, at * pageWords));
  const cells = partition.columns.map((_, column) => {
    if (pages.every(([, page]) => page.cells[column] === undefined)) return undefined;
    const all = new Float64Array(pages.length * pageRows);
    pages.forEach(([, page], at) => all.set(page.cells[column] ?? [], at * pageRows));
    return all;
  });
  return {
    name,
    options,
    next,
    writing,
    bytes,
    isFinished,
    columns: partition.columns.map(({ name: own, form, arrow }) => [own, form && arrow ? { ...form, arrow } : form]),
    tokens: [...partition.tokens],
    tags: [...partition.tags],
    pages: pages.map(([number]) => number),
    live,
    cells,
    tasks: [...partition.tasks.values()].map((task) => ({
      name: task.name,
      columns: task.columns,
      writes: [...task.writes],
      claimed: task.claimed,
      done: task.done,
      pages: task.pages,
      words: task.snapshot(),
      version: task.version,
      resetAt: task.resetAt,
      state: task.state,
      ...(task.isStateOld && { isStateOld: true }),
      ...(task.hasPassed && { hasPassed: true }),
      steps: [...task.steps],
      failures: [...task.failures],
      setAside: [...task.setAside],
    })),
  };
}

/** Gives an empty catalog the state of a snapshot. */
export function restoreInto(catalog: CatalogState, stored: StoredCatalog): void {
  const { born, storage, units, copies, saved, mark, loading = [], now, nextId, nextBlock } = stored;
  Object.assign(catalog, { born, storage, units, copies, saved, mark, loading, now, nextId, nextBlock });
  catalog.hasOldMetas ||= stored.hasOldMetas ?? true;
  catalog.blocks.restore(stored.blocks);
  for (const [block, note] of stored.notes) catalog.blocks.notes.set(block, note);
  for (const [block, from] of stored.garbage) catalog.garbage.set(block, from);
  for (const id of stored.failed) catalog.failed.add(id);
  catalog.forgotten = stored.forgotten ?? 0;
  for (const each of stored.partitions) restorePartition(catalog.partition(each.name), each);
  for (const [name, next] of stored.removed ?? []) catalog.removed.set(name, next);
  for (const [id, put] of stored.puts) {
    catalog.puts.set(id, put);
    catalog.watch(id, put.until);
  }
  for (const [id, claim] of stored.claims) {
    catalog.claims.set(id, { ...claim });
    catalog.watch(id, claim.until);
  }
  for (const [id, room] of stored.rooms ?? []) {
    catalog.rooms.set(id, { ...room });
    catalog.watch(id, room.until);
  }
}

function restorePartition(partition: Partition, stored: StoredPartition): void {
  const { options, next, writing, bytes, isFinished } = stored;
  Object.assign(partition, { options, next, writing, bytes, isFinished });
  for (const [name, form] of stored.columns) {
    partition.column(name);
    if (form !== undefined) partition.takeForm(form);
  }
  for (const [token, rows] of stored.tokens) partition.tokens.set(token, rows);
  for (const [token, tags] of stored.tags) partition.tags.set(token, tags);
  stored.pages.forEach((number, at) => {
    const live = stored.live.slice(at * pageWords, (at + 1) * pageWords);
    const cells = stored.cells.map((all) => all?.slice(at * pageRows, (at + 1) * pageRows));
    const page: Page = { live, cells, rows: 0 };
    partition.pages.set(number, page);
  });
  partition.count();
  for (const each of stored.tasks) {
    const task = new Task(each.name, each.columns);
    task.restore(each.pages, each.words);
    for (const column of each.writes ?? []) task.writes.add(column);
    task.claimed = each.claimed;
    task.done = each.done;
    task.version = each.version;
    task.resetAt = each.resetAt ?? 0;
    task.state = each.state;
    task.isStateOld = each.isStateOld ?? false;
    for (const [key, step] of each.steps) task.steps.set(key, step);
    for (const [row, failures] of each.failures) task.failures.set(row, failures);
    for (const [row, aside] of each.setAside) task.setAside.set(row, aside);
    partition.tasks.set(task.name, task);
    partition.offerAll(task);
    task.hasPassed = each.hasPassed ?? false;
  }
}
