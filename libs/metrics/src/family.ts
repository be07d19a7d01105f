// Keeps the series of one metric by their label values, and caps how many values a label may have.

/** The number of values that a label may have. Everything else has the value `_other`, so that sums stay right. */
export const maxLabelValues = 200;
export const otherValue = '_other';

/** All series of one metric, by the values of its labels. */
export class Family<Series, Values extends readonly string[] = readonly string[]> {
  readonly #make: () => Series;
  readonly #series: Map<string, { readonly values: readonly string[]; readonly series: Series }> = new Map();
  /** The known values of each label. */
  readonly #known: Set<string>[] = [];

  constructor(make: () => Series) {
    this.#make = make;
  }

  /** Returns the series with these values, which begins at 0 if it is new. Keep it where this would be called often. */
  of(...values: Values): Series {
    const known = this.#series.get(keyOf(values));
    if (known !== undefined) return known.series;
    const kept = values.map((value, label) => this.#keep(value, label));
    const key = keyOf(kept);
    const { series } = this.#series.get(key) ?? { series: this.#make() };
    this.#series.set(key, { values: kept, series });
    return series;
  }

  *[Symbol.iterator](): Generator<readonly [values: readonly string[], series: Series]> {
    for (const { values, series } of this.#series.values()) yield [values, series];
  }

  #keep(value: string, label: number): string {
    const known = (this.#known[label] ??= new Set());
    if (known.has(value)) return value;
    if (known.size >= maxLabelValues) return otherValue;
    known.add(value);
    return value;
  }
}

function keyOf(values: readonly string[]): string {
  return values.length === 1 ? (values[0] as string) : values.join('\n');
}
