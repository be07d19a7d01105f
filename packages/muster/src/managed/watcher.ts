/* oxlint-disable no-restricted-globals -- this shell finds out how its process was started */
// Reloads the jobs module when it is saved, if the service runs under `node --watch` or `tsx watch`. Those watchers
// miss the module, because the service imports only its types. So do the development servers of frameworks.
import { messageOf, orUndefined, pause, serviceEnvironment, systemClock, wallClock } from '@muster/base';
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Warn } from './log.ts';

const pollMs = 250;

export interface Reloader {
  readonly end: AbortSignal;
  readonly reload: () => void;
  readonly warn: Warn;
}

/** Under a watcher, reloads the jobs whenever they are saved, until `end`. Under a development server, it only warns. */
export function reloadOnSave(module: string, { end, reload, warn }: Reloader): void {
  const answer = watched();
  if (answer === 'no' && !isDevelopmentServer()) return;
  const what = {
    yes: 'the nodes load it again',
    perhaps: 'the old code runs until "muster reload --all"',
    no: 'the old code runs until "muster reload --all". With the plugin muster/vite, muster/nitro or muster/next, Cluster.start loads it again',
  }[answer];
  const saved = (): void => {
    warn(`the jobs module has changed; ${what}`, { module });
    if (answer === 'yes') reload();
  };
  followSaves(module, end, saved).catch((error: unknown) =>
    warn('changes of the jobs module are no longer noticed', { why: messageOf(error) }),
  );
}

/** Whether a watcher has started this process. `perhaps`: tsx has, and its command line cannot be read. */
function watched(): 'yes' | 'perhaps' | 'no' {
  if (process.env['WATCH_REPORT_DEPENDENCIES'] !== undefined) return 'yes';
  if (!process.execArgv.some((option) => /tsx.*preflight/.test(option))) return 'no';
  const { ppid } = process;
  const command =
    orUndefined(() => readFileSync(`/proc/${ppid}/cmdline`, 'utf8').replaceAll('\0', ' ')) ??
    orUndefined(() => execFileSync('ps', ['-ww', '-o', 'args=', '-p', `${ppid}`], { encoding: 'utf8', stdio: 'pipe' }));
  if (command === undefined) return 'perhaps';
  return command.includes(' watch ') ? 'yes' : 'no';
}

/**
 * Whether this is the development server of Next.js, Nitro or Vite. Vite sets no variable of its own, but loads its
 * bundler.
 */
function isDevelopmentServer(): boolean {
  const { NODE_ENV, NEXT_RUNTIME, NITRO_DEV_WORKER_ID } = serviceEnvironment();
  if (NITRO_DEV_WORKER_ID) return true;
  if (NODE_ENV !== 'development') return false;
  const isBundler = (file: string): boolean => /node_modules[/\\]@?(rolldown|rollup)[/\\]/.test(file);
  return NEXT_RUNTIME !== undefined || Object.keys(createRequire(process.execPath).cache).some(isBundler);
}

/** Calls `saved` after each change of the module or of what it imports, until `end`. It does not keep the process alive. */
async function followSaves(module: string, end: AbortSignal, saved: () => void): Promise<void> {
  const began = wallClock();
  const { savesOf } = await import('./sources.ts');
  const saves = savesOf(module, { end, pause: () => pause(pollMs, { clock: systemClock }) });
  const first = await saves.next();
  // A save may have come while this function was loading its code.
  const isNewer = (file: string): boolean => (orUndefined(() => statSync(file).ctimeMs) ?? 0) > began;
  if (first.done !== true && [...(first.value ?? [])].some(isNewer)) saved();
  for await (const files of saves) if (files !== undefined) saved();
}
