// Runs the Linux command `ip`, with which the chaos lab builds network namespaces and links.
import { spawnSync } from 'node:child_process';
import { ChaosError } from '../chaos-error.ts';

/** Runs `ip` with these arguments. @throws ChaosError with what it has printed if it fails. */
export function ip(...words: readonly string[]): string {
  return run('ip', words);
}

/** Runs many commands of `ip` in one process, in this namespace. Default: in that of this process. */
export function ipBatch(lines: readonly string[], namespace?: string): void {
  const where = namespace === undefined ? [] : ['-n', namespace];
  run('ip', [...where, '-batch', '-'], lines.join('\n'));
}

/** Runs a command to its end. @throws ChaosError with what it has printed if it fails. */
function run(command: string, words: readonly string[], input = ''): string {
  const { status, stdout, stderr, error } = spawnSync(command, words, { encoding: 'utf8', input });
  if (error === undefined && status === 0) return stdout;
  throw new ChaosError(`"${command} ${words.join(' ')}" failed: ${error?.message ?? stderr.trim()}`, error);
}
