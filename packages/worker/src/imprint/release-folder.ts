// Keeps jobs in the folder of their own release when a deployment switches a symbolic link such as `current`.

import { orUndefined } from '@muster/base';
import { lstatSync, realpathSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

/**
 * The jobs' working directory in the release that is current now, if it lies behind the same symbolic link as the jobs module.
 * That link will lead to the next release, whose files old code must not read. Undefined: there is no such link.
 */
export function releaseFolderOf(jobs: string, directory: string | undefined): string | undefined {
  if (directory === undefined || !jobs.startsWith('file:')) return undefined;
  const module = fileURLToPath(jobs);
  for (let link = directory; link !== dirname(link); link = dirname(link)) {
    if (!module.startsWith(link + sep) || orUndefined(() => lstatSync(link))?.isSymbolicLink() !== true) continue;
    return orUndefined(() => join(realpathSync(link), relative(link, directory)));
  }
  return undefined;
}

/** Changes the working directory to the release's folder. If that is gone, jobs stay where the link leads now. */
export function enterRelease(folder: string | undefined): void {
  // oxlint-disable-next-line no-restricted-globals -- an executor enters its directory before it loads user code
  if (folder !== undefined) orUndefined(() => process.chdir(folder));
}
