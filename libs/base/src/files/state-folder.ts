// Locates and inspects the folder in which `Cluster.start` and `Cluster.local` keep their state.
import { accessSync, constants, existsSync, readdirSync, realpathSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { serviceEnvironment } from '../service-environment.ts';
import { orUndefined } from '../values.ts';
import { projectAroundOutput, sourceProjectOf } from './project.ts';

/** The name of the node of `Cluster.start`, and of its folder. `Cluster.local` has the same layout, so one can go on with the state of the other. */
export const nodeId = 'n1';

/** A data directory has this file once its state is in a database. */
export const movedFile = 'moved-to-database';

/**
 * The default state folder for a jobs module: `.muster/state` in its project. It does not depend on the working
 * directory, and outlasts an installation and a build.
 */
export function defaultFolder(module: string): string {
  const [outsidePackages = ''] = `${dirname(realpathSync(module))}${sep}`.split(`${sep}node_modules${sep}`);
  const nearest = join(sourceProjectOf(outsidePackages), '.muster');
  const project = projectAroundOutput(outsidePackages);
  // State that is in a framework's output stays there.
  const isInProject = project !== undefined && !existsSync(nearest) && hasRoomForState(project);
  return join(isInProject ? join(project, '.muster') : nearest, 'state');
}

/**
 * Whether `.muster` exists in the project or can be created. In a container image, the service may own only the output.
 */
function hasRoomForState(project: string): boolean {
  try {
    accessSync(project, constants.W_OK);
    return true;
  } catch {
    return existsSync(join(project, '.muster'));
  }
}

/** Whether the folder of a service has logs or snapshots that were not moved to a database. */
export function holdsState(folder: string): boolean {
  const namesIn = (...path: string[]): string[] => orUndefined(() => readdirSync(join(folder, ...path))) ?? [];
  const names = namesIn();
  if (names.includes(movedFile)) return false;
  const nodes = names.filter((name) => /^n\d+$/.test(name));
  const snapshots = [namesIn('snapshots'), ...nodes.map((node) => namesIn(node, 'snapshots'))].flat();
  const hasLogs = (node: string): boolean => ['log-store', 'logs'].every((name) => namesIn(node).includes(name));
  return nodes.some(hasLogs) || snapshots.some((name) => name.endsWith('.snapshot'));
}

/** Whether a default folder is missing in production. It is then not created, since it might not outlast a deploy. */
export function isMissingInProduction(folder: string): boolean {
  return serviceEnvironment()['NODE_ENV'] === 'production' && !existsSync(folder);
}
