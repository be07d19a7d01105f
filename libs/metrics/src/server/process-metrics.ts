import { orUndefined } from '@muster/base';
import { readdirSync, readFileSync } from 'node:fs';
import type { IntervalHistogram } from 'node:perf_hooks';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Registry } from '../registry.ts';

/** Time between two polls of the event loop, in ms. A loop that is idle is woken up for each. */
const resolution = 20;

/**
 * Adds the standard process metrics of Prometheus clients, under the same names, so that known dashboards work. The event loop is
 * measured from the first scrape on, since that costs an idle process something.
 */
export function observeProcess(registry: Registry): void {
  registry.observed('process_cpu_seconds_total', () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  });
  registry.observed('process_resident_memory_bytes', () => process.memoryUsage.rss());
  registry.observed('process_open_fds', openFiles);
  registry.observed('process_max_fds', maxFiles);
  registry.observed('process_start_time_seconds', () => performance.timeOrigin / 1_000);
  let delays: IntervalHistogram | undefined;
  registry.observed('nodejs_eventloop_lag_p99_seconds', () => {
    const p99 = delays === undefined || delays.count === 0 ? 0 : delays.percentile(99) / 1e9 - resolution / 1_000;
    if (delays === undefined) (delays = monitorEventLoopDelay({ resolution })).enable();
    else delays.reset();
    return Math.max(0, p99);
  });
}

/** Undefined: there is no /proc, or no descriptor is free to read it. */
function openFiles(): number | undefined {
  return orUndefined(() => readdirSync('/proc/self/fd').length - 1); // One is that of the directory itself.
}

function maxFiles(): number | undefined {
  const limits = orUndefined(() => readFileSync('/proc/self/limits', 'utf8')) ?? '';
  const [, max] = /^Max open files\s+(\d+)/m.exec(limits) ?? [];
  return max === undefined ? undefined : Number(max);
}
