import { Child } from '@muster/testkit/chaos';
import { spawn, type SpawnOptions } from 'node:child_process';

/** What Muster has printed, without the hint that a busy machine causes. */
export const withoutSlowLoad = (text: string): string => text.replaceAll(/^.* is still loading after .*\n/gm, '');

/** Starts Node without input, and keeps what it prints. */
export function spawnNode(args: readonly string[], options: SpawnOptions): Child {
  const started = spawn(process.execPath, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  const child = new Child(started);
  started.stderr.on('data', () => (child.errors = withoutSlowLoad(child.errors)));
  return child;
}
