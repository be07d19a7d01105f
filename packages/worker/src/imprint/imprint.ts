// An imprint is a snapshot of the source files of a jobs module. This file has its format, and reads it.
import { lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The files that a jobs module was loaded from, so that later executors load the same ones after a change. Keys are
 * paths.
 */
export interface Imprint {
  /** The version of this format. Absent: 1. */
  readonly version?: number;
  /**
   * The URL of the jobs module without symbolic links, so that it stays the same when e.g. `current` points to another
   * release.
   */
  readonly entry: string;
  /** The release. Absent in imprints of earlier builds. */
  readonly release?: string;
  /** Where its jobs work, if that belongs to the release: see `releaseFolderOf`. */
  readonly folder?: string | undefined;
  /** The stamps (`stampOf`) that show whether a file, or a link to a package, has changed. */
  readonly stamps: Readonly<Record<string, string>>;
  /** The names of the copies in the same directory. */
  readonly copies: Readonly<Record<string, string>>;
  /** The names that ES modules can import from a CommonJS module. */
  readonly names: Readonly<Record<string, readonly string[]>>;
  /** The results of `import`: URLs by `edge(path, name)`. */
  readonly imports: Readonly<Record<string, string>>;
  /** The results of `require`, which can differ for the same package: paths. */
  readonly requires: Readonly<Record<string, string>>;
}

/** Why an executor gives up its start. The next one loads the copies. */
export const changedMeanwhile = 'its files have changed while it was loaded';
export const copiesFail = 'its files have changed and their copies fail';

/** The names of releases. `same` is a value of the option `release`. */
export const releasePattern: RegExp = /^(?!same$)[\w.+@:/-]{1,128}$/;

export function imprintFile(dir: string): string {
  return join(dir, 'imprint.json');
}

/** Undefined: there is no imprint, or one of a later build. The module is then loaded as it is. */
export function readImprint(dir: string): Imprint | undefined {
  try {
    const imprint = JSON.parse(readFileSync(imprintFile(dir), 'utf8')) as Imprint;
    return (imprint.version ?? 1) === 1 ? imprint : undefined;
  } catch {
    return undefined;
  }
}

/** The URL that a name stands for, without the mark that the hooks of a tracer or of tsx add. They add it again in each process. */
export function resolved(name: string, from?: string): string {
  const url = import.meta.resolve(name, from);
  return name.includes('?') ? url : url.replace(/(?:\?|%3Ftsx-)[^#]*/, '');
}

export function edge(from: string, name: string): string {
  return `${from}\n${name}`;
}

/** Changes when the file is rewritten, replaced or restored. Empty: the file does not exist. */
export function stampOf(path: string): string {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  return stats === undefined ? '' : `${stats.ino} ${stats.ctimeMs}`;
}

/**
 * Whether the files are still the loaded ones, even if they were rewritten with the same content or are linked from
 * elsewhere. Each executor checks this before it loads its jobs, so it must be fast.
 */
export function isCurrent(imprint: Imprint, dir: string): boolean {
  for (const path in imprint.stamps) if (hasChanged(imprint, dir, path)) return false;
  return true;
}

/** False for a file that the imprint does not have. */
export function hasChanged({ stamps, copies }: Imprint, dir: string, path: string): boolean {
  const [stamp, copy] = [stamps[path], copies[path]];
  return stamp !== undefined && stampOf(path) !== stamp && (copy === undefined || !isCopied(path, join(dir, copy)));
}

function isCopied(path: string, copy: string): boolean {
  try {
    // Imports from a linked file would resolve elsewhere.
    return lstatSync(path).isFile() && readFileSync(path).equals(readFileSync(copy));
  } catch {
    return false;
  }
}

/** The path of a file's copy. It is also used for a file that has not changed, since that may happen before Node reads it. */
export function copyOf({ copies }: Imprint, dir: string, path: string): string | undefined {
  const copy = copies[path];
  return copy === undefined ? undefined : join(dir, copy);
}
