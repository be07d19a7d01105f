// Sets resource limits of a running process with `prlimit`, for the chaos lab.
import { spawnSync } from 'node:child_process';
import { ChaosError } from '../chaos-error.ts';

/** Resource limits of one process. Only soft limits are set, so that they can be raised again. */
export interface Limits {
  /** Open files, sockets and pipes. */
  readonly files?: number;
  /** Bytes of address space. Node reserves some gigabytes that it never uses. */
  readonly memory?: number;
  /** Maximum size of a file that it writes, in bytes. */
  readonly fileSize?: number;
}

const options = { files: 'nofile', memory: 'as', fileSize: 'fsize' } as const;

/** Whether this machine has the command that sets limits. */
export function hasLimits(): boolean {
  return spawnSync('prlimit', ['--version'], { stdio: 'ignore' }).status === 0;
}

/** Sets the limits of a running process. @throws ChaosError if `prlimit` is missing or fails. */
export function limitProcess(pid: number, limits: Limits): void {
  const words = Object.entries(limits).map(
    ([name, max]) => `--${options[name as keyof Limits]}=${max === Infinity ? hardLimit(pid, name) : max}:`,
  );
  const { status, stderr, error } = spawnSync('prlimit', ['--pid', String(pid), ...words], { encoding: 'utf8' });
  if (error !== undefined) throw new ChaosError('Limits need the command "prlimit" (package util-linux).', error);
  if (status !== 0) throw new ChaosError(`Cannot set the limits of process ${pid}: ${stderr.trim()}`);
}

function hardLimit(pid: number, name: string): string {
  const option = options[name as keyof Limits];
  const words = ['--pid', String(pid), `--${option}`, '--noheadings', '--raw', '--output', 'HARD'];
  return spawnSync('prlimit', words, { encoding: 'utf8' }).stdout.trim();
}
