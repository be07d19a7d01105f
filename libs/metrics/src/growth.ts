// Moves metrics between processes: `GrowthReport` writes what has changed as JSON, and `addGrowth` validates such a
// report and adds it to the receiver's registry.
import type { MetricName } from './catalogue.ts';
import { catalogue } from './catalogue.ts';
import type { HistogramValue } from './instruments.ts';
import { durationBounds } from './instruments.ts';
import type { Reading, Registry } from './registry.ts';

/**
 * By how much a series has grown: its metric, the values of its labels, and a number or new observations. Of a gauge: its value.
 */
type Growth = readonly [name: MetricName, labels: readonly string[], by: number | Observations];
type Observations = Pick<HistogramValue, 'counts' | 'sum'>;

/** Counters and histograms in one report. Others are in the next one. */
const maxGrowths = 500;
/** Gauges in one report. Others are left out. */
const maxGauges = 1_500;
/** Characters of a report, which the other process must not take long to read. */
const maxLength = 2 ** 18;

/** Reports by how much the series of a registry have grown, so that another process can add that to its own. */
export class GrowthReport {
  readonly #registry: Registry;
  readonly #told: Map<string, number | Observations> = new Map();
  /** The gauges of the last report. */
  #gauges = '[]';

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** Returns the growth since the last call, and all gauges, as JSON. Undefined: nothing has changed. */
  next(): string | undefined {
    const series = this.#registry
      .collect()
      .flatMap(({ name, type, samples }) => samples.map((sample) => ({ name, type, ...sample })));
    const gauges = series
      .filter(({ type }) => type === 'gauge')
      .slice(0, maxGauges)
      .map(({ name, labels, value }): Growth => [name, valuesOf(name, labels), value]);
    const growths: Growth[] = [];
    for (const { name, type, labels, value } of series) {
      const values = valuesOf(name, labels);
      const key = [name, ...values].join('\n');
      const by = type === 'gauge' ? undefined : difference(value, this.#told.get(key));
      if (by === undefined || growths.length === maxGrowths) continue;
      this.#told.set(key, value);
      growths.push([name, values, by]);
    }
    const shown = JSON.stringify(gauges);
    if (growths.length === 0 && shown === this.#gauges) return undefined;
    this.#gauges = shown;
    return JSON.stringify([...gauges, ...growths]);
  }
}

function valuesOf(name: MetricName, labels: Readonly<Record<string, string>>): string[] {
  return catalogue[name].labels.map((label) => labels[label] ?? '');
}

function difference(
  now: number | Observations,
  before: number | Observations | undefined,
): number | Observations | undefined {
  if (typeof now === 'number') return now - (typeof before === 'number' ? before : 0) || undefined;
  const { counts, sum } = typeof before === 'object' ? before : { counts: [], sum: 0 };
  const more = now.counts.map((count, at) => count - (counts[at] ?? 0));
  return more.some((count) => count > 0) ? { counts: more, sum: now.sum - sum } : undefined;
}

/** Labels are names, not texts. */
const maxLabelLength = 256;

/**
 * Adds a report to the registry of this process. User code may have written it, so only valid growth of shared metrics
 * is accepted, and anything else is ignored. `from` identifies the other process: its gauges hold until its next
 * report, or `registry.reported(from, [])`.
 */
export function addGrowth(registry: Registry, report: string, from: object = registry): void {
  const gauges: Reading[] = [];
  for (const growth of report.length > maxLength ? [] : growthsIn(report)) {
    if (!Array.isArray(growth)) continue;
    const [name, labels, by] = growth as unknown[];
    if (!isShared(name) || !areLabelsOf(name, labels)) continue;
    const { type } = catalogue[name];
    if (type === 'counter' && isAmount(by))
      registry
        .counter(name as never)
        .of(...(labels as never))
        .add(by);
    else if (type === 'histogram' && areObservations(by))
      registry
        .histogram(name as never)
        .of(...(labels as never))
        .merge(by);
    else if (type === 'gauge' && isAmount(by) && gauges.length < maxGauges)
      gauges.push({ name: name as Reading['name'], labels, value: by });
  }
  registry.reported(from, gauges);
}

function growthsIn(report: string): readonly unknown[] {
  try {
    const growths = JSON.parse(report) as unknown;
    return Array.isArray(growths) ? growths : [];
  } catch {
    return [];
  }
}

function isShared(name: unknown): name is MetricName {
  return typeof name === 'string' && Object.hasOwn(catalogue, name) && catalogue[name as MetricName].of === 'shared';
}

function areLabelsOf(name: MetricName, labels: unknown): labels is string[] {
  const isLabel = (value: unknown): boolean => typeof value === 'string' && value.length <= maxLabelLength;
  return Array.isArray(labels) && labels.length === catalogue[name].labels.length && labels.every(isLabel);
}

function isAmount(value: unknown): value is number {
  return typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER;
}

function areObservations(value: unknown): value is Observations {
  const { counts, sum } = (value ?? {}) as Partial<Observations>;
  return (
    Array.isArray(counts) && counts.length === durationBounds.length + 1 && counts.every(isAmount) && isAmount(sum)
  );
}
