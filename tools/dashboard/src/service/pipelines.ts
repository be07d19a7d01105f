// Reads the progress of pipelines from their catalogs, for the dashboard's view of pipelines.
import type { ClusterError } from '@muster/base';
import { systemClock } from '@muster/base';
import type { CatalogStatus } from '@muster/pipeline';
import { CatalogLink, readStatus } from '@muster/pipeline/operator';
import type { Source } from '../source.ts';
import type { Listed, Missing, PartitionInfo } from '../wire/answers.ts';
import { answerSoon } from './cluster.ts';
import type { ServiceCluster } from './cluster.ts';

/** The most catalogs that are queried, to limit the load that a page causes. */
const maxCatalogs = 20;

/**
 * Reports the progress of all pipelines whose catalogs are in memory, and which catalogs do not answer. `more` counts catalogs.
 */
export async function pipelinesOf(
  source: Source,
  cluster: ServiceCluster,
  format: (message: string) => string,
): Promise<Pick<Listed<PartitionInfo>, 'list' | 'more' | 'missing'>> {
  const { answers } = await source.actors({ kind: 'catalog', limit: maxCatalogs });
  const names = [...new Set(answers.flatMap(({ value }) => value.actors.map(({ key }) => key)))].sort();
  const missing: Missing[] = [];
  const found = await Promise.all(
    names.slice(0, maxCatalogs).map(async (name) => {
      try {
        const link = CatalogLink.of(cluster.actor('catalog', name), systemClock);
        const status = await answerSoon(readStatus(link, { timeout: 0 }));
        return Object.entries(status.partitions).map(([partition, facts]) => infoOf(name, partition, facts, format));
      } catch (error) {
        const { message, cause } = error as Error & { readonly cause?: Partial<ClusterError> };
        // Without the handler, it is a user's actor of that name.
        if (cause?.code !== 'unknown_job') missing.push({ node: name, why: cause?.message ?? message });
        return [];
      }
    }),
  );
  const more = answers.reduce((sum, { value }) => sum + value.more, names.length - found.length);
  return { list: found.flat(), more, missing };
}

function infoOf(
  catalog: string,
  partition: string,
  facts: CatalogStatus['partitions'][string],
  format: (message: string) => string,
): PartitionInfo {
  const { rows, writing, bytes, isFinished, finished, tasks } = facts;
  const stages = Object.entries(tasks).map(([task, { ready, claimed, done, setAside, lag }]) => {
    const reason = setAside.at(-1)?.reason;
    return { task, ready, claimed, done, lag, aside: setAside.length, reason: reason && format(reason) };
  });
  return { catalog, partition, rows, writing, bytes, isFinished, left: finished, stages };
}
