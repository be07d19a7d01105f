// Finds installed npm packages, and copies them with their dependencies into a build's output, for the framework
// plugins.
import { cpSync, existsSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The real folders of packages, by their names. */
export type Packages = Map<string, string>;

type Manifest = Partial<Record<'dependencies' | 'optionalDependencies' | 'peerDependencies' | 'exports', object>>;

/** A folder, and all above it. */
export function foldersAbove(folder: string): string[] {
  return folder === dirname(folder) ? [folder] : [folder, ...foldersAbove(dirname(folder))];
}

function placesOf(name: string, from: string): string[] {
  return foldersAbove(from).map((folder) => join(folder, 'node_modules', name));
}

/** The real folder of the package that files in `from` get under this name. */
export function findPackage(name: string, from: string): string | undefined {
  const place = placesOf(name, from).find((one) => existsSync(join(one, 'package.json')));
  return place && realpathSync(place);
}

export function manifestOf(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;
}

/**
 * Copies packages into `node_modules` of a folder, with all that they depend on, as npm lays them out. They are copied whole, because a
 * tracer misses files whose names are computed. `shared`: the folder whose `node_modules` gets the dependencies.
 */
export function copyPackages(packages: Packages, folder: string, shared: string = folder): void {
  const copies = new Map(Array.from(packages, ([name, from]) => [join(folder, 'node_modules', name), from]));
  // Grows during the loop.
  for (const [to, from] of copies) {
    rmSync(to, { recursive: true, force: true });
    cpSync(from, to, { recursive: true, dereference: true, filter: (path) => path !== join(from, 'node_modules') });
    const { dependencies, optionalDependencies, peerDependencies } = manifestOf(from);
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies })) {
      const wanted = findPackage(name, from);
      const [visible] = placesOf(name, to).flatMap((place) => copies.get(place) ?? []);
      if (wanted && wanted !== visible) copies.set(join(visible ? to : shared, 'node_modules', name), wanted);
    }
  }
}
