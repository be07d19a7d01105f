// Installs the tiny init program (init.c) that reaps orphaned processes when a node runs as PID 1 of a container.

import { os } from '@muster/base/os';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { programs } from './programs.ts';

/** An executable file, see init.c. */
export interface Init {
  readonly path: string;
  /** Removes the file. A running program continues. */
  remove(): void;
}

/** The exit code if the program cannot be started. */
const notFound = 127;

/**
 * Writes the init program for this machine to the first folder that allows executables. Undefined: there is no such folder, or no
 * program for this processor.
 */
export function writeInit(folders: readonly string[] = [tmpdir()]): Init | undefined {
  const program = programs[process.arch];
  if (program === undefined || os.name !== 'linux') return undefined;
  for (const folder of folders) {
    const init = tryIn(folder, Buffer.from(program, 'base64'));
    if (init !== undefined) return init;
  }
  return undefined;
}

/**
 * For the first process of a container: the program that must run its children. Use `path` with `node` as the first argument. It waits for
 * the processes that jobs leave behind, because nobody else would.
 */
export function initOfChildren(): (Init & { readonly node: string }) | undefined {
  const init = process.pid === 1 ? writeInit() : undefined;
  return init && { ...init, node: process.execPath };
}

function tryIn(folder: string, program: Uint8Array): Init | undefined {
  let own: string | undefined;
  const remove = (): void => void (own !== undefined && rmSync(own, { recursive: true, force: true }));
  try {
    own = mkdtempSync(join(folder, 'muster-init-'));
    const path = join(own, 'init');
    writeFileSync(path, program, { mode: 0o700 });
    // A folder may be mounted with `noexec`.
    if (spawnSync(path, ['/'], { stdio: 'ignore' }).status === notFound) return { path, remove };
  } catch {
    // The folder is missing or read-only.
  }
  remove();
  return undefined;
}
