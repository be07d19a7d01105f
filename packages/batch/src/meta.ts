import { isInteger } from '@muster/base';
import type { ColumnPlaces, Located } from './catalog/ops.ts';
import { countOf, eachOf, runsOf, sliceRuns, type Runs } from './catalog/runs.ts';
import { BatchError } from './errors.ts';
import { handedOut } from './some-rows.ts';

/**
 * Rows of a partition, and where their cells are, without the cells themselves. It is plain data, so it can travel to a
 * job, which reads the columns that it needs. The functions of the same name cut and join it.
 */
export interface BatchMeta extends Located {
  readonly partition: string;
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

const wrong = (detail: string): BatchError => new BatchError('bad_request', detail);

function mustShare(metas: readonly BatchMeta[]): BatchMeta {
  const [first] = metas;
  if (first === undefined) throw wrong('there is nothing to join');
  const other = metas.find(({ partition }) => partition !== first.partition);
  if (other !== undefined) throw wrong(`rows of "${first.partition}" and "${other.partition}" cannot be joined`);
  return first;
}

const notesOf = (metas: readonly BatchMeta[]): Pick<BatchMeta, 'notes'> =>
  metas.some(({ notes }) => notes) ? { notes: Object.assign({}, ...metas.map(({ notes }) => notes)) } : {};

/** What can be done with rows without reading them. Nothing changes its arguments. */
export const BatchMeta = {
  /** The number of rows. */
  count: ({ rows }: BatchMeta): number => countOf(rows),

  /** The rows, in order. */
  rows: ({ rows }: BatchMeta): number[] => [...eachOf(rows)],

  /** Row numbers as a meta has them: `[first, count, …]`. */
  runs: (rows: Iterable<number>): Runs => handedOut({ rows: runsOf(rows) }).rows,

  /** The rows from `start` to before `end`, counted from 0. */
  slice(meta: BatchMeta, start: number, end: number = countOf(meta.rows)): BatchMeta {
    const columns = meta.columns.map((column) => ({ ...column, blocks: slicePlaces(column.blocks, start, end) }));
    return handedOut({ ...meta, rows: sliceRuns(meta.rows, start, end), columns });
  },

  /** The same rows with only these columns. @throws BatchError `bad_request` if one is missing */
  select(meta: BatchMeta, names: readonly string[]): BatchMeta {
    const columns = names.map((name) => {
      const found = meta.columns.find((column) => column.name === name);
      if (found === undefined) throw wrong(`these rows have no column "${name}"`);
      return found;
    });
    return { ...meta, columns };
  },

  /** Cuts the rows into `count` parts whose sizes differ by one at most. */
  chunk(meta: BatchMeta, count: number): BatchMeta[] {
    if (!isInteger(count, 1)) throw wrong(`the number of parts must be 1 or more; got ${count}`);
    const all = countOf(meta.rows);
    const start = (at: number): number => Math.floor((at * all) / count);
    return Array.from({ length: count }, (_, at) => BatchMeta.slice(meta, start(at), start(at + 1)));
  },

  /** Puts rows into another order. `order` names each row by its place in `meta`, once. */
  reorder(meta: BatchMeta, order: readonly number[]): BatchMeta {
    const rows = [...eachOf(meta.rows)];
    const isOrder = order.length === rows.length && new Set(order).size === rows.length;
    if (!isOrder || order.some((at) => rows[at] === undefined)) throw wrong('the order must name each row once');
    const columns = meta.columns.map((column) => {
      const blocks = [...blocksIn(column.blocks)];
      return { ...column, blocks: placesOf(order.map((at) => blocks[at] as number)) };
    });
    return handedOut({ ...meta, rows: runsOf(order.map((at) => rows[at] as number)), columns });
  },

  /** Joins different rows that have the same columns. */
  concat(metas: readonly BatchMeta[]): BatchMeta {
    const first = mustShare(metas);
    const columns = first.columns.map((column): ColumnPlaces => {
      const parts = metas.map(({ columns }) => columns.find(({ name }) => name === column.name));
      const whole = parts.filter((part) => part !== undefined);
      if (whole.length < parts.length) throw wrong(`some of these rows have no column "${column.name}"`);
      const width = whole.every((part) => part.width === column.width) ? column.width : -1;
      return { ...column, width, blocks: placesOf(whole.flatMap(({ blocks }) => [...blocksIn(blocks)])) };
    });
    const rows = runsOf(metas.flatMap((meta) => [...eachOf(meta.rows)]));
    return handedOut({ ...first, rows, columns, ...notesOf(metas) });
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
