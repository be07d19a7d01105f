// A helper with which tests read the metrics of a registry.
import type { MetricName, Registry } from '../index.ts';

/**
 * The series of a metric by the values of their labels, joined by spaces: numbers, and of histograms how many observations there
 * are. Series that are 0 are left out.
 */
export function countsOf(registry: Registry, name: MetricName): Record<string, number> {
  const { samples = [] } = registry.collect().find((family) => family.name === name) ?? {};
  return Object.fromEntries(
    samples
      .map(({ labels, value }): [string, number] => [
        Object.values(labels).join(' '),
        typeof value === 'number' ? value : value.count,
      ])
      .filter(([, count]) => count !== 0),
  );
}
