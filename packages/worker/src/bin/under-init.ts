import { spawn } from 'node:child_process';
import { constants, tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { writeInit } from '../init/init.ts';
import type { Signals } from './signals.ts';

/**
 * Restarts this command under an init program that waits for all dead processes. The first process of a container must do that, and Node
 * only waits for its own children. Returns false if the program cannot be started.
 */
export function runUnderInit(signals: Signals): boolean {
  const init = writeInit([tmpdir(), dataDir()]);
  if (init === undefined) return false;
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  // It has its own session, so that Ctrl-C reaches it only once, through this process.
  const child = spawn(init.path, command, { stdio: 'inherit', detached: true });
  child.once('spawn', () => init.remove());
  child.once('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal ?? 'SIGKILL']));
  signals.handle((signal) => void child.kill(signal as NodeJS.Signals));
  process.on('SIGUSR1', () => void child.kill('SIGUSR1')); // For Node's debugger.
  return true;
}

/** The data directory in the command line, which may be the only writable one. */
function dataDir(): string {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({ strict: false, options: { 'data-dir': text, id: text } });
  return String(values['data-dir'] ?? `.muster/${String(values.id)}`);
}
