// Mounts a small file system and fills it, so that chaos tests can give a node a full disk.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ChaosError } from '../chaos-error.ts';

/** Mounts a file system in memory on a directory. @throws ChaosError if that is not allowed; it needs root. */
export function mountSmall(dir: string, bytes: number): void {
  mkdirSync(dir, { recursive: true });
  const words = ['-t', 'tmpfs', '-o', `size=${bytes}`, 'muster-chaos', dir];
  const { status, stderr, error } = spawnSync('mount', words, { encoding: 'utf8' });
  if (error === undefined && status === 0) return;
  throw new ChaosError(`Cannot mount a small file system: ${error?.message ?? stderr.trim()}`, error);
}

export function unmount(dir: string): void {
  spawnSync('umount', ['--lazy', dir], { stdio: 'ignore' });
}

/** Whether this process may mount file systems. */
export function canMount(): boolean {
  const dir = mkdtempSync(join(tmpdir(), 'muster-chaos-mount-'));
  try {
    mountSmall(dir, 4_096);
    unmount(dir);
    return true;
  } catch {
    return false;
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

const fillerName = 'filler';

/** Fills the disk with a file that `makeRoom` removes. @throws ChaosError if `max` bytes fit. */
export function fill(dir: string, max: number): void {
  const file = join(dir, fillerName);
  try {
    for (let written = 0; written <= max; written += 4_096) writeFileSync(file, Buffer.alloc(4_096), { flag: 'a' });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOSPC') return;
    throw error;
  }
  throw new ChaosError(`${dir} has room for more than ${max} bytes, so it is not a small file system.`);
}

export function makeRoom(dir: string): void {
  rmSync(join(dir, fillerName), { force: true });
}
