// Holds one measure of a GROUP BY for all groups, as a column with one cell per group. Sums have a faster column.
import { nothing } from './exact-sum.ts';
import type { MeasureKind } from './measures.ts';
import { checkedTotal, combinerOf, resultOf } from './measures.ts';
import type { Total } from './total.ts';
import { isNarrow, totalOfBoth } from './total.ts';

/** The unit of the numbers in a column of sums: plain numbers, bigints, or decimals with this many digits behind the point. */
export type Unit = 'number' | 'bigint' | number;

export function columnOf(kind: MeasureKind): Column {
  return kind === 'sum' || kind === 'sumOrNull' ? new SumColumn(kind) : new Column(kind);
}

/** The states of one measure, with a cell for each group. */
export class Column {
  readonly kind: MeasureKind;
  readonly cells: unknown[] = [];
  unit: Unit | undefined;
  readonly #combine: ReturnType<typeof combinerOf>;

  constructor(kind: MeasureKind) {
    this.kind = kind;
    this.#combine = combinerOf(kind);
  }

  /** Adds a state, or the cell of a column that has `unit`. A new group is at the end. */
  add(at: number, cell: unknown, _unit?: Unit): void {
    this.cells[at] = at === this.cells.length ? cell : this.#combine?.(this.cells[at], cell);
  }

  stateAt(at: number): unknown {
    return this.cells[at];
  }

  resultAt(at: number): unknown {
    return this.kind === 'count' ? this.cells[at] : resultOf({ is: this.kind, state: this.stateAt(at) });
  }
}

/** Decimal texts whose digits a number holds exactly, if they have at most 15 characters. */
const shortDecimal = /^-?\d+(?:\.\d+)?$/;

/** A cell is a plain number of the column's unit for as long as that is exact, and a `Total` from then on. */
export class SumColumn extends Column {
  /** Adds the value of a row. @throws ClusterError `bad_options` if it is not numeric */
  addValue(at: number, value: unknown): void {
    if (typeof value === 'number' && !Number.isNaN(value)) return this.#addUnits(at, value, 'number');
    if (typeof value === 'bigint' && Number.isSafeInteger(Number(value)))
      return this.#addUnits(at, Number(value), 'bigint');
    if (typeof value !== 'string' || value.length > 15 || !shortDecimal.test(value))
      return this.add(at, value === null || value === undefined ? nothing : checkedTotal(value, 'sum'));
    let [units, scale] = [0, 0];
    for (let index = 0; index < value.length; index += 1) {
      const digit = value.charCodeAt(index) - 48;
      if (digit >= 0) units = 10 * units + digit;
      else if (index > 0) scale = value.length - index - 1;
    }
    this.#addUnits(at, value.startsWith('-') ? -units : units, scale);
  }

  override add(at: number, cell: unknown, unit: Unit = 'number'): void {
    if (typeof cell === 'number') return this.#addUnits(at, cell, unit);
    const total = cell as Total;
    if (isNarrow(total)) {
      if (at === this.cells.length && total.length === 0) this.cells.push(nothing);
      for (const part of total) this.#addUnits(at, part, 'number');
    } else if (total.numbers.length === 0 && Number.isSafeInteger(Number(total.exact.units)))
      this.#addUnits(at, Number(total.exact.units), total.hasTexts ? total.exact.scale : 'bigint');
    else this.cells[at] = totalOfBoth(this.stateAt(at), total);
  }

  override stateAt(at: number): Total {
    const cell = this.cells[at] ?? nothing;
    return typeof cell === 'number' ? totalOfUnits(cell, this.unit as Unit) : (cell as Total);
  }

  override resultAt(at: number): unknown {
    const cell = this.cells[at];
    if (typeof cell !== 'number' || typeof this.unit === 'number') return super.resultAt(at);
    return this.unit === 'bigint' ? BigInt(cell) : cell;
  }

  #addUnits(at: number, units: number, unit: Unit): void {
    const { cells } = this;
    const before = at === cells.length || cells[at] === nothing ? 0 : cells[at];
    this.unit ??= unit;
    if (typeof before === 'number' && unit === this.unit) {
      const sum = before + units;
      // If the sum was rounded, taking away the larger term does not leave the smaller one.
      if (sum - before === units && sum - units === before) return void (cells[at] = sum);
    }
    cells[at] = totalOfBoth(this.stateAt(at), totalOfUnits(units, unit));
  }
}

function totalOfUnits(units: number, unit: Unit): Total {
  if (unit === 'number') return [units];
  const hasTexts = unit !== 'bigint';
  return { numbers: nothing, exact: { units: BigInt(units), scale: hasTexts ? unit : 0 }, hasTexts };
}
