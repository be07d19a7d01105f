import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { MemoryGroup } from './memory-group.ts';

const mebi = 2 ** 20;

/** A directory that replaces the kernel's. The test writes the kernel's values. */
class Scene {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'muster-group-'));
  readonly #limit: string;

  constructor(limit: string) {
    onTestFinished(() => rmSync(this.dir, { recursive: true, force: true }));
    this.#limit = limit;
    this.says({ [limit]: 'what it was' });
  }

  /** The group as the limiter uses it. */
  get group(): MemoryGroup {
    const group = MemoryGroup.of(this.dir);
    if (group === undefined) throw new Error('It is none that limits memory.');
    return group;
  }

  says(files: Readonly<Record<string, string>>): void {
    for (const [file, text] of Object.entries(files)) writeFileSync(join(this.dir, file), text);
  }

  read(file: string): string {
    return readFileSync(join(this.dir, file), 'utf8');
  }

  /** After the value was written. */
  limitedTo(text: string): Promise<boolean> {
    return vi.waitUntil(() => this.read(this.#limit) === text, 20_000);
  }
}

const counts = (met: number, killed: number): string => `low 0\nhigh 0\nmax 7\noom ${met}\noom_kill ${killed}\n`;
const olderCounts = (killed: number): string => `oom_kill_disable 0\nunder_oom 0\noom_kill ${killed}\n`;

const versions = [
  {
    version: 'v2',
    limit: 'memory.max',
    none: 'max',
    unswapped: ['memory.swap.max', '0'],
    tells: (met: number, killed: number) => ({ 'memory.events': counts(met, killed) }),
  },
  {
    version: 'v1',
    limit: 'memory.limit_in_bytes',
    none: '-1',
    unswapped: ['memory.swappiness', '0'],
    tells: (met: number, killed: number) => ({
      'memory.failcnt': `${met}\n`,
      'memory.oom_control': olderCounts(killed),
    }),
  },
] as const;

describe.each(versions)('A cgroup ($version) of an executor', ({ limit, none, unswapped, tells }) => {
  it('has the limit of the running job, and none afterwards', async () => {
    const s = new Scene(limit);
    const { group } = s;
    group.limit(160 * mebi);
    expect(await s.limitedTo('167772160')).toBe(true);
    expect(s.read(unswapped[0])).toBe(unswapped[1]);
    group.lift();
    expect(await s.limitedTo(none)).toBe(true);
    expect(group.maxBytes).toBeUndefined();
  });

  it('leaves room for files in memory that an earlier job has left', async () => {
    const s = new Scene(limit);
    s.says({ 'memory.stat': `${limit === 'memory.max' ? 'anon 5' : 'rss 5'}\nshmem ${50 * mebi}\n` });
    const { group } = s;
    group.limit(160 * mebi);
    expect(await s.limitedTo(String(210 * mebi))).toBe(true);
    expect(group.maxBytes).toBe(160 * mebi);
  });

  it('has the last limit if limits change faster than the kernel accepts them', async () => {
    const s = new Scene(limit);
    const { group } = s;
    for (const most of [100, 200, 300]) {
      group.lift();
      group.limit(most * mebi);
    }
    expect(await s.limitedTo(String(300 * mebi))).toBe(true);
  });

  it('reports whether the kernel has killed a process because of this limit, and not an earlier one', async () => {
    const s = new Scene(limit);
    const { group } = s;
    s.says(tells(1, 1));
    expect(group.starved).toBe(false);
    group.limit(160 * mebi);
    expect(group.starved).toBe(false);
    s.says(tells(2, 2));
    expect(group.starved).toBe(true);
    group.lift();
    expect(group.starved).toBe(false);
    expect(await s.limitedTo(none)).toBe(true);
  });

  it('is not blamed if the kernel kills a process because the whole machine is out of memory', async () => {
    const s = new Scene(limit);
    const { group } = s;
    s.says(tells(0, 0));
    group.limit(160 * mebi);
    s.says(tells(0, 1));
    expect(group.starved).toBe(false);
    expect(await s.limitedTo(String(160 * mebi))).toBe(true);
  });

  it('can disappear without an error', () => {
    const s = new Scene(limit);
    const { group } = s;
    rmSync(s.dir, { recursive: true });
    group.limit(160 * mebi);
    expect([group.starved, group.maxBytes]).toEqual([false, 160 * mebi]);
  });
});

it('A cgroup without the memory controller has no limit, and nothing is written there', () => {
  const s = new Scene('cgroup.procs');
  expect(MemoryGroup.of(s.dir)).toBeUndefined();
  expect(MemoryGroup.of(undefined)).toBeUndefined();
  expect(existsSync(join(s.dir, 'memory.max'))).toBe(false);
});
