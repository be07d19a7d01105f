import { fileURLToPath } from 'node:url';

/** The folder with the `node_modules` of a kept build. Executors recognise by its name that they run from one. */
export const keptFolder = 'muster-kept-build';

const [, found] = new RegExp(`^(.*/${keptFolder})/node_modules/(?:@muster/worker|muster)/`).exec(import.meta.url) ?? [];

/** The folder of the kept build that this executor runs from. Undefined: it runs from the installed one. */
const keptRoot: string | undefined = found === undefined ? undefined : fileURLToPath(found);

/** Names that must resolve to the build of this process are resolved from here. */
export const insideOwn: string = import.meta.url;

export function isMuster(name: string): boolean {
  return /^(?:muster|@muster\/[a-z]+)(?:\/|$)/.test(name);
}

/** Whether a name is a package of the kept build that this process runs from. */
export function isKept(name: string): boolean {
  return keptRoot !== undefined && isMuster(name);
}

/**
 * Whether a module would import another copy of Muster than this process runs, as from the folder of a new release. The copies would share
 * neither classes nor stores.
 */
export function findsOtherCopy(url: string): boolean {
  const name = 'muster';
  try {
    return keptRoot !== undefined || import.meta.resolve(name, url) !== import.meta.resolve(name);
  } catch {
    return false; // It does without Muster.
  }
}
