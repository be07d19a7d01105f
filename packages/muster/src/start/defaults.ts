/* oxlint-disable no-restricted-globals -- this shell passes its surroundings on to the jobs */
import { serviceEnvironment } from '@muster/base';
import type { Cluster } from '@muster/coordinator';
import { startDefaults } from '@muster/rexi';
import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { embed } from '../managed/embed.ts';
import { moduleOf, withSourceMaps } from '../managed/jobs-module.ts';
import { permissiveFlags, sortFlags, wordsOf } from '../managed/node-flags.ts';
import type { Settings } from '../managed/settings.ts';
import { settingsOf } from '../managed/settings.ts';
import type { StartOptions } from './options.ts';

const defaults = {
  directory: startDefaults.directory,
  httpErrors: startDefaults.httpErrors,
  leftovers: startDefaults.leftovers,
  plainActors: 'shared',
  // More processes for jobs that only wait would cost much memory. Such jobs should share one.
  maxWaitingPerProcessor: 4,
} as const;

export function startWithDefaults<Jobs>(module: string | URL, options: StartOptions): Promise<Cluster<Jobs>> {
  return embed(startSettings(module, options));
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

function inheritedFlags(variables: NodeJS.ProcessEnv): string[] {
  const { loading, others } = sortFlags(process.execArgv);
  const halfOfContainer = Math.floor((process.constrainedMemory() || Infinity) / 2 / 2 ** 20);
  return [...loading, ...permissiveFlags(others, () => defaultHeap(variables), halfOfContainer)];
}

/** In MiB. It depends on the version of Node and on the container, so only another process can tell. */
function defaultHeap(variables: NodeJS.ProcessEnv): number {
  const sizes = wordsOf(variables['NODE_OPTIONS']).filter((word) => word.includes('size='));
  const env = { ...variables, NODE_OPTIONS: sizes.join(' ') };
  const code = 'process.stdout.write(String(v8.getHeapStatistics().heap_size_limit / 2 ** 20))';
  return Number.parseFloat(
    spawnSync(process.execPath, ['-e', code], { env, encoding: 'utf8', windowsHide: true }).stdout,
  );
}
