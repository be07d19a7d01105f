// Keeps `muster-worker` from hanging at its exit when nobody reads its output.
import { spawn } from 'node:child_process';
import { readerOf, standardError } from './descriptors.ts';

/** Time that an exit may take, in ms. */
const exitMs = 5_000;

/**
 * The script of the killer process. Its stdin closes when this process ends, so it never kills a later one with the
 * same PID.
 */
const watch = `process.stdin.on('close', () => process.exit()).resume();
setTimeout(() => setImmediate(() => process.kill(${process.pid}, 'SIGKILL')), ${exitMs});`;

let isLimited = false;

/**
 * Arranges that this process is killed unless it ends soon. Its last output may go to a pipe or terminal that accepts
 * nothing. Node then waits in that write, or for a thread that does, and runs neither timers nor handlers of signals.
 * So another process must kill it.
 * @param fd where it writes besides standard error
 */
export function limitExit(fd: number = standardError): void {
  if (isLimited || (readerOf(fd) ?? readerOf(standardError)) === undefined) return;
  isLimited = true;
  const env = { ...process.env, NODE_OPTIONS: '' };
  try {
    spawn(process.execPath, ['--eval', watch], {
      env,
      cwd: '/',
      stdio: ['pipe', 'ignore', 'ignore'],
      windowsHide: true,
    })
      .on('error', () => undefined)
      .unref();
  } catch {
    // The system has no process to give. The exit then waits only if the reader is stuck as well.
  }
}
