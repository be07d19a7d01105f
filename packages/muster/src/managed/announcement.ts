/* oxlint-disable no-restricted-globals -- this shell tells where its process runs */
// The file by which `muster` commands find the nodes of `Cluster.local` and `Cluster.start`. It is in the cluster's
// temporary directory, which is private and removed with the nodes. The project's folder may be read-only, or watched.
import { orUndefined } from '@muster/base';
import { projectAroundOutput, projectOf, sourceProjectOf } from '@muster/base/files';
import { realpathSync } from 'node:fs';
import { dirname } from 'node:path';

export const announcementFile = 'cluster.json';
/** Beside it, the shard map that the service has given its cluster. */
export const shardsFile = 'shards.json';

export interface Announcement {
  readonly pid: number;
  readonly nodes: readonly string[];
  readonly projects: readonly unknown[];
  /** Equal for the copies of a service. It has no password. */
  readonly database: string | undefined;
}

/** The text of the file. The cluster belongs to the projects of its jobs module and of the service's main module. */
export function announcement(nodes: readonly string[], jobs: string, database?: string): string {
  const projects = [jobs, process.argv[1] ?? jobs].flatMap((file) =>
    [projectOf, sourceProjectOf, projectAroundOutput].map((find) =>
      orUndefined(() => find(dirname(realpathSync(file)))),
    ),
  );
  return JSON.stringify({ pid: process.pid, nodes, projects, database } satisfies Announcement);
}
