// Finds the root folder of the user's project from a folder inside it, also from a build's output.
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { orUndefined } from '../values.ts';

const buildFolder = /^(dist|build|out|\.output)([/\\]|$)/;

/** The nearest folder with a package.json, or else the folder itself. */
export function projectOf(folder: string): string {
  for (let dir = folder; dir !== dirname(dir); dir = dirname(dir))
    if (existsSync(join(dir, 'package.json'))) return dir;
  return folder;
}

/**
 * Like `projectOf`, but skips build folders, which the next build removes. A build folder has a copy of the project's
 * package.json, or a usual name such as `dist`. Transient things such as node_modules must not affect the result.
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

/**
 * Finds the project whose Next.js or Nitro output contains this folder. The outermost one counts, since a standalone
 * output looks like a project too.
 */
export function projectAroundOutput(folder: string): string | undefined {
  const parent = dirname(folder);
  if (parent === folder) return undefined;
  const isOutput =
    basename(folder) === '.next' || ['BUILD_ID', 'nitro.json'].some((name) => existsSync(join(folder, name)));
  const isInProject = isOutput && existsSync(join(parent, 'package.json'));
  return projectAroundOutput(parent) ?? (isInProject ? sourceProjectOf(parent) : undefined);
}
