/**
 * The entry point of an executor: the process in which jobs run. It talks to its agent over fd 3. The watchdog starts
 * first, so that, as a worker thread, it comes up while the other modules load. Agents of all releases start this file
 * as executor/main.js, so the build gives it that name.
 */
import { existsSync } from 'node:fs';
import { ignoreSignals, loadAddon, startWatchdog, useCompiled } from '@muster/worker';

ignoreSignals();
const [workIn, addon = '', compiled = '', scratch = process.cwd()] = process.argv.splice(2);
let project = scratch;
try {
  project = process.cwd();
  if (workIn !== undefined) process.chdir(workIn);
} catch (error) {
  // The reaper removes the directory of a node that has died, and then nobody needs to be told.
  if (existsSync(scratch)) throw error;
  process.exit(1);
}
// For the files that the address of a database names. A jobs module may have another copy of Muster.
Object.defineProperty(globalThis, Symbol.for('muster.project'), { value: project });
const watchdog = startWatchdog({ hasAddon: addon !== '' && loadAddon(addon), scratch });
if (compiled !== '') useCompiled(compiled);
const [{ serve }, { loadModule }] = await Promise.all([import('@muster/worker/executor'), import('./load-module.ts')]);
serve(watchdog, { scratch, workIn }, loadModule);
