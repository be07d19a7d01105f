import { spawn } from 'node:child_process';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../system.ts';
import * as cgroups from './cgroups.ts';
import * as proc from './proc.ts';
import { ProcessScan } from './process-scan.ts';
import { TreeKiller } from './tree-killer.ts';

const { isAlive, startOf, statOf } = proc;
const signal = process.kill.bind(process);

afterEach(() => void vi.restoreAllMocks());

/** Kills a process in a cgroup, which is dead just before this look at it. Returns the number of searches of all processes. */
async function searchesOfKill({
  deadAtLook,
  leavesMember,
}: {
  deadAtLook: number;
  leavesMember: boolean;
}): Promise<number> {
  const child = spawn('sleep', ['600'], { detached: true, stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  const pid = child.pid as number;
  const lives = (): boolean => {
    const stat = statOf(pid);
    return stat !== undefined && isAlive(stat);
  };
  let looksLeft = Infinity;
  // Only root can make cgroups, and the kernel would choose the moment of the death.
  vi.spyOn(process, 'kill').mockReturnValue(true);
  vi.spyOn(cgroups, 'killMembers').mockImplementation(() => {
    looksLeft = deadAtLook;
    return true;
  });
  vi.spyOn(cgroups, 'isEmpty').mockImplementation(() => !leavesMember && !lives());
  vi.spyOn(proc, 'statOf').mockImplementation((of) => {
    looksLeft -= 1;
    if (looksLeft === 0) while (lives()) signal(pid, 'SIGKILL');
    return statOf(of);
  });
  const search = vi.spyOn(ProcessScan.prototype, 'since').mockReturnValue([]);
  await new TreeKiller(systemClock).kill({ pid, start: startOf(pid), marker: 'MUSTER_EXECUTOR=none', group: 'group' });
  expect(lives()).toBe(false);
  return search.mock.calls.length;
}

describe('The kill of a process that has started nothing', () => {
  it.each([1, 2, 3, 4, 5])('searches no other processes if it is dead at look %i', async (deadAtLook) => {
    expect(await searchesOfKill({ deadAtLook, leavesMember: false })).toBe(0);
  });

  it.each([1, 4])('searches them if it is dead at look %i, but its cgroup is not empty', async (deadAtLook) => {
    expect(await searchesOfKill({ deadAtLook, leavesMember: true })).toBe(1);
  });
});
