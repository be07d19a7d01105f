import { readdirSync, rmdirSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Clock } from '@muster/rexi';
import { isInMemoryGroup, parentOfGroups, parentOfMemoryGroups } from './group-parents.ts';
import { isAlive, statOf } from './processes.ts';

/** The cgroups of an executor and its descendants. Absent: it has none. */
export interface ExecutorGroups {
  /** The group (v2) to find its processes. */
  readonly group?: string | undefined;
  /** The group to limit its memory: the same, or one of v1. */
  readonly memory?: string | undefined;
}

/**
 * Creates a cgroup for each executor, so that all of its descendants can be found and killed. A process always stays
 * in the group of its parent, so even processes with a cleared environment and another parent are found. The kernel
 * allows them for root, and in delegated groups.
 */
export class Groups {
  readonly #parent: string | undefined;
  readonly #memory: string | undefined;
  readonly #prefix: string;

  private constructor({ group, memory }: ExecutorGroups, prefix: string) {
    this.#parent = group;
    this.#memory = memory;
    this.#prefix = prefix;
  }

  /**
   * Groups are named after the scratch directory and created in these parents. Without a parent, executors have no
   * groups.
   */
  static open(scratch: string, parents: ExecutorGroups = parentsOfAll()): Groups {
    for (const parent of new Set([parents.group, parents.memory])) if (parent !== undefined) removeStale(parent);
    return new Groups(parents, basename(scratch).replace(/^executors/, 'muster'));
  }

  /** Whether executors cannot see their container's memory limit. Node reads it from its own group, which has none. */
  get hidesMemoryLimit(): boolean {
    return this.#memory !== undefined;
  }

  /** Creates groups for a process that has started no others yet. */
  async create(id: number, pid: number): Promise<ExecutorGroups> {
    const name = `${this.#prefix}-${id}`;
    const group = await enter(this.#parent, name, pid);
    if (this.#memory === this.#parent) return { group, memory: group };
    // If somebody has moved the node meanwhile to limit it, its executors stay there too.
    return { group, memory: isInMemoryGroup(pid, this.#memory) ? await enter(this.#memory, name, pid) : undefined };
  }
}

function parentsOfAll(): ExecutorGroups {
  return { group: parentOfGroups(), memory: parentOfMemoryGroups() };
}

async function enter(parent: string | undefined, name: string, pid: number): Promise<string | undefined> {
  if (parent === undefined) return undefined;
  const group = join(parent, name);
  try {
    await mkdir(group);
    await writeFile(join(group, 'cgroup.procs'), String(pid));
    return group;
  } catch {
    removeGroup(group); // The process has ended, or the kernel allows no more groups.
    return undefined;
  }
}

/** Number of attempts and the pause in ms for removing the groups of killed processes. */
const [maxAttempts, pauseMs] = [50, 10];

/**
 * Removes groups. Killed processes leave them with a delay, because their threads end one by one. A group that is still
 * in use remains, and the next node removes it.
 */
export async function removeGroups({ group, memory }: ExecutorGroups, clock: Clock): Promise<void> {
  // A job object of Windows has a name, and no path.
  let left = [...new Set([group, memory])].filter((one) => one?.startsWith('/'));
  for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
    left = left.filter((one) => one !== undefined && !removeGroup(one));
    if (left.length === 0) return;
    await new Promise<void>((resolve) => void clock.after(pauseMs, resolve));
  }
}

/** Returns false if the group still contains processes. */
function removeGroup(group: string): boolean {
  try {
    rmdirSync(group);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EBUSY';
  }
}

/** Removes groups of nodes that were killed together with their reapers. Groups of running nodes are not affected. */
function removeStale(parent: string): void {
  for (const name of readdirSync(parent)) {
    const [, pid, start] = /^muster-(\d+)-(\d+)-[0-9a-f]{8}-[0-9a-f]{16}-\d+$/.exec(name) ?? [];
    if (pid === undefined) continue;
    const owner = statOf(Number(pid));
    if (owner === undefined || owner.start !== Number(start) || !isAlive(owner)) removeGroup(join(parent, name));
  }
}
