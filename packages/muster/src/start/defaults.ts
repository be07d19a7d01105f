// Turns the options of `Cluster.start` into settings, with their defaults.
import { serviceEnvironment } from '@muster/base';
import type { Cluster } from '../cluster/cluster.ts';
import { startDefaults } from '@muster/rexi';
import { inheritedFlags, sortFlags, wordsOf } from '@muster/worker';
import { resolve } from 'node:path';
import { isBuilder } from '../managed/building.ts';
import type { Framework } from '../managed/embed.ts';
import { embed } from '../managed/embed.ts';
import { moduleOf, withSourceMaps } from '../managed/jobs-module.ts';
import type { Settings } from '../managed/settings.ts';
import { settingsOf } from '../managed/settings.ts';
import type { StartOptions } from './options.ts';

const defaults = {
  directory: startDefaults.directory,
  plainActors: startDefaults.plainActors,
  // More processes for jobs that only wait would cost much memory. Such jobs should share one.
  maxWaitingPerProcessor: 4,
} as const;

export const ofBuild: Framework = { follow: () => undefined, runsQueues: false };

export async function startWithDefaults<Jobs>(module: string | URL, options: StartOptions): Promise<Cluster<Jobs>> {
  if (!isBuilder()) return embed(startSettings(module, options));
  // A call that no plugin has seen, as in an installed package.
  const { deferredCluster } = await import('../managed/deferred.ts');
  const start = (): Promise<Cluster> => embed(startSettings(module, { ...options, temporary: true }), ofBuild);
  return deferredCluster(options, start) as Cluster<Jobs>;
}

export function startSettings(module: string | URL, options: StartOptions): Settings {
  const jobs = resolve(moduleOf(module));
  const variables = { ...serviceEnvironment() };
  const execArgv = withSourceMaps(jobs, options.execArgv ?? inheritedFlags(variables));
  if (options.execArgv !== undefined && variables['NODE_OPTIONS'] !== undefined)
    variables['NODE_OPTIONS'] = sortFlags(wordsOf(variables['NODE_OPTIONS'])).others.join(' ');
  const database = options.temporary ? undefined : options.database;
  return { ...settingsOf({ ...options, database }, { ...defaults, jobs, variables }), execArgv };
}
