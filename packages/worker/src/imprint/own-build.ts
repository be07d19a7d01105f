// Tells which build of Muster this executor runs (the installed one, or a copy that the node has kept), and whether a
// jobs module would import another one.

/** The folder with the `node_modules` of a kept build. Executors recognise by its name that they run from one. */
export const keptFolder = 'muster-kept-build';

/** Otherwise this executor runs from the installed build. A CommonJS bundle has no URL, and `test` accepts that. */
const runsKept: boolean = new RegExp(`/${keptFolder}/node_modules/muster/`).test(import.meta.url);

/** Names that must resolve to the build of this process are resolved from here. */
export const insideOwn: string = import.meta.url;

export function isMuster(name: string): boolean {
  return /^(?:muster|@muster\/[a-z]+)(?:\/|$)/.test(name);
}

/** Whether a name is a package of the kept build that this process runs from. */
export function isKept(name: string): boolean {
  return runsKept && isMuster(name);
}

/**
 * Whether a module would import another copy of Muster than this process runs, as from the folder of a new release. The copies would share
 * neither classes nor stores.
 */
export function findsOtherCopy(url: string): boolean {
  const name = 'muster';
  try {
    return runsKept || import.meta.resolve(name, url) !== import.meta.resolve(name);
  } catch {
    return false; // It does without Muster.
  }
}
