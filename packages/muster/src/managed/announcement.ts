/* oxlint-disable no-restricted-globals -- this shell tells where its process runs */
// How commands find the nodes of `Cluster.local` and `Cluster.start`. The file is in the cluster's temporary directory, which is private and goes with the nodes. The
// project's folder may be read-only, or watched.
import { orUndefined } from '@muster/base';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';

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

const buildFolder = /^(dist|build|out|\.output)([/\\]|$)/;

/** The nearest folder with a package.json, or else the folder itself. */
export function projectOf(folder: string): string {
  for (let dir = folder; dir !== dirname(dir); dir = dirname(dir))
    if (existsSync(join(dir, 'package.json'))) return dir;
  return folder;
}

/**
 * The same, but never a build folder, which the next build removes. Its package.json is a copy of the project's, or lies in a folder with a
 * usual name. Nothing that comes and goes, such as node_modules, may decide this.
 */
export function sourceProjectOf(folder: string): string {
  const project = projectOf(folder);
  const outer = projectOf(dirname(project));
  const [own, around] = [project, outer].map((dir) =>
    orUndefined(() => JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8')) as Record<string, unknown>),
  );
  if (!own || !around || outer === project || existsSync(join(project, '.git'))) return project;
  const isCopy = own['name'] !== undefined && own['name'] === around['name'];
  const from = own['name'] === undefined && buildFolder.test(basename(outer)) ? dirname(outer) : outer;
  return isCopy || buildFolder.test(relative(from, project)) ? sourceProjectOf(outer) : project;
}

/** The project whose output of Next.js or Nitro has this folder. The outermost counts, since a standalone output looks like a project too. */
export function projectAroundOutput(folder: string): string | undefined {
  const parent = dirname(folder);
  if (parent === folder) return undefined;
  const isOutput =
    basename(folder) === '.next' || ['BUILD_ID', 'nitro.json'].some((name) => existsSync(join(folder, name)));
  const isInProject = isOutput && existsSync(join(parent, 'package.json'));
  return projectAroundOutput(parent) ?? (isInProject ? sourceProjectOf(parent) : undefined);
}
