import { testFolder } from '@muster/rigs/cleanup';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Groups } from './groups.ts';
import { processes } from './processes.ts';

const { pid } = process;
const life = (owner: number, start: number): string => `${owner}-${start}-0123abcd-0123456789abcdef`;
const scratch = `/data/executors-${life(pid, processes.startOf(pid))}`;

/** A directory that replaces the kernel's, with these groups. */
function parentWith(...groups: string[]): string {
  const parent = testFolder('muster-groups-');
  for (const group of groups) mkdirSync(join(parent, group));
  return parent;
}

describe('Cgroups of executors', () => {
  it('use one group for both purposes if the kernel limits memory there', async () => {
    const parent = parentWith();
    const enclosure = await Groups.open(scratch, { group: parent, memory: parent }).create(7, 42);
    const group = join(parent, `muster-${life(pid, processes.startOf(pid))}-7`);
    expect(enclosure).toEqual({ group, memory: group });
    expect(readFileSync(join(group, 'cgroup.procs'), 'utf8')).toBe('42');
  });

  it('that limit memory (v1) are not used for an executor that was moved elsewhere', async () => {
    const memory = parentWith();
    expect(await Groups.open(scratch, { memory }).create(7, pid)).toEqual({});
    expect(readdirSync(memory)).toEqual([]);
  });

  it('of both kinds are removed by the next node if a node was killed with its reaper, and no others', () => {
    const dead = `muster-${life(pid, processes.startOf(pid) + 1)}-1`;
    const alive = `muster-${life(pid, processes.startOf(pid))}-1`;
    const parents = { group: parentWith(dead, alive, 'muster-else'), memory: parentWith(dead, alive) };
    Groups.open(scratch, parents);
    expect(readdirSync(parents.group).sort()).toEqual([alive, 'muster-else'].sort());
    expect(readdirSync(parents.memory)).toEqual([alive]);
  });
});
