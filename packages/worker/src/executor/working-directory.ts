import { orUndefined } from '@muster/base';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makeIgnoredDirectory } from '../contract/ignored-directory.ts';

/** The start of the name of each `ctx.tmpDir`. */
const tmpPrefix = '.muster-tmp-';

export interface Directories {
  /** The executor's own directory, which is removed with it. */
  readonly scratch: string;
  /** The directory of jobs as the node has named it, with its symbolic links. */
  readonly workIn?: string | undefined;
}

/** Undefined: this process is no executor. */
let directories: Directories | undefined;
/** Undefined: no job has asked for it. */
let dataDir: string | undefined;

export function useDirectories(given: Directories): void {
  directories = given;
}

/** Returns the path. `Cluster.start` leaves no folder in a project whose jobs ask for none. If it cannot be made, its first use says so. */
export function madeDataDir(path: string): string {
  if (directories !== undefined && dataDir === undefined) orUndefined(() => makeIgnoredDirectory(path));
  dataDir = path;
  return path;
}

/** Many jobs ask for the directory and write nothing there, such as those of `muster/sql`. */
export function hasFilesInDataDir(): boolean {
  const path = dataDir;
  return path !== undefined && orUndefined(() => readdirSync(path).some((name) => name !== '.gitignore')) === true;
}

export function makeTmpDir(): string {
  return mkdtempSync(join(directories?.scratch ?? tmpdir(), tmpPrefix));
}

/** Synchronous, since a file operation that outlasts its job would count as a leftover. */
export function removeTmpDir(path: string): void {
  try {
    rmSync(path, { recursive: true, force: true });
  } catch {
    // It is removed with the executor's directory.
  }
}
