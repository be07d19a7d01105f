import { spawnSync } from 'node:child_process';
import type { Fault } from '@muster/base/testing';
import { lacks } from '@muster/rigs/servers';

/** Whether the tests with a full disk must be skipped. */
export function lacksFullDisk(): boolean {
  return lacks('prlimit', 'apt-get install util-linux');
}

/** Runs `work` while no file of a process can grow beyond `bytes`. Writes then fail midway, as on a full disk. */
export async function withLargestFile<T>(bytes: number, work: () => Promise<T>, pid?: number): Promise<T> {
  bound(`${bytes}`, pid);
  try {
    return await work();
  } finally {
    bound('unlimited', pid);
  }
}

/** The same as faults for the suite. */
export function fullDisk(bytes: number): Record<string, Fault> {
  if (lacksFullDisk()) return {};
  return { 'has a full disk': { begin: () => bound(`${bytes}`), end: () => bound('unlimited') } };
}

function bound(bytes: string, pid: number = process.pid): void {
  const args = [`--fsize=${bytes}:unlimited`, '--pid', `${pid}`];
  const { status, stderr } = spawnSync('prlimit', args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`prlimit failed: ${stderr}`);
}
