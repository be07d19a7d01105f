// Set up before each file, for the report at the end of the run.
import { existsSync, readFileSync } from 'node:fs';
import { afterAll } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    /** Seconds of this process, and of the descendants that somebody has waited for. Orphans are not counted. */
    processorTime?: number;
  }
}

function seconds(): number {
  // Only Linux counts the descendants.
  if (!existsSync('/proc/self/stat')) return (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  const stat = readFileSync('/proc/self/stat', 'latin1');
  const ticks = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16);
  return ticks.reduce((sum, each) => sum + Number(each), 0) / 100;
}

const before = seconds();
// oxlint-disable-next-line no-empty-pattern -- vitest reads the names of fixtures from the pattern
afterAll(({}, file) => void (file.meta.processorTime = seconds() - before));
