import type { Cluster } from 'muster';
import { onTestFinished } from 'vitest';
import type { Coordinator } from './coordinator.ts';
import { beginBadJobs, scatterBy, type Scene } from './evidence.ts';
import type { Lab } from './lab.ts';
import { until } from './wait.ts';
import type { Worker } from './worker.ts';

interface BadJobs {
  /** How the service reaches the nodes. Default: directly. */
  readonly through?: readonly { readonly address: string }[];
  /** Whether the deaf job computes or sleeps. Default: it sleeps. */
  readonly busy?: 'spin' | 'hold';
}

/** Starts a service that has a deaf, a blocked, a forking and a streaming job at each of the nodes. */
export async function serviceWithBadJobs(
  lab: Lab,
  workers: readonly Worker[],
  { through = workers, busy = 'hold' }: BadJobs = {},
): Promise<Scene & { readonly coordinator: Coordinator; readonly observer: Cluster }> {
  const observer = await lab.cluster(workers.map(({ address }) => address));
  onTestFinished(() => observer.close());
  const coordinator = lab.coordinator();
  const incarnation = await coordinator.connect({ ...lab.options(through.map(({ address }) => address)) });
  const beat = lab.beat();
  await beginBadJobs(scatterBy(coordinator, beat), { beat, nodes: workers.length, busy });
  await until('rows arrive', async () => (await coordinator.state('tick')).rows > 5);
  return { workers, observer, coordinator, incarnation, beat };
}
