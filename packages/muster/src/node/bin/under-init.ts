import { descriptorIn, wasPassed } from '@muster/base/os';
import { spawn } from 'node:child_process';
import { constants, tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { writeInit } from '@muster/worker';
import type { Signals } from './signals.ts';

/**
 * Restarts this command under an init program that reaps all dead processes. The first process of a container must do
 * that, and Node only reaps its own children. Returns false if the program cannot be started.
 */
export function runUnderInit(signals: Signals): boolean {
  const init = writeInit([tmpdir(), dataDir()]);
  if (init === undefined) return false;
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  // It has its own session, so that Ctrl-C reaches it only once, through this process.
  const child = spawn(init.path, command, { stdio: descriptors(), detached: true });
  child.once('spawn', () => init.remove());
  child.once('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal ?? 'SIGKILL']));
  signals.handle((signal) => void child.kill(signal as NodeJS.Signals));
  process.on('SIGUSR1', () => void child.kill('SIGUSR1')); // For Node's debugger.
  return true;
}

/** The descriptors to pass on: the standard ones, that of `--json-fd`, and those in paths such as `/dev/fd/7`. */
function descriptors(): (number | 'ignore')[] {
  const named = [option('json-fd'), ...process.argv.map((word) => descriptorIn(word.replace(/^--[\w-]+=/, '')))];
  const own = [0, 1, 2, ...named.map(Number).filter(wasPassed)];
  return Array.from({ length: Math.max(...own) + 1 }, (_, fd) => (own.includes(fd) ? fd : 'ignore'));
}

/** The data directory in the command line, which may be the only writable one. */
function dataDir(): string {
  return String(option('data-dir') ?? `.muster/${String(option('id'))}`);
}

function option(name: string): unknown {
  return parseArgs({ strict: false, options: { [name]: { type: 'string' } } }).values[name];
}
