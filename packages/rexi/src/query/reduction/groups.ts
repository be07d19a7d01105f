// The first step of a GROUP BY: aggregates the rows of one job into partial groups, for `partials`.
import { refuseUnknown } from '@muster/base';
import { SumColumn } from './column.ts';
import { Contested } from './extreme.ts';
import type { Tally } from './frequent.ts';
import { piecesOfTally } from './frequent.ts';
import type { Dialect, GroupPart } from './group-columns.ts';
import { GroupColumns } from './group-columns.ts';
import type { GroupKey } from './keys.ts';
import type { Measure } from './measures.ts';
import { summands } from './measures.ts';
import type { Best } from './top.ts';
import { piecesOf, rowWeight, settled } from './top.ts';

/** Defines groups and their measures. */
export interface Grouping<Row, Key extends GroupKey, Results> {
  /** Returns the key of a row. Default: all rows form one group with the key `[]`. */
  readonly by?: (row: Row) => Key;
  /** The measures of each group, by name. */
  readonly of: { readonly [Name in keyof Results]: Measure<Row, Results[Name]> };
  /** Set by `muster/sql`, so that `where` and `orderBy` compare as the database does. */
  readonly dialect?: Dialect | undefined;
}

/** The number of groups that are weighed as a sample for all. */
const samples = 16;

/** Aggregates the rows of a job into groups by key, one row at a time. */
export class GroupTable<Row, Key extends GroupKey, Results> {
  readonly #by: (row: Row) => GroupKey;
  readonly #measures: readonly Measure<Row, unknown>[];
  readonly #summands: readonly (((row: never) => unknown) | undefined)[];
  #groups: GroupColumns;

  /** `level`: the number of key elements to use. */
  constructor(grouping: Grouping<Row, Key, Results>, level: number = Infinity) {
    refuseUnknown(grouping, ['by', 'of', 'dialect'], 'a grouping');
    const { by = () => [] as unknown as Key, of, dialect } = grouping;
    this.#by = level === Infinity ? by : (row) => by(row).slice(0, level);
    this.#measures = Object.values(of);
    this.#summands = this.#measures.map(({ add }) => summands.get(add));
    this.#groups = new GroupColumns({ names: Object.keys(of), kinds: this.#measures.map(({ is }) => is), dialect });
  }

  get size(): number {
    return this.#groups.size;
  }

  /** A generous estimate of its bytes. */
  get weight(): number {
    let weight = 0;
    for (let n = 0.5; n < samples; n += 1) weight += this.#groups.weightAt(Math.floor((n * this.size) / samples));
    return (weight * this.size) / samples;
  }

  add(row: Row): void {
    const { columns } = this.#groups;
    const at = this.#groups.indexOf(this.#by(row));
    for (let field = 0; field < columns.length; field += 1) {
      const column = columns[field] as (typeof columns)[number];
      const summand = this.#summands[field];
      if (summand !== undefined && column instanceof SumColumn) column.addValue(at, summand(row as never));
      else {
        const { cells } = column;
        const { add, begin } = this.#measures[field] as Measure<Row, unknown>;
        cells[at] = add(at < cells.length ? cells[at] : begin?.(), row);
      }
    }
  }

  /** Returns the partial groups and starts again. */
  take(): GroupPart<Key, Results>[] {
    return [...this.takeRivals(), ...this.partsOf(this.takeColumns())];
  }

  /** Leaves one plain value in each minimum and maximum, and returns partial groups with their rivals. */
  *takeRivals(): Generator<GroupPart<Key, Results>, void> {
    for (const [field, { kind, cells }] of this.#groups.columns.entries()) {
      if (kind !== 'min' && kind !== 'max') continue;
      for (let at = 0; at < cells.length; at += 1) {
        const cell = cells[at];
        if (!(cell instanceof Contested)) continue;
        cells[at] = cell.value;
        yield this.#groups.partAt(at, this.#blank().with(field, cell.rival)) as GroupPart<Key, Results>;
      }
    }
  }

  #blank(): unknown[] {
    return this.#measures.map(({ begin, empty }) => (begin === undefined ? empty : begin()));
  }

  /** Returns the partial groups as columns, and starts again. Call `takeRivals` first. */
  takeColumns(): GroupColumns {
    const groups = this.#groups;
    this.#groups = new GroupColumns(groups);
    groups.columns.forEach(({ cells }, field) => {
      for (let at = 0; at < groups.size; at += 1) if (cells[at] === undefined) cells[at] = this.#measures[field]?.empty;
    });
    return groups;
  }

  /** The rows for columns that were taken. */
  *partsOf(groups: GroupColumns): Generator<GroupPart<Key, Results>, void> {
    const large = groups.kinds.flatMap((is, field) => (is === 'top' || is === 'frequent' ? [{ is, field }] : []));
    const room = rowWeight / large.length;
    for (let at = 0; at < groups.size; at += 1) {
      const states = groups.columns.map((column) => column.stateAt(at));
      // The rows of `top` and the values of `frequent` may be too large together. The caller combines any number of parts of a group.
      const further = large.flatMap(({ is, field }) => {
        const [first, ...others] =
          is === 'top' ? piecesOf(settled(states[field] as Best), room) : piecesOfTally(states[field] as Tally, room);
        states[field] = first;
        return others.map((piece) => this.#blank().with(field, piece));
      });
      for (const each of [states, ...further]) yield groups.partAt(at, each) as GroupPart<Key, Results>;
    }
  }
}
