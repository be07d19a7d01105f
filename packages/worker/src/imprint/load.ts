// Imports the jobs module in an executor: from the current files, or from the saved copies (the imprint) if they have
// changed since the node loaded them.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Imprint } from './imprint.ts';
import { changedMeanwhile, copiesFail, isCurrent, readImprint, releasePattern, resolved } from './imprint.ts';
import { findsOtherCopy } from './own-build.ts';
import { enterRelease } from './release-folder.ts';
import { above, importModule } from './typescript.ts';

/**
 * Loads a jobs module as it was when its imprint was taken. Usually the files have not changed and are loaded directly.
 * Without an imprint, the module is loaded as it is. The last call of `note` has the release of what was loaded.
 */
export async function loadAsBefore(jobs: string, dir: string, note?: (release?: string) => void): Promise<object> {
  const loadCurrent = (): Promise<object> => (note?.(releaseNameOf(resolved(jobs))), importJobs(jobs));
  const imprint = readImprint(dir);
  if (imprint === undefined) return loadCurrent();
  note?.(imprint.release);
  if (isCurrent(imprint, dir)) {
    enterRelease(imprint.folder);
    // Neither the jobs nor the error of changed files are those of this version.
    return importJobs(imprint.entry).finally(() => {
      if (!isCurrent(imprint, dir)) throw new Error(changedMeanwhile);
    });
  }
  const doubt = join(dir, 'doubt');
  const haveCopiesFailed = existsSync(doubt);
  try {
    if (haveCopiesFailed) return await loadCurrent();
    enterRelease(imprint.folder);
    await useCopies(imprint, dir);
    const { checkRequiredModules } = await import('./replay.ts');
    const loaded = await importJobs(imprint.entry);
    checkRequiredModules(imprint, dir);
    return loaded;
  } catch (error) {
    // If the old version cannot be loaded, the next executor tries the current files, and the one after it the old
    // version again, until one of them loads.
    if (haveCopiesFailed) rmSync(doubt, { force: true });
    else writeFileSync(doubt, '');
    if (haveCopiesFailed || !(error instanceof Error)) throw error;
    const text = `${copiesFail}, so the next executor tries the current files: ${error.message}`;
    throw new Error(text, { cause: error });
  }
}

/**
 * The release name that the operator has given. It is in a file beside or above the jobs module, since a flag would
 * outlive a reload.
 */
export function releaseNameOf(entry: string): string | undefined {
  const [file] = above(fileURLToPath(entry), 'muster-release.txt');
  const name = file && readFileSync(file, 'utf8').trim();
  if (name === undefined || (releasePattern.test(name) && name.length <= 100)) return name;
  const got = JSON.stringify(name.slice(0, 130));
  throw new Error(`${file} must have a name of 1 to 100 letters, digits and _.+@:/-, other than "same"; got ${got}`);
}

/** Imports a jobs module, which gets the Muster that this process runs. */
export async function importJobs(url: string): Promise<object> {
  // Loaded only when needed, and behind all modules of ours: each that is loaded later costs two threads some time.
  if (findsOtherCopy(url)) (await import('./follow-build.ts')).followBuild(url);
  return importModule(url);
}

let replaying: Promise<void> | undefined;

/** From now on, this process loads the files of the imprint from their copies. */
export async function useCopies(imprint: Imprint, dir: string): Promise<void> {
  // Loaded only when needed.
  const { replay } = await import('./replay.ts');
  await (replaying ??= replay(imprint, dir));
}
