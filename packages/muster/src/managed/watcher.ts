/* oxlint-disable no-restricted-globals -- this shell finds out how its process was started */
// `node --watch` and `tsx watch` follow what the service loads. It imports only the types of its jobs, so they miss that module.
import { messageOf, orUndefined, pause, systemClock } from '@muster/base';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Warn } from './log.ts';

const lookMs = 250;

interface Reloader {
  readonly end: AbortSignal;
  readonly reload: () => void;
  readonly warn: Warn;
}

/** Under a watcher, reloads the jobs whenever they are saved, until `end`. */
export function reloadOnSave(module: string, { end, reload, warn }: Reloader): void {
  const answer = watched();
  if (answer === 'no') return;
  const what = answer === 'yes' ? 'the nodes load it again' : 'the old code runs until "muster reload --all"';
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

/** Calls `saved` after each change of the module or of what it imports, until `end`. It does not keep the process alive. */
async function followSaves(module: string, end: AbortSignal, saved: () => void): Promise<void> {
  const { savesOf } = await import('./sources.ts');
  const saves = savesOf(module, { end, pause: () => pause(lookMs, { clock: systemClock }) });
  await saves.next(); // The files as they are now.
  for await (const files of saves) if (files !== undefined) saved();
}
