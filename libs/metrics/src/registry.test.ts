import { describe, expect, it } from 'vitest';
import { durationBounds, Histogram, maxLabelValues, MetricsSnapshot, otherValue, Registry } from './index.ts';

const textOf = (registry: Registry, format?: 'openmetrics'): string =>
  new MetricsSnapshot(registry.collect()).text(format);

/** The lines with values, without those of other metrics. */
const linesOf = (registry: Registry, name: string): string[] =>
  textOf(registry)
    .split('\n')
    .filter((line) => line.startsWith(name));

describe('a registry', () => {
  it('shows counters, histograms and what it reads on demand, in the order of the catalogue', () => {
    const registry = new Registry();
    let jobs = 1;
    registry.observed('muster_objects', () => jobs);
    registry.counter('muster_jobs_ended_total').of('add', '').add(2);
    registry.counter('muster_jobs_ended_total').of('add', 'limit').add();
    jobs = 5;
    expect(textOf(registry))
      .toBe(`# HELP muster_jobs_ended_total Jobs that have ended or were refused. error_type is the code of the error, and absent after a success.
# TYPE muster_jobs_ended_total counter
muster_jobs_ended_total{muster_job="add"} 2
muster_jobs_ended_total{muster_job="add",error_type="limit"} 1
# HELP muster_objects Objects that jobs have stored on the node.
# TYPE muster_objects gauge
muster_objects 5
`);
  });

  it('returns the same series for the same values, so that it can be kept', () => {
    const family = new Registry().counter('muster_kills_total');
    expect(family.of('caller')).toBe(family.of('caller'));
    expect(family.of('caller')).not.toBe(family.of('lease'));
  });

  it('counts values of a label beyond the limit together, and loses none', () => {
    const registry = new Registry();
    const family = registry.counter('muster_job_rows_total');
    for (let n = 0; n < maxLabelValues + 50; n += 1) family.of(`job-${n}`).add();
    family.of('job-0').add();
    const lines = linesOf(registry, 'muster_job_rows_total');
    expect(lines).toHaveLength(maxLabelValues + 1);
    expect(lines[0]).toBe('muster_job_rows_total{muster_job="job-0"} 2');
    expect(lines.at(-1)).toBe(`muster_job_rows_total{muster_job="${otherValue}"} 50`);
  });

  it('adds what several readers say to what was counted', () => {
    const registry = new Registry();
    registry.counter('muster_job_parked_seconds_total').of('rows').add(2);
    registry.observed('muster_job_parked_seconds_total', () => [['rows', 0.5]]);
    registry.observed('muster_job_parked_seconds_total', () => [
      ['rows', 1],
      ['others', 1],
    ]);
    expect(linesOf(registry, 'muster_job_parked_seconds_total')).toEqual([
      'muster_job_parked_seconds_total{muster_job="rows"} 3.5',
      'muster_job_parked_seconds_total{muster_job="others"} 1',
    ]);
  });

  it('has no sample for a value that cannot be read', () => {
    const registry = new Registry();
    registry.observed('process_open_fds', () => undefined);
    expect(linesOf(registry, 'process_open_fds')).toEqual([]);
  });

  it('escapes what would end a label or a line', () => {
    const registry = new Registry();
    registry.observed('muster_node_info', () => [['a"b\\c\nd', '1', 1]]);
    expect(linesOf(registry, 'muster_node_info')).toEqual([
      'muster_node_info{muster_node="a\\"b\\\\c\\nd",version="1"} 1',
    ]);
  });
});

describe('a histogram', () => {
  it('counts a duration in the first bucket whose bound it does not exceed', () => {
    const histogram = new Histogram();
    for (const ms of [0, 1, 1.1, 6_000, 6_001, 4_000_000]) histogram.observe(ms);
    const { counts, count, sum, bounds } = histogram.value;
    const full = counts.flatMap((n, at) => (n > 0 ? [[bounds[at] ?? Infinity, n]] : []));
    expect(full).toEqual([
      [0.001, 2],
      [0.0025, 1],
      [6, 1],
      [15, 1],
      [Infinity, 1],
    ]);
    expect([count, sum]).toEqual([6, 4_012.0031]);
  });

  it('is written with growing counts and seconds', () => {
    const registry = new Registry();
    const series = registry.histogram('muster_executor_start_duration_seconds').of();
    series.observe(20);
    series.observe(2_000_000);
    const lines = linesOf(registry, 'muster_executor_start_duration_seconds');
    expect(lines).toHaveLength(durationBounds.length + 3);
    expect(lines).toEqual(
      expect.arrayContaining([
        'muster_executor_start_duration_seconds_bucket{le="0.01"} 0',
        'muster_executor_start_duration_seconds_bucket{le="0.025"} 1',
        'muster_executor_start_duration_seconds_bucket{le="1800"} 1',
        'muster_executor_start_duration_seconds_bucket{le="+Inf"} 2',
        'muster_executor_start_duration_seconds_sum 2000.02',
        'muster_executor_start_duration_seconds_count 2',
      ]),
    );
  });

  it('shows the trace of the newest observation in each bucket, in OpenMetrics only', () => {
    const registry = new Registry();
    const series = registry.histogram('muster_job_duration_seconds').of('add');
    const traceparent = (digit: string): string => `00-${digit.repeat(32)}-${'1'.repeat(16)}-01`;
    series.observe(20, traceparent('a'));
    series.observe(22, traceparent('b'));
    series.observe(900);
    const text = textOf(registry, 'openmetrics');
    const exemplars = text.split('\n').filter((line) => line.includes(' # '));
    const labels = 'muster_job="add",le="0.025"';
    expect(exemplars).toEqual([
      `muster_job_duration_seconds_bucket{${labels}} 2 # {trace_id="${'b'.repeat(32)}"} 0.022`,
    ]);
    expect(text).toContain('le="1.0"');
    expect(text.endsWith('\n# EOF\n')).toBe(true);
    expect(textOf(registry)).not.toMatch(/trace_id|EOF/);
  });
});

it('names counters in OpenMetrics without the ending that only their samples have', () => {
  const registry = new Registry();
  registry.counter('muster_kills_total').of('lease').add();
  const lines = textOf(registry, 'openmetrics').split('\n');
  expect(lines[1]).toBe('# TYPE muster_kills counter');
  expect(lines[2]).toBe('muster_kills_total{cause="lease"} 1');
});
