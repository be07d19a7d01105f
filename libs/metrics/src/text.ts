import type { HistogramValue } from './instruments.ts';
import type { MetricFamily, MetricSample } from './registry.ts';

/** `prometheus`: version 0.0.4 of its text format. `openmetrics`: version 1.0.0 of the standard. */
export type TextFormat = 'prometheus' | 'openmetrics';

/** Formats metrics as text for Prometheus or OpenMetrics. */
export function textOf(families: readonly MetricFamily[], format: TextFormat): string {
  const isOpen = format === 'openmetrics';
  const lines: string[] = [];
  for (const { name, type, help, samples } of families) {
    // In OpenMetrics, `_total` belongs to the sample of a counter and not to its name.
    const title = isOpen && type === 'counter' ? name.replace(/_total$/, '') : name;
    lines.push(`# HELP ${title} ${escaped(help, isOpen)}`, `# TYPE ${title} ${type}`);
    for (const sample of samples) lines.push(...linesOf(name, sample, isOpen));
  }
  if (isOpen) lines.push('# EOF');
  return lines.map((line) => `${line}\n`).join('');
}

function* linesOf(name: string, { labels, value }: MetricSample, isOpen: boolean): Generator<string> {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text, true)}"`);
  if (typeof value === 'number') return yield `${name}${inBraces(pairs)} ${numeral(value)}`;
  let count = 0;
  for (const [at, more] of value.counts.entries()) {
    count += more;
    const bound = value.bounds[at] ?? Infinity;
    const le = isOpen && Number.isInteger(bound) ? `${bound}.0` : numeral(bound);
    const exemplar = isOpen ? exemplarOf(value, at) : '';
    yield `${name}_bucket${inBraces([...pairs, `le="${le}"`])} ${count}${exemplar}`;
  }
  yield `${name}_sum${inBraces(pairs)} ${numeral(value.sum)}`;
  yield `${name}_count${inBraces(pairs)} ${count}`;
}

function exemplarOf({ exemplars }: HistogramValue, bucket: number): string {
  const exemplar = exemplars?.[bucket];
  return exemplar === undefined ? '' : ` # {trace_id="${exemplar.trace}"} ${numeral(exemplar.value)}`;
}

function inBraces(pairs: readonly string[]): string {
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

function numeral(value: number): string {
  return Number.isFinite(value) || Number.isNaN(value) ? String(value) : value > 0 ? '+Inf' : '-Inf';
}

function escaped(text: string, quotes: boolean): string {
  const line = text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
  return quotes ? line.replaceAll('"', '\\"') : line;
}
