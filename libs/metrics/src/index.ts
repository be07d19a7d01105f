// The entry of `@muster/metrics` for the other parts.

// For services.
export { metricProducer, openTelemetryName } from './producer.ts';
export type { OpenTelemetryProducer } from './producer.ts';
export { MetricsSnapshot } from './snapshot.ts';
export type { MetricFamily, MetricSample } from './registry.ts';
export type { Exemplar, HistogramValue } from './instruments.ts';
export type { TextFormat } from './text.ts';
export { catalogue, sources } from './catalogue.ts';
export type { LabelValues, MetricName, MetricType, NameOf } from './catalogue.ts';

// For the packages that count.
export { Registry, shared } from './registry.ts';
export { addGrowth, GrowthReport } from './growth.ts';
export type { Observation } from './registry.ts';
export { Counter, durationBounds, Histogram } from './instruments.ts';
export { Family, maxLabelValues, otherValue } from './family.ts';
