import type { MetricFamily } from './registry.ts';
import type { TextFormat } from './text.ts';
import { textOf } from './text.ts';

/** All metrics at one moment, as data and as text. */
export class MetricsSnapshot {
  readonly families: readonly MetricFamily[];

  constructor(families: readonly MetricFamily[]) {
    this.families = families;
  }

  /**
   * The text that Prometheus reads. `openmetrics` also has exemplars; it ends with `# EOF`, so nothing may follow it.
   * @example
   * response.end((await register.metrics()) + cluster.metrics().text());
   */
  text(format: TextFormat = 'prometheus'): string {
    return textOf(this.families, format);
  }
}
