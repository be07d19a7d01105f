// The API that users import as `muster/metrics`. The other packages import `index.ts`, which may change.
export { metricProducer, MetricsSnapshot } from './index.ts';
export type {
  Exemplar,
  HistogramValue,
  LabelValues,
  MetricFamily,
  MetricName,
  MetricSample,
  MetricType,
  NameOf,
  Observation,
  OpenTelemetryProducer,
  TextFormat,
} from './index.ts';
