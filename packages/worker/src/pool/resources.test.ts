import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { capacityOf } from './capacity.ts';
import { resources } from './resources.ts';

const [mebi, gibi] = [2 ** 20, 2 ** 30];

describe('the resources of a node', () => {
  let root: string;
  beforeEach(() => (root = mkdtempSync(join(tmpdir(), 'muster-cgroup-'))));
  afterEach(() => rmSync(root, { recursive: true }));

  const group = (name: string, files: Readonly<Record<string, string>>): string => {
    const path = join(root, name);
    mkdirSync(path, { recursive: true });
    for (const [file, text] of Object.entries(files)) writeFileSync(join(path, file), `${text}\n`);
    return path;
  };

  it('are limited by its cgroup and by each one above it (v2)', () => {
    group('pod', { 'cpu.max': 'max 100000', 'memory.max': String(256 * mebi), 'pids.max': '1024' });
    const own = group('pod/node', { 'cpu.max': '50000 100000', 'memory.max': 'max', 'pids.max': 'max' });
    const found = resources((controller) => (controller === undefined ? own : undefined));
    expect(found).toEqual({ cpus: 0.5, memory: 256 * mebi, pids: 1_024 });
  });

  it('are limited by the cgroups of the older hierarchies (v1)', () => {
    const groups: Readonly<Record<string, string>> = {
      cpu: group('cpu', { 'cpu.cfs_quota_us': '75000', 'cpu.cfs_period_us': '100000' }),
      memory: group('memory', { 'memory.limit_in_bytes': String(300 * mebi) }),
      pids: group('pids', { 'pids.max': '500' }),
    };
    const found = resources((controller) => (controller === undefined ? undefined : groups[controller]));
    expect(found).toEqual({ cpus: 0.75, memory: 300 * mebi, pids: 500 });
  });

  it('are those of the machine where no cgroup limits them', () => {
    const unlimited = group('cpu', { 'cpu.cfs_quota_us': '-1', 'cpu.cfs_period_us': '100000' });
    const found = resources((controller) => (controller === 'cpu' ? unlimited : undefined));
    expect(Number.isInteger(found.cpus)).toBe(true);
    expect([found.cpus > 0, found.memory > 0, found.pids]).toEqual([true, true, Infinity]);
  });
});

it.each([
  ['a large machine', { cpus: 64, memory: 256 * gibi, pids: Infinity }, { executors: 64, shared: 64, starts: 64 }],
  ['half a processor', { cpus: 0.5, memory: 8 * gibi, pids: Infinity }, { executors: 64, shared: 1, starts: 2 }],
  ['512 MiB', { cpus: 2, memory: 512 * mebi, pids: Infinity }, { executors: 6, shared: 2, starts: 2 }],
  ['1,024 pids', { cpus: 4, memory: 8 * gibi, pids: 1_024 }, { executors: 60, shared: 4, starts: 4 }],
  ['almost nothing', { cpus: 0.1, memory: 64 * mebi, pids: 20 }, { executors: 1, shared: 1, starts: 2 }],
])('A node with %s has as many executors as fit', (_, given, capacity) => {
  expect(capacityOf(given)).toMatchObject(capacity);
});

it('An executor has a helper thread for each further processor, at least one and at most four', () => {
  const helpersWith = (cpus: number): number => capacityOf({ cpus, memory: 8 * gibi, pids: Infinity }).helpers;
  expect([0.5, 1, 2, 2.5, 4, 5, 64].map(helpersWith)).toEqual([1, 1, 1, 2, 3, 4, 4]);
});
