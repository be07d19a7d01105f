// Starts the programs of a chaos lab under subreapers, so that the lab can list all their descendants.
import { orUndefined } from '@muster/base';
import { writeInit } from '@muster/worker';
import type { ChildProcess, IOType, SpawnOptions } from 'node:child_process';
import { spawn } from 'node:child_process';
import { closeSync, openSync, readSync } from 'node:fs';
import { constants } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { ChaosError } from '../chaos-error.ts';
import { isAlive } from './machine.ts';

type Options = Omit<SpawnOptions, 'stdio'> & { readonly stdio: [IOType, IOType, IOType, 'ipc' | 'ignore'] };

/** Starts a process, like `spawn`. */
export type Spawn = (command: string, args: readonly string[], options: Options) => ChildProcess;

/**
 * Starts each program under a subreaper of its own (`init --stay`). The kernel makes the subreaper the parent of every
 * descendant whose parent has died, so no descendant is missed, and no unrelated process is counted.
 */
export class Subreapers {
  /** The PID of the subreaper, by that of its program. */
  readonly pids: Map<number, number> = new Map();
  readonly #kills: (() => void)[] = [];
  readonly #init: string | undefined;
  readonly #pidFile: string;

  constructor(dir: string) {
    this.#init = writeInit([dir])?.path;
    this.#pidFile = join(dir, 'latest-pid');
  }

  /** False: the directory allows no programs, or there is none for this processor. Programs are then started directly. */
  get areAvailable(): boolean {
    return this.#init !== undefined;
  }

  /** `pid`, `kill` and the first `exit` of the result are those of the program. */
  readonly spawn: Spawn = (command, args, options) => {
    if (this.#init === undefined) return spawn(command, args, options);
    const file = openSync(this.#pidFile, 'w+');
    try {
      const words = ['--stay', ...(isAbsolute(command) ? [] : ['/usr/bin/env']), command, ...args];
      const child = spawn(this.#init, words, { ...options, stdio: [...options.stdio, 'pipe', file] });
      const { pid: subreaper = 0 } = child.on('error', () => undefined);
      const pid = waitForPid(file, subreaper);
      if (pid === 0) throw new ChaosError(`"${command}" cannot be started in ${String(options.cwd ?? process.cwd())}.`);
      this.pids.set(pid, subreaper);
      this.#kills.push(child.kill.bind(child, 'SIGKILL'));
      return standFor(pid, child);
    } finally {
      closeSync(file);
    }
  };

  close(): void {
    for (const kill of this.#kills) kill();
  }
}

/** Blocks, as `spawn` does until there is a process. 0: there is none. */
function waitForPid(file: number, subreaper: number): number {
  const pid = new Int32Array(new SharedArrayBuffer(4));
  while (readSync(file, pid, 0, 4, 0) === 0 && isAlive(subreaper)) Atomics.wait(pid, 0, 0, 1);
  return pid[0] ?? 0;
}

/**
 * Makes the subreaper's `ChildProcess` report the pid and the exit of its program, and send signals to that program.
 */
function standFor(pid: number, child: ChildProcess): ChildProcess {
  let hasEnded = false;
  child.stdio[4]?.once('data', ([low = 0, code]: Buffer) => {
    hasEnded = true;
    const [signal = null] = Object.entries(constants.signals).find(([, number]) => number === (low & 0x7f)) ?? [];
    child.stdio[4]?.destroy();
    child.unref();
    child.emit('exit', signal === null ? code : null, signal);
  });
  const kill = (signal?: NodeJS.Signals): boolean => !hasEnded && orUndefined(() => process.kill(pid, signal)) === true;
  return Object.assign(child, { pid, kill });
}
