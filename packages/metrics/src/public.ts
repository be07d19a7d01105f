// What users import as `muster/metrics`. The other packages import `index.ts`, which may change.
export {
  catalogue,
  durationBounds,
  maxLabelValues,
  metricProducer,
  MetricsSnapshot,
  openTelemetryName,
  otherValue,
  shared,
} from './index.ts';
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

// Released, but never meant for users.
export {
  /** @deprecated */ addGrowth,
  /** @deprecated */ Counter,
  /** @deprecated */ Family,
  /** @deprecated */ GrowthReport,
  /** @deprecated */ Histogram,
  /** @deprecated */ Registry,
  /** @deprecated */ sources,
} from './index.ts';
