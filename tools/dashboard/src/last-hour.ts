/** Time between two points, in ms. */
const stepMs = 5_000;
const points = 720;

/** A time series of the last hour, with a point every 5 s. Five series need 40 KB, however large the cluster is. */
export class LastHour<Name extends string> {
  readonly #at: number[] = [];
  readonly #columns: ReadonlyMap<Name, number[]>;

  constructor(names: readonly Name[]) {
    this.#columns = new Map(names.map((name) => [name, []]));
  }

  add(now: number, values: Readonly<Record<Name, number>>): void {
    const last = this.#at.at(-1);
    if (last !== undefined && now - last < stepMs) return;
    this.#at.push(Math.round(now));
    for (const [name, column] of this.#columns) column.push(values[name]);
    if (this.#at.length <= points) return;
    this.#at.shift();
    for (const column of this.#columns.values()) column.shift();
  }

  /** The points. There are none for times when no page was open. */
  read(now: number): { readonly now: number } & Readonly<Record<Name | 'at', readonly number[]>> {
    const columns = Object.fromEntries(this.#columns) as Record<Name, number[]>;
    return { now: Math.round(now), at: this.#at, ...columns };
  }
}
