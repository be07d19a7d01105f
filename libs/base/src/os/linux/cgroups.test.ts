import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { isEmpty, killMembers } from './cgroups.ts';

/** A directory that replaces the kernel's. */
function newGroup(): string {
  const group = mkdtempSync(join(tmpdir(), 'muster-groups-'));
  onTestFinished(() => rmSync(group, { recursive: true }));
  return group;
}

describe('Cgroups', () => {
  it('are empty only if the kernel says so', () => {
    const group = newGroup();
    writeFileSync(join(group, 'cgroup.procs'), '');
    expect([isEmpty(group), isEmpty(join(group, 'none')), isEmpty(undefined)]).toEqual([true, false, false]);
    writeFileSync(join(group, 'cgroup.procs'), '42\n');
    expect(isEmpty(group)).toBe(false);
  });

  it('are killed as a whole only if the kernel can do that', () => {
    const group = newGroup();
    expect([killMembers(group), killMembers(join(group, 'none')), killMembers(undefined)]).toEqual([
      false,
      false,
      false,
    ]);
    expect(readdirSync(group)).toEqual([]);
    writeFileSync(join(group, 'cgroup.kill'), '');
    expect(killMembers(group)).toBe(true);
    expect(readFileSync(join(group, 'cgroup.kill'), 'utf8')).toBe('1');
  });
});
