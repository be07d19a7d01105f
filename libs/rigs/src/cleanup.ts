import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, onTestFinished } from 'vitest';

/** Creates a temporary folder that is removed after the current test. */
export const testFolder = (prefix: string): string => folderUntil(onTestFinished, prefix);

/** Creates a temporary folder that is removed after the tests of the current file or `describe`. */
export const suiteFolder = (prefix: string): string => folderUntil(afterAll, prefix);

function folderUntil(hook: (remove: () => void) => void, prefix: string): string {
  const folder = mkdtempSync(join(tmpdir(), prefix));
  hook(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Resolves with what is being opened, and closes it after the current test. */
export async function closing<T extends { close(): unknown }>(opening: Promise<T>): Promise<T> {
  const opened = await opening;
  onTestFinished(async () => void (await opened.close()));
  return opened;
}
