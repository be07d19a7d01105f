import { orUndefined } from '@muster/base';
import { readlinkSync, realpathSync } from 'node:fs';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { startDefaults } from '@muster/rexi';
import { inheritedFlags } from '@muster/worker';
import type { NodeOptions } from './extensions.ts';

/** Fills in the defaults that depend on the node's environment. */
export function withDefaults(options: NodeOptions): NodeOptions {
  const { directory = behindLinkOf(options.jobs, startDefaults.directory), execArgv = inheritedFlags() } =
    options.pool ?? {};
  return { ...options, pool: { ...options.pool, directory, execArgv } };
}

/**
 * Rewrites the working directory to go through the same symbolic link as the jobs module, if that link leads to it.
 * Such a link points to the current release, and the directory must follow it as the module does. A process knows only
 * the resolved path of its directory.
 */
function behindLinkOf(jobs: string | undefined, directory: string): string {
  if (typeof jobs !== 'string' || !isAbsolute(jobs)) return directory;
  for (let link = dirname(jobs); link !== dirname(link); link = dirname(link)) {
    const rest = orUndefined(() => readlinkSync(link) && relative(realpathSync(link), resolve(directory)));
    if (rest !== undefined && !rest.startsWith('..') && !isAbsolute(rest)) return join(link, rest);
  }
  return directory;
}
