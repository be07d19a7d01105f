/* oxlint-disable no-restricted-globals -- this shell passes its surroundings on to the jobs */
import { serviceEnvironment } from '@muster/base';
import type { Cluster } from '@muster/coordinator';
import { resolve } from 'node:path';
import { embed } from '../managed/embed.ts';
import { moduleOf, withSourceMaps } from '../managed/jobs-module.ts';
import { sortFlags, wordsOf } from '../managed/node-flags.ts';
import type { Settings } from '../managed/settings.ts';
import { settingsOf } from '../managed/settings.ts';
import type { StartOptions } from './options.ts';

const defaults = {
  directory: '.',
  httpErrors: true,
  leftovers: 'keep',
  plainActors: 'shared',
  // More processes for jobs that only wait would cost much memory. Such jobs should share one.
  maxWaitingPerProcessor: 4,
} as const;

export function startWithDefaults<Jobs>(module: string | URL, options: StartOptions): Promise<Cluster<Jobs>> {
  return embed(startSettings(module, options));
}

export function startSettings(module: string | URL, options: StartOptions): Settings {
  const jobs = resolve(moduleOf(module));
  const execArgv = withSourceMaps(jobs, options.execArgv ?? sortFlags(process.execArgv).loading);
  const variables = { ...serviceEnvironment() };
  if (options.execArgv !== undefined && variables['NODE_OPTIONS'] !== undefined)
    variables['NODE_OPTIONS'] = sortFlags(wordsOf(variables['NODE_OPTIONS'])).others.join(' ');
  // A sweep also kills a service with its real node, which must not get its real state.
  const sweepData = process.env['MUSTER_CHAOS_DATA'];
  const dataDir = sweepData || options.dataDir;
  const database = sweepData || options.temporary ? undefined : options.database;
  return { ...settingsOf({ ...options, dataDir, database }, { ...defaults, jobs, variables }), execArgv };
}
