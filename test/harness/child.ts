import { Child } from '@muster/testkit/chaos';
import { spawn, type SpawnOptions } from 'node:child_process';

/** Starts Node without input, and keeps what it prints. */
export function spawnNode(args: readonly string[], options: SpawnOptions): Child {
  return new Child(spawn(process.execPath, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] }));
}
