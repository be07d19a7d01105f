import { isInteger, shown } from '@muster/base';
import type { ColumnPlaces, Located } from './catalog/ops.ts';
import { countOf, eachOf, runsOf, sliceRuns, type Runs } from './catalog/runs.ts';
import { BatchError, unclearRows } from './errors.ts';
import { namesFrom } from './options.ts';
import { counted, handedOut, isUncounted, numbersFor, originOf, runsFrom } from './some-rows.ts';

/**
 * Rows of a partition, and where their cells are, without the cells themselves. It is plain data, so you can pass it to a
 * job, which reads the columns that it needs. The functions of the same name cut and join it.
 */
export interface BatchMeta extends Located {
  readonly partition: string;
  /** The number of rows, in a meta without columns. */
  readonly count?: number;
}

/** The block of each row. */
function* blocksIn(places: Runs): Generator<number, void> {
  for (let at = 0; at < places.length; at += 2)
    for (let left = places[at + 1] as number; left > 0; left -= 1) yield places[at] as number;
}

function placesOf(blocks: Iterable<number>): number[] {
  const places: number[] = [];
  for (const block of blocks)
    if (places.at(-2) === block) (places[places.length - 1] as number) += 1;
    else places.push(block, 1);
  return places;
}

function slicePlaces(places: Runs, start: number, end: number): number[] {
  const part: number[] = [];
  for (let at = 0, passed = 0; at < places.length && passed < end; at += 2) {
    const count = places[at + 1] as number;
    const left = Math.min(end, passed + count) - Math.max(start, passed);
    if (left > 0) part.push(places[at] as number, left);
    passed += count;
  }
  return part;
}

/** Resolves an index as `Array.slice` does: fractions are cut off, and negative indexes count from the end. */
function placeIn({ rows }: BatchMeta, place: number): number {
  const whole = Math.trunc(place);
  if (Number.isNaN(whole)) throw wrong(`a place among rows must be a number; got ${shown(place)}`);
  return whole < 0 ? Math.max(0, countOf(rows) + whole) : whole;
}

const wrong = (detail: string): BatchError => new BatchError('bad_request', detail);

/** @throws BatchError `bad_request` */
function checked(meta: BatchMeta, parts: readonly (keyof BatchMeta)[] = ['rows', 'columns']): BatchMeta {
  if (parts.every((part) => Array.isArray((meta as BatchMeta | undefined)?.[part]))) return meta;
  throw wrong(`${shown(meta)} is no meta; pass what put or list has returned, or the meta of a claim`);
}

/** A copy, since callers may change theirs while cells are read. @throws BatchError `bad_request` */
export function ownMeta(meta: BatchMeta): BatchMeta {
  const rows = runsFrom(checked(meta));
  return { ...meta, rows, columns: meta.columns.map((column) => ({ ...column, blocks: [...column.blocks] })) };
}

function mustShare(metas: readonly BatchMeta[]): BatchMeta {
  if (!Array.isArray(metas)) throw wrong(`metas are joined as one list; got ${shown(metas)}`);
  const [first] = (metas as readonly BatchMeta[]).map((meta) => checked(meta));
  if (first === undefined) throw wrong('there is nothing to join');
  const other = metas.find(({ partition }) => partition !== first.partition);
  if (other !== undefined) throw wrong(`rows of "${first.partition}" and "${other.partition}" cannot be joined`);
  return first;
}

const notesOf = (metas: readonly BatchMeta[]): Pick<BatchMeta, 'notes'> =>
  metas.some(({ notes }) => notes) ? { notes: Object.assign({}, ...metas.map(({ notes }) => notes)) } : {};

/** Functions that cut and join rows without reading them. None changes its arguments. */
export const BatchMeta = {
  /** The number of rows. */
  count: (meta: BatchMeta): number => countOf(checked(meta, ['rows']).rows),

  /** The rows, in order. */
  rows: (meta: BatchMeta): number[] =>
    numbersFor([...eachOf(checked(meta, ['rows']).rows)], meta.partition, originOf(meta)?.holder),

  /** Row numbers as a meta has them: `[first, count, …]`. */
  runs(rows: Iterable<number>): Runs {
    const runs = runsFrom(rows);
    // No earlier build took a meta here.
    if (isUncounted(runs)) throw unclearRows('an object with rows and an empty list of columns');
    return handedOut({ rows: runs }).rows;
  },

  /** The rows from `start` to before `end`, counted as `slice` of a list does. */
  slice(meta: BatchMeta, start: number = 0, end: number = Infinity): BatchMeta {
    const [from, to] = [placeIn(checked(meta), start), placeIn(meta, end)];
    const columns = meta.columns.map((column) => ({ ...column, blocks: slicePlaces(column.blocks, from, to) }));
    return handedOut({ ...meta, rows: sliceRuns(meta.rows, from, to), columns }, originOf(meta)?.holder);
  },

  /** The same rows with only these columns. @throws BatchError `bad_request` if one is missing */
  select(meta: BatchMeta, names: readonly string[]): BatchMeta {
    checked(meta);
    const columns = namesFrom(names).map((name) => {
      const found = meta.columns.find((column) => column.name === name);
      if (found === undefined) throw wrong(`these rows have no column "${name}"`);
      return found;
    });
    return counted({ ...meta, columns });
  },

  /** Cuts the rows into `count` parts whose sizes differ by one at most. */
  chunk(meta: BatchMeta, count: number): BatchMeta[] {
    if (!isInteger(count, 1)) throw wrong(`the number of parts must be 1 or more; got ${count}`);
    const all = BatchMeta.count(meta);
    const start = (at: number): number => Math.floor((at * all) / count);
    return Array.from({ length: count }, (_, at) => BatchMeta.slice(meta, start(at), start(at + 1)));
  },

  /** Puts rows into another order. `order` names each row by its place in `meta`, once. */
  reorder(meta: BatchMeta, order: readonly number[]): BatchMeta {
    const rows = BatchMeta.rows(checked(meta));
    const isOrder = order?.length === rows.length && new Set(order).size === rows.length;
    if (!isOrder || order.some((at) => rows[at] === undefined)) throw wrong('the order must name each row once');
    const columns = meta.columns.map((column) => {
      const blocks = [...blocksIn(column.blocks)];
      return { ...column, blocks: placesOf(Array.from(order, (at) => blocks[at] as number)) };
    });
    return handedOut(
      { ...meta, rows: runsOf(Array.from(order, (at) => rows[at] as number)), columns },
      originOf(meta)?.holder,
    );
  },

  /** Joins different rows that have the same columns. */
  concat(all: readonly BatchMeta[]): BatchMeta {
    const any = mustShare(all);
    // A meta without rows may be older than the columns and their types.
    const metas = all.filter(({ rows }) => rows.length > 0);
    const [first = any] = metas;
    const isNew = ({ name }: ColumnPlaces): boolean => !first.columns.some((column) => column.name === name);
    const more = metas.flatMap(({ columns }) => columns.filter(isNew));
    const columns = [...first.columns, ...more].map((column): ColumnPlaces => {
      const parts = metas.map(({ columns }) => columns.find(({ name }) => name === column.name));
      const whole = parts.filter((part) => part !== undefined);
      if (whole.length < parts.length) throw wrong(`some of these rows have no column "${column.name}"`);
      const width = whole.every((part) => part.width === column.width) ? column.width : -1;
      return { ...column, width, blocks: placesOf(whole.flatMap(({ blocks }) => [...blocksIn(blocks)])) };
    });
    const [one, ...others] = new Set(metas.map((meta) => originOf(meta)?.holder));
    const isOneTask = one !== undefined && others.every((other) => other?.task === one.task);
    const holder = others.length === 0 ? one : isOneTask ? { task: one.task } : undefined;
    const rows = runsOf(metas.flatMap((meta) => [...eachOf(meta.rows)]));
    return handedOut({ ...first, rows, columns, ...notesOf(metas) }, holder);
  },

  /** Joins different columns of the same rows. If a column is in several, the last one counts. */
  union(metas: readonly BatchMeta[]): BatchMeta {
    const first = mustShare(metas);
    if (metas.some(({ rows }) => rows.join() !== first.rows.join()))
      throw wrong('columns can be joined only for the same rows');
    const columns = new Map(metas.flatMap(({ columns }) => columns.map((column) => [column.name, column] as const)));
    return { ...first, columns: [...columns.values()], ...notesOf(metas) };
  },
} as const;
