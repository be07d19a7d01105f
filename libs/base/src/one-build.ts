// Stops a process from mixing the files of two builds, if Muster is reinstalled while the process runs.
import { ClusterError } from './cluster-error.ts';

let first: string | undefined;
let listener: (() => void) | undefined;

/**
 * Files of the installed package call this before their own code. A file that is loaded late may come from a newer installation, and
 * Node would bind its imports to whatever has the same short name in the files of this process.
 * @throws ClusterError `version_mismatch` if earlier files were of another build
 */
export function ofBuild(build: string): void {
  first ??= build;
  if (build === first) return;
  listener?.();
  throw new ClusterError(
    'version_mismatch',
    `Another build of Muster (${build}) was installed while this process ran ${first}, so it cannot load more of Muster. Restart it.`,
  );
}

/** Sets the callback for when this process meets a file of another build, so that it can be replaced. */
export function onOtherBuild(told: () => void): void {
  listener = told;
}
