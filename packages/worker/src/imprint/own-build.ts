import { fileURLToPath, pathToFileURL } from 'node:url';
import { join } from 'node:path';

/** The folder with the `node_modules` of a kept build. Executors recognise by its name that they run from one. */
export const keptFolder = 'muster-kept-build';

const [, found] = new RegExp(`^(.*/${keptFolder})/node_modules/(?:@muster/worker|muster)/`).exec(import.meta.url) ?? [];

/** The folder of the kept build that this executor runs from. Undefined: it runs from the installed one. */
export const keptRoot: string | undefined = found === undefined ? undefined : fileURLToPath(found);

/** Names that must resolve to the kept build are resolved from here. */
export const insideKept: string = keptRoot === undefined ? '' : pathToFileURL(join(keptRoot, 'jobs.js')).href;

/** Whether a name is a muster package. A jobs module must get the same build as its executor. */
export function isOwn(name: string): boolean {
  return keptRoot !== undefined && /^(?:muster|@muster\/[a-z]+)(?:\/|$)/.test(name);
}
