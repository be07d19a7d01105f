import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { containerMemory } from './container-memory.ts';
import type { Occupant } from './memory-guard.ts';
import { chooseVictims } from './memory-guard.ts';

const mebi = 2 ** 20;
const idle = (size: number): Occupant => ({ holds: 'nothing', size: size * mebi });
const job = (size: number): Occupant => ({ holds: 'jobs', size: size * mebi });
const actors = (size: number): Occupant => ({ holds: 'state', size: size * mebi });

describe('In a container of 512 MiB', () => {
  // prettier-ignore
  it.each<[name: string, free: number, occupants: Occupant[], victims: Occupant[]]>([
    ['nothing ends while 32 MiB are free', 32, [idle(20), job(400)], []],
    ['idle executors end first, and only as many as needed', 20, [job(300), idle(15), idle(20)], [idle(20)]],
    ['the largest job ends if those are not enough', 5, [job(90), idle(15), job(300)], [idle(15), job(300)]],
    ['a job ends before larger actors', 10, [actors(300), job(100)], [job(100)]],
    ['actors end if no job frees enough', 10, [actors(300), job(20)], [actors(300)]],
    ['no job ends if the service has the memory', 10, [job(20), actors(30)], []],
    ['a small job outlasts a large one of another node', 20, [job(100)], []],
  ])('%s', (_name, free, occupants, victims) => {
    expect(chooseVictims({ limit: 512 * mebi, free: free * mebi }, occupants)).toEqual(victims);
  });
});

describe('The free memory of a container', () => {
  const v1 = {
    'memory.limit_in_bytes': '1000',
    'memory.stat': 'rss 1\ntotal_cache 600\ntotal_rss 300\ntotal_shmem 100\ntotal_swap 50',
  };
  const v2 = {
    'memory.max': '1000',
    'memory.stat': 'anon 300\nfile 600\nshmem 100\nanon_thp 9\nslab_reclaimable 70\npagetables 20',
  };

  it.each<[name: string, files: Record<string, string>, swap: number, free: number | undefined]>([
    ['includes the cache on v1, but no files in memory', v1, 0, 600],
    ['includes the cache on v2, but not what the kernel must keep', v2, 0, 580],
    ['includes the swap that is left to it on v1', { ...v1, 'memory.memsw.limit_in_bytes': '1200' }, 999, 750],
    [
      'includes the swap that is left to it on v2',
      { ...v2, 'memory.swap.max': '200', 'memory.swap.current': '50' },
      999,
      730,
    ],
    ['includes no swap that it must not use', { ...v1, 'memory.swappiness': '0' }, 999, 600],
    ['is unknown without a limit', { ...v2, 'memory.max': 'max' }, 0, undefined],
  ])('%s', (_name, files, swap, free) => {
    const pod = mkdtempSync(join(tmpdir(), 'muster-pod-'));
    onTestFinished(() => rmSync(pod, { recursive: true }));
    mkdirSync(join(pod, 'own'));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(pod, name), text);
    expect(containerMemory([join(pod, 'own')], () => swap)()?.free).toBe(free);
  });
});
