import { expect, it } from 'vitest';
import type { MetricName } from './index.ts';
import { catalogue, openTelemetryName } from './index.ts';

it('has a name of its own for each metric in OpenTelemetry', () => {
  const names = Object.keys(catalogue).map((name) => openTelemetryName(name as MetricName));
  expect(new Set(names).size).toBe(names.length);
  expect(openTelemetryName('muster_job_parked_seconds_total')).toBe('muster.job.parked');
});

it('has a name of its own for each metric in OpenMetrics, where `_total` does not belong to the name', () => {
  const names = Object.keys(catalogue).map((name) => name.replace(/_total$/, ''));
  expect(new Set(names).size).toBe(names.length);
});
