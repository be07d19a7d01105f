import { wallClock } from '@muster/base';
import { shared } from '@muster/metrics';
import type { Catalog } from './catalog.ts';
import type { Partition } from './partition.ts';
import type { Task } from './task.ts';

/** The catalogs of this process, by name. Undefined: there was none yet. */
let catalogs: Map<string, Catalog> | undefined;

/** Adds how far the stages of a catalog are to the metrics of this process, until `hideCatalog`. */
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
    for (const [catalog, partition, { name, ready, claimed, done, setAside }] of stages()) {
      const rows = { ready, claimed, done, set_aside: setAside.size };
      for (const [state, count] of Object.entries(rows)) yield [catalog, partition.name, name, state, count] as const;
    }
  });
  shared.observed('muster_batch_rows_left', function* () {
    for (const [name, { partitions }] of catalogs ?? [])
      for (const { name: partition, finished } of partitions.values()) yield [name, partition, finished] as const;
  });
  shared.observed('muster_batch_checkpoint_age_seconds', function* () {
    for (const [name, { saved }] of catalogs ?? [])
      if (saved !== undefined) yield [name, Math.max(0, wallClock() - saved.at) / 1_000] as const;
  });
  shared.observed('muster_batch_oldest_row_seconds', function* () {
    const now = wallClock();
    for (const [catalog, partition, task] of stages())
      yield [catalog, partition.name, task.name, task.waited(now) / 1_000] as const;
  });
}

/** Everything that consumes rows. */
function* stages(): Generator<readonly [catalog: string, partition: Partition, task: Task]> {
  for (const [name, { partitions }] of catalogs ?? [])
    for (const partition of partitions.values())
      for (const task of partition.tasks.values()) yield [name, partition, task];
}
