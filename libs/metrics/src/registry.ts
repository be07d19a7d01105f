// The registry in which a node, coordinator or library records its metrics, and from which a scrape collects them.
import type { LabelValues, MetricName, MetricType, NameOf } from './catalogue.ts';
import { catalogue } from './catalogue.ts';
import { Family } from './family.ts';
import type { HistogramValue } from './instruments.ts';
import { Counter, Histogram, joined } from './instruments.ts';

/** The value of a metric for one set of labels. */
export interface MetricSample {
  /** Without labels that have no value. */
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number | HistogramValue;
}

/** A metric with all its samples. */
export interface MetricFamily {
  readonly name: MetricName;
  readonly type: MetricType;
  readonly help: string;
  readonly samples: readonly MetricSample[];
}

/** One series of a metric that is read on demand: the values of its labels, followed by its value. */
export type Observation<Name extends MetricName> = readonly [
  ...LabelValues<Name>,
  value: Name extends NameOf<'histogram'> ? HistogramValue : number,
];

/** The last value of a gauge of another process. */
export interface Reading {
  readonly name: NameOf<'gauge'>;
  /** The values of its labels. */
  readonly labels: readonly string[];
  readonly value: number;
}

type Read = () => Iterable<readonly [...(readonly string[]), number | HistogramValue]> | number | undefined;

/** The metrics of one node, coordinator or library. Nothing happens between two scrapes, except that counters grow. */
export class Registry {
  readonly #families: Map<MetricName, Family<Counter | Histogram>> = new Map();
  readonly #observed: Map<MetricName, Read[]> = new Map();
  readonly #elsewhere: Map<object, readonly Reading[]> = new Map();

  counter<Name extends NameOf<'counter'>>(name: Name): Family<Counter, LabelValues<Name>> {
    return this.#family(name, () => new Counter()) as Family<Counter, LabelValues<Name>>;
  }

  histogram<Name extends NameOf<'histogram'>>(name: Name): Family<Histogram, LabelValues<Name>> {
    return this.#family(name, () => new Histogram()) as Family<Histogram, LabelValues<Name>>;
  }

  /**
   * Reads values at each scrape. Several readers of one metric add up. Undefined: there is no value now. A metric without labels
   * is one number.
   */
  observed<Name extends MetricName>(
    name: Name,
    read: () => Iterable<Observation<Name>> | (LabelValues<Name> extends readonly [] ? number | undefined : never),
  ): void {
    this.#observed.set(name, [...(this.#observed.get(name) ?? []), read as Read]);
  }

  /** Replaces the gauges that another process has reported. `process`: any object that identifies it. */
  reported(process: object, readings: readonly Reading[]): void {
    if (readings.length === 0) this.#elsewhere.delete(process);
    else this.#elsewhere.set(process, readings);
  }

  /** All metrics as they are now, in the order of the catalogue. */
  collect(): MetricFamily[] {
    return (Object.keys(catalogue) as MetricName[]).flatMap((name) => {
      const samples = this.#samples(name);
      const { type, help } = catalogue[name];
      return samples.length === 0 ? [] : { name, type, help, samples };
    });
  }

  #family(name: MetricName, make: () => Counter | Histogram): Family<Counter | Histogram> {
    const family = this.#families.get(name) ?? new Family(make);
    this.#families.set(name, family);
    return family;
  }

  #samples(name: MetricName): MetricSample[] {
    const found = new Family<{ value?: number | HistogramValue }>(() => ({}));
    const add = (values: readonly string[], value: number | HistogramValue): void => {
      const sample = found.of(...values);
      sample.value = sum(sample.value, value);
    };
    for (const [values, { value }] of this.#families.get(name) ?? []) add(values, value);
    for (const read of this.#observed.get(name) ?? []) {
      const seen = read();
      if (typeof seen === 'number') add([], seen);
      else for (const one of seen ?? []) add(one.slice(0, -1) as string[], one.at(-1) as number | HistogramValue);
    }
    for (const readings of this.#elsewhere.values())
      for (const { name: theirs, labels: values, value } of readings) if (theirs === name) add(values, value);
    const { labels } = catalogue[name];
    return Array.from(found, ([values, { value = 0 }]) => ({ labels: named(labels, values), value }));
  }
}

function sum(one: number | HistogramValue | undefined, other: number | HistogramValue): number | HistogramValue {
  if (typeof one === 'object' && typeof other === 'object') return joined(one, other);
  return typeof one === 'number' && typeof other === 'number' ? one + other : other;
}

function named(labels: readonly string[], values: readonly string[]): Record<string, string> {
  return Object.fromEntries(labels.map((label, at) => [label, values[at] ?? '']).filter(([, value]) => value !== ''));
}

/**
 * The registry of this process for stores, logs, streams, pipelines, queues and workflows. Every node, service and object server
 * includes it in its metrics.
 */
export const shared: Registry = new Registry();
