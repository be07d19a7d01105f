// Finds the clusters that `Cluster.local` runs for this project, so that commands reach them without flags.

import { projectOf } from '@muster/base/files';
import { orUndefined } from '@muster/base';
import { ownUser } from '@muster/base/files';
import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Announcement } from 'muster/internal';
import { announcementFile, markedIn, shardsFile } from 'muster/internal';

/** A command that `muster chaos` runs must not find the developer's real service. */
// oxlint-disable-next-line no-restricted-globals -- only the environment tells of a sweep
export const isInSweep = (): boolean => Boolean(process.env['MUSTER_CHAOS_DATA']);

/** The running clusters of this user that belong to the project of the working directory. `secret`: the path of a file. */
export function localClusters(): (Announcement & { readonly secret: string })[] {
  if (isInSweep()) return [];
  const names = orUndefined(() => readdirSync(tmpdir()))?.filter((name) => name.startsWith('muster-local-')) ?? [];
  return names.flatMap((name) => {
    const dir = join(tmpdir(), name);
    const found = orUndefined(() => announcedIn(dir));
    return found === undefined ? [] : { ...found, secret: join(dir, 'secret') };
  });
}

/** Undefined: these are no nodes of a local cluster with shards. */
export function localShardsFile(addresses: readonly string[]): string | undefined {
  return localClusters()
    .filter(({ nodes }) => nodes.some((address) => addresses.includes(address)))
    .map(({ secret }) => join(dirname(secret), shardsFile))
    .find((file) => existsSync(file));
}

function announcedIn(dir: string): Announcement | undefined {
  const { uid } = lstatSync(dir);
  if (uid !== (ownUser() ?? uid) || markedIn(dir, 'serving') === undefined) return undefined;
  const found = JSON.parse(readFileSync(join(dir, announcementFile), 'utf8')) as Announcement;
  return found.projects.includes(projectOf(realpathSync('.'))) ? found : undefined;
}
