/* oxlint-disable no-restricted-globals -- this shell finds out where and why its process runs */
// Implements `Cluster.start` in a service that a framework plugin has compiled: it runs the shipped bundle of the jobs
// module, or builds one in development. See plan.ts for the steps.
import type { ClusterError } from '@muster/base';
import { badOptions, holdProcess, messageOf, warn } from '@muster/base';
import type { Cluster } from '../cluster/cluster.ts';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expectNoEarlierBuild, isBuilder } from '../managed/building.ts';
import { deferredCluster } from '../managed/deferred.ts';
import { isTest } from '../managed/default-folder.ts';
import type { Framework } from '../managed/embed.ts';
import { embed } from '../managed/embed.ts';
import { stateOf } from '../managed/sources.ts';
import type { Reloader } from '../managed/watcher.ts';
import { DevelopmentBundle, variablesOf } from './development.ts';
import { foldersAbove } from './packages.ts';
import type { Marked, Plan } from './plan.ts';
import { nameOf, plansIn } from './plan.ts';
import { ofBuild, startSettings } from './defaults.ts';
import { OpenClusters } from './open-clusters.ts';
import type { StartOptions } from './options.ts';

/** Development servers load the service again when one of these is saved. */
const envFiles = ['.env', '.env.local', '.env.development', '.env.development.local'];
const ignore = (): void => undefined;
const open = new OpenClusters<Cluster>();
// See plugins/src/nitro.ts.
process.on('muster:close', () => open.close());

/** Starts a cluster from the plan that a plugin has put in place of the jobs module's URL. */
export async function startPlanned({ musterPlan, load }: Marked, options: StartOptions): Promise<Cluster> {
  expectNoEarlierBuild('Cluster.start');
  const [plan] = plansIn(musterPlan) as [Plan];
  const bundle = new DevelopmentBundle(plan);
  const file = shipped(plan);
  const variables = file === undefined ? variablesOf(plan) : {};
  const start = async (framework: Framework, more?: StartOptions): Promise<Cluster> => {
    if (file === undefined) await bundle.update();
    const settings = startSettings(file ?? bundle.file, { ...options, ...more });
    return embed({ ...settings, variables: { ...variables, ...settings.variables } }, framework);
  };
  if (isBuilder()) return deferredCluster(options, () => start(ofBuild, { temporary: true }));
  if (isTest()) return start({ follow: ignore });
  const { call, source, isDevelopment } = plan;
  const inputs = [source, isDevelopment && stateOf(envFiles.map((name) => join(plan.root, name)))];
  return open.get({ call, load, options: { ...options, inputs }, replaces: isDevelopment }, (ended) => {
    const follow = (reloader: Reloader): void => {
      reloader.end.addEventListener('abort', ended);
      if (isDevelopment) void bundle.follow(reloader);
    };
    return isDevelopment ? whenLoadable(bundle, () => start({ follow })) : start({ follow });
  });
}

/** A development server would keep the error until the calling module is saved, so a start waits until its jobs module loads. */
async function whenLoadable(bundle: DevelopmentBundle, start: () => Promise<Cluster>): Promise<Cluster> {
  const reports = new Set<string>();
  const report = (why: string): void => {
    if (!reports.has(why)) warn(`Cluster.start waits until you save a correction. ${why}`);
    reports.add(why);
  };
  for (;;) {
    try {
      return await start();
    } catch (error) {
      if ((error as ClusterError).code !== 'unavailable') throw error;
      report(messageOf(error));
      await bundle.saved(report).finally(holdProcess());
    }
  }
}

/**
 * The path of the bundle in the build's output, which is searched upwards from the output's own copy of Muster.
 * Undefined: there is none, and the sources are used, as under `vite preview`.
 */
function shipped(plan: Plan): string | undefined {
  if (plan.isDevelopment) return undefined;
  const file = join(plan.folder, `${nameOf(plan)}.mjs`);
  const folders = [...foldersAbove(fileURLToPath(import.meta.url)), process.cwd()];
  const found = folders.map((folder) => join(folder, file)).find(existsSync);
  if (found !== undefined || existsSync(plan.source) || isBuilder()) return found;
  throw badOptions(`The built jobs module ${file} is missing. Deploy the whole output, with its node_modules.`);
}
