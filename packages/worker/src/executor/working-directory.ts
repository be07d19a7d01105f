// Creates and removes the directories that jobs get as `ctx.dataDir` and `ctx.tmpDir`.
import { badOptions, orUndefined } from '@muster/base';
import { mkdtempSync, rmSync } from 'node:fs';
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
let hasDataDir = false;
let refusal: string | undefined;

export function useDirectories(given: Directories): void {
  directories = given;
}

/** `text`: why jobs get no `ctx.dataDir`. */
export function refuseDataDir(text: string | undefined): void {
  refusal = text;
}

/**
 * Creates the data directory on first use, and returns its path. So a project whose jobs ask for none gets no folder.
 * If it cannot be created, the job's first access reports that.
 * @throws ClusterError `bad_options` if files would not last there
 */
export function madeDataDir(path: string): string {
  if (refusal !== undefined) throw badOptions(`A job needs ctx.dataDir. ${refusal}`);
  if (directories !== undefined && !hasDataDir) orUndefined(() => makeIgnoredDirectory(path));
  hasDataDir = true;
  return path;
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
