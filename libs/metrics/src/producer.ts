// Adapts Muster's metrics to the `MetricProducer` interface of the OpenTelemetry SDK, without importing the SDK.
import type { MetricName } from './catalogue.ts';
import { catalogue } from './catalogue.ts';
import type { HistogramValue } from './instruments.ts';
import type { MetricFamily, MetricSample } from './registry.ts';

/** Seconds and nanoseconds since 1970. */
type HrTime = [number, number];

interface Moment {
  readonly time: HrTime;
  readonly nanoseconds: bigint;
}

interface DataPoint<Value> {
  readonly startTime: HrTime;
  readonly endTime: HrTime;
  /** The SDK replaces the two above with these from version 3 on. */
  readonly startTimeUnixNano: bigint;
  readonly endTimeUnixNano: bigint;
  readonly attributes: Record<string, string>;
  readonly value: Value;
}

interface Descriptor {
  readonly name: string;
  readonly description: string;
  readonly unit: string;
  readonly valueType: typeof double;
}

interface Buckets {
  readonly buckets: { readonly boundaries: number[]; readonly counts: number[] };
  readonly sum: number;
  readonly count: number;
}

type MetricData = { readonly descriptor: Descriptor; readonly aggregationTemporality: typeof cumulative } & (
  | {
      readonly dataPointType: typeof pointTypes.counter;
      readonly isMonotonic: true;
      readonly dataPoints: DataPoint<number>[];
    }
  | { readonly dataPointType: typeof pointTypes.gauge; readonly dataPoints: DataPoint<number>[] }
  | { readonly dataPointType: typeof pointTypes.histogram; readonly dataPoints: DataPoint<Buckets>[] }
);

/** The SDK uses its own resource. */
interface NoResource {
  readonly attributes: Record<string, never>;
  merge(other: unknown): NoResource;
  getRawAttributes(): [];
}

/** The interface that readers of the OpenTelemetry SDK accept as one of their `metricProducers`. */
export interface OpenTelemetryProducer {
  collect(): Promise<{
    readonly resourceMetrics: {
      readonly resource: NoResource;
      readonly scopeMetrics: { readonly scope: { readonly name: string }; readonly metrics: MetricData[] }[];
    };
    readonly errors: unknown[];
  }>;
}

/** The numbers of the SDK's enumerations. */
const cumulative = 1;
const double = 1;
const pointTypes = { histogram: 0, gauge: 2, counter: 3 } as const;

const noResource: NoResource = { attributes: {}, merge: () => noResource, getRawAttributes: () => [] };

/**
 * Lets the OpenTelemetry SDK read the metrics of a cluster or node with its own ones.
 * @example
 * new PeriodicExportingMetricReader({ exporter, metricProducers: [metricProducer(cluster)] });
 */
export function metricProducer(source: {
  metrics(): { readonly families: readonly MetricFamily[] };
}): OpenTelemetryProducer {
  return {
    async collect() {
      const span = { begin: moment(performance.timeOrigin), end: moment(performance.timeOrigin + performance.now()) };
      const metrics = source.metrics().families.map((family) => dataOf(family, span));
      return {
        resourceMetrics: { resource: noResource, scopeMetrics: [{ scope: { name: 'muster' }, metrics }] },
        errors: [],
      };
    },
  };
}

/**
 * The name that fits OpenTelemetry's conventions: words with dots, without the unit and `total`. The unit stays where it
 * tells two metrics apart.
 */
export function openTelemetryName(name: MetricName): string {
  const plain = name.replace(/_total$/, '');
  const unitless = plain.replace(/_(seconds|bytes)$/, '');
  return (unitless in catalogue ? plain : unitless).replaceAll('_', '.');
}

interface Span {
  readonly begin: Moment;
  readonly end: Moment;
}

function dataOf({ name, type, help, samples }: MetricFamily, span: Span): MetricData {
  // Not `1`: to Prometheus, a gauge with that unit is a ratio.
  const unit = name.includes('_seconds') ? 's' : name.includes('_bytes') ? 'By' : '';
  const base = {
    descriptor: { name: openTelemetryName(name), description: help, unit, valueType: double },
    aggregationTemporality: cumulative,
  } as const;
  if (type === 'histogram') {
    const dataPoints = samples.map((sample) => pointOf(sample, span, bucketsOf(sample.value as HistogramValue)));
    return { ...base, dataPointType: pointTypes.histogram, dataPoints };
  }
  const dataPoints = samples.map((sample) => pointOf(sample, span, sample.value as number));
  if (type === 'gauge') return { ...base, dataPointType: pointTypes.gauge, dataPoints };
  return { ...base, dataPointType: pointTypes.counter, isMonotonic: true, dataPoints };
}

function pointOf<Value>({ labels }: MetricSample, { begin, end }: Span, value: Value): DataPoint<Value> {
  return {
    startTime: begin.time,
    endTime: end.time,
    startTimeUnixNano: begin.nanoseconds,
    endTimeUnixNano: end.nanoseconds,
    attributes: Object.fromEntries(Object.entries(labels).map(([label, text]) => [label.replaceAll('_', '.'), text])),
    value,
  };
}

function bucketsOf({ bounds, counts, sum, count }: HistogramValue): Buckets {
  return { buckets: { boundaries: [...bounds], counts: [...counts] }, sum, count };
}

function moment(ms: number): Moment {
  const seconds = Math.floor(ms / 1_000);
  const rest = Math.floor((ms - seconds * 1_000) * 1e6);
  return { time: [seconds, rest], nanoseconds: BigInt(seconds) * 1_000_000_000n + BigInt(rest) };
}
