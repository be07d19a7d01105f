import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { root } from './root.ts';

/** Compiles the project in a folder. Returns what the compiler says, which is empty only if it has succeeded. */
export function compileIn(folder: string, ...options: readonly string[]): string {
  const tsc = join(root, 'node_modules/typescript-native/bin/tsc');
  // Each further thread would work out the same types again.
  const words = [tsc, '-p', folder, '--pretty', 'false', '--singleThreaded', ...options];
  const { status, signal, stdout, stderr } = spawnSync(process.execPath, words, { cwd: folder, encoding: 'utf8' });
  return status === 0 ? stdout : `${stdout}${stderr}The compiler has ended with ${signal ?? status}.`;
}
