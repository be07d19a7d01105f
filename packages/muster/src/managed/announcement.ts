/* oxlint-disable no-restricted-globals -- this shell tells where its process runs */
// How commands find the nodes of `Cluster.local` and `Cluster.start`. The file is in the cluster's temporary directory, which is private and goes with the nodes. The
// project's folder may be read-only, or watched.
import { ClusterError, orUndefined } from '@muster/base';
import { ownUser } from '@muster/base/files';
import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { markedIn } from './marks.ts';

export const announcementFile = 'cluster.json';
/** Beside it, the shard map that the service has given its cluster. */
const shardsFile = 'shards.json';

interface Announcement {
  readonly pid: number;
  readonly nodes: readonly string[];
  readonly projects: readonly unknown[];
  /** Equal for the copies of a service. It has no password. */
  readonly database: string | undefined;
}

/** Makes the directory of a cluster. @throws ClusterError `unavailable` */
export function temporaryDirectory(): Promise<string> {
  const parent = resolve(tmpdir());
  return mkdtemp(join(parent, 'muster-local-')).catch((cause: NodeJS.ErrnoException) => {
    const text = `No directory can be made in ${parent} (${cause.code}). Set TMPDIR to one that exists and can be written.`;
    throw new ClusterError('unavailable', text, { cause });
  });
}

/** The text of the file. The cluster belongs to the projects of its jobs module and of the service's main module. */
export function announcement(nodes: readonly string[], jobs: string, database?: string): string {
  const projects = [jobs, process.argv[1] ?? jobs].flatMap((file) =>
    [projectOf, sourceProjectOf].map((find) => orUndefined(() => find(dirname(realpathSync(file))))),
  );
  return JSON.stringify({ pid: process.pid, nodes, projects, database } satisfies Announcement);
}

/** The running clusters of this user that belong to the project of the working directory. `secret`: the path of a file. */
export function localClusters(): (Announcement & { readonly secret: string })[] {
  const names = orUndefined(() => readdirSync(tmpdir()))?.filter((name) => name.startsWith('muster-local-')) ?? [];
  return names.flatMap((name) => {
    const dir = join(tmpdir(), name);
    const found = orUndefined(() => announcedIn(dir));
    return found === undefined ? [] : { ...found, secret: join(dir, 'secret') };
  });
}

/** For `muster sql`. That needs no ranges, so a bigint in one may become text. A failure is not worth the service's. */
export function announceShards(dir: string, map: object): void {
  const replacer = (_: string, value: unknown): unknown => (typeof value === 'bigint' ? String(value) : value);
  orUndefined(() => writeFileSync(join(dir, shardsFile), JSON.stringify(map, replacer), { mode: 0o600 }));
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

const buildFolder = /^(dist|build|out|\.output)([/\\]|$)/;

/** The nearest folder with a package.json, or else the folder itself. */
function projectOf(folder: string): string {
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
