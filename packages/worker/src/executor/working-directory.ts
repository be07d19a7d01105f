import { orUndefined } from '@muster/base';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { makeIgnoredDirectory } from '../contract/ignored-directory.ts';
import { directoryAdvice, lostFiles, tmpPrefix } from '../contract/lost-files.ts';
import type { Warning } from '../wire/messages.ts';

export interface Directories {
  /** The executor's own directory, which is removed with it. */
  readonly scratch: string;
  /** Whether jobs work in there, because the node names no directory for them. */
  readonly isTemporary: boolean;
  /** The directory of jobs as the node has named it, with its symbolic links. */
  readonly workIn?: string | undefined;
  /** Where the node was started. */
  readonly project: string;
}

/** Undefined: this process is no executor. */
let directories: Directories | undefined;
let hasLostFiles = false;
/** Undefined: no job has asked for it. */
let dataDir: string | undefined;

export function useDirectories(given: Directories): void {
  directories = given;
}

export function worksInTemporary(): boolean {
  return directories?.isTemporary === true;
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

/** Looks for files of ended jobs, so that the warning comes while they can still be saved. */
export function findLostFiles(): Warning | undefined {
  if (hasLostFiles || directories?.isTemporary !== true) return undefined;
  try {
    const warning = lostFiles(readdirSync(directories.scratch));
    hasLostFiles = warning !== undefined;
    return warning;
  } catch {
    return undefined; // A job has removed the directory.
  }
}

/** Otherwise a `.env` is probably for another program, such as Docker Compose. */
export function hasLoadedDotenv(): boolean {
  return Object.keys(createRequire(import.meta.url).cache).some((path) => path.includes('dotenv'));
}

/** Says so if the project's `.env` has a variable that neither the node nor the jobs module has set. */
export function findUnreadEnv(env: object): Warning | undefined {
  if (directories?.isTemporary !== true) return undefined;
  const file = join(directories.project, '.env');
  const name = namesIn(file).find((each) => /^\w+$/.test(each) && !(each in env));
  if (name === undefined) return undefined;
  const text = `Jobs lack variables of ${file}. Their working directory is temporary, so dotenv does not find that file. ${directoryAdvice}`;
  return { type: 'warning', text, once: '.env' };
}

function namesIn(file: string): string[] {
  try {
    // Password managers put a pipe there, which would block this process.
    return statSync(file).isFile() ? Object.keys(parseEnv(readFileSync(file, 'utf8'))) : [];
  } catch {
    return [];
  }
}
