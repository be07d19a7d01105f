// The API that users import as `muster/metrics`. The other packages import `index.ts`, which may change.
export { metricProducer } from './producer.ts';
export { MetricsSnapshot } from './snapshot.ts';
export type { LabelValues, MetricName, MetricType, NameOf } from './catalogue.ts';
export type { Exemplar, HistogramValue } from './instruments.ts';
export type { OpenTelemetryProducer } from './producer.ts';
export type { MetricFamily, MetricSample, Observation } from './registry.ts';
export type { TextFormat } from './text.ts';
