// Reports the progress of the pipeline catalogs in this process as gauges: rows by state, and the age of rows and
// checkpoints.

import { wallClock } from '@muster/base';
import { maxLabelValues, otherValue, shared } from '@muster/metrics';
import { labelOf } from '../row-metrics.ts';
import type { Catalog } from './catalog.ts';
import type { Task } from './task.ts';

/** The catalogs of this process, by name. Undefined: there was none yet. */
let catalogs: Map<string, Catalog> | undefined;

/** Adds the progress of a catalog's stages to the metrics of this process, until `hideCatalog`. */
export function showCatalog(name: string, catalog: Catalog): void {
  if (catalogs === undefined) observe();
  catalogs ??= new Map();
  catalogs.set(name, catalog);
}

export function hideCatalog(catalog: Catalog): void {
  for (const [name, known] of catalogs ?? []) if (known === catalog) catalogs?.delete(name);
}

function observe(): void {
  shared.observed('muster_batch_rows', function* () {
    for (const [labels, { ready, claimed, done, setAside }] of stages()) {
      const rows = { ready, claimed, done, set_aside: setAside.size };
      for (const [state, count] of Object.entries(rows)) yield [...labels, state, count] as const;
    }
  });
  shared.observed('muster_batch_rows_left', function* () {
    const named = namer(partitionCharacters);
    for (const [name, { partitions }] of catalogs ?? [])
      for (const { name: partition, finished } of partitions.values())
        yield [...named(name, partition), finished] as const;
  });
  shared.observed('muster_batch_checkpoint_age_seconds', function* () {
    for (const [name, { saved }] of catalogs ?? [])
      if (saved !== undefined) yield [labelOf(name), Math.max(0, wallClock() - saved.at) / 1_000] as const;
  });
  shared.observed('muster_batch_oldest_row_seconds', function* () {
    const now = wallClock();
    // Series with the same labels would be added up.
    const oldest = new Map<string, readonly [...StageLabels, number]>();
    for (const [labels, task] of stages()) {
      const key = labels.join('\n');
      oldest.set(key, [...labels, Math.max(oldest.get(key)?.[3] ?? 0, task.waited(now) / 1_000)]);
    }
    yield* oldest.values();
  });
}

type StageLabels = readonly [catalog: string, partition: string, task: string];

/**
 * The character budget for the series of a gauge, enough for 200 with typical names. A process's report to its node is
 * limited in size.
 */
const stageCharacters = 20_000;
const partitionCharacters = 16_000;
const charactersPerSeries = 60;

/** Gives series their labels until `budget` characters are used, and then `_other`. */
function namer(budget: number): <Names extends string[]>(...names: Names) => Names {
  let count = 0;
  return <Names extends string[]>(...names: Names) => {
    const labels = names.map(labelOf);
    budget -= charactersPerSeries + labels.join('').length;
    return (budget < 0 || (count += 1) >= maxLabelValues ? names.map(() => otherValue) : labels) as Names;
  };
}

/** Everything that consumes rows. */
function* stages(): Generator<readonly [StageLabels, Task]> {
  const named = namer(stageCharacters);
  for (const [name, { partitions }] of catalogs ?? [])
    for (const partition of partitions.values())
      for (const task of partition.tasks.values()) yield [named(name, partition.name, task.name), task];
}
