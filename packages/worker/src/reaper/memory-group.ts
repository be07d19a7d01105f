// Sets and lifts the memory limit of an executor's cgroup (v1 or v2), and tells whether the kernel has killed for it.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** The file names and formats of one version of cgroups. */
interface Dialect {
  readonly limit: string;
  /** The value that means no limit there. */
  readonly none: string;
  /** The file and value that keep the kernel from swapping the group out instead of enforcing its limit. */
  readonly unswapped: readonly [file: string, value: string];
  /** How often the limit of the group itself was met. */
  readonly met: Count;
  /** How many of its processes the kernel has killed for lack of memory, in the group or on the whole machine. */
  readonly killed: Count;
  /** Bytes of files in memory that its processes have written, also those that have ended. */
  readonly files: Count;
}

type Count = readonly [file: string, pattern: RegExp];

const dialects: readonly Dialect[] = [
  {
    limit: 'memory.max',
    none: 'max',
    unswapped: ['memory.swap.max', '0'],
    met: ['memory.events', /^oom (\d+)$/m],
    killed: ['memory.events', /^oom_kill (\d+)$/m],
    files: ['memory.stat', /^shmem (\d+)$/m],
  },
  {
    limit: 'memory.limit_in_bytes',
    none: '-1',
    unswapped: ['memory.swappiness', '0'],
    met: ['memory.failcnt', /^(\d+)$/m],
    killed: ['memory.oom_control', /^oom_kill (\d+)$/m],
    files: ['memory.stat', /^shmem (\d+)$/m],
  },
];

/** A cgroup with a memory limit. The kernel kills a process that exceeds it, however quickly it allocates. */
export class MemoryGroup {
  readonly #dir: string;
  readonly #dialect: Dialect;
  #maxBytes: number | undefined;
  /** Bytes of files in memory that were there when the limit was set: an earlier job has left them, as in /dev/shm. */
  #left = 0;
  /** The last value that was written to the kernel; empty: none yet. */
  #written = '';
  #isWriting = false;
  /** How many processes the kernel had killed when the limit was set. */
  #killed = 0;

  private constructor(dir: string, dialect: Dialect) {
    this.#dir = dir;
    this.#dialect = dialect;
  }

  /** Undefined: memory is not limited by this group. */
  static of(dir: string | undefined): MemoryGroup | undefined {
    const dialect = dir === undefined ? undefined : dialects.find(({ limit }) => existsSync(join(dir, limit)));
    return dir === undefined || dialect === undefined ? undefined : new MemoryGroup(dir, dialect);
  }

  /** Bytes that its processes may have together. */
  get maxBytes(): number | undefined {
    return this.#maxBytes;
  }

  /** Whether the kernel has killed one of its processes for the current limit. */
  get starved(): boolean {
    return this.#maxBytes !== undefined && this.#count('killed') > this.#killed && this.#count('met') > 0;
  }

  limit(maxBytes: number): void {
    this.#killed = this.#count('killed');
    this.#left = this.#count('files');
    this.#maxBytes = maxBytes;
    void this.#writeLimit();
  }

  /**
   * Removes the limit. The write is synchronous, since the next job may begin in this tick, and costs the kernel
   * nothing.
   */
  lift(): void {
    if (this.#maxBytes === undefined) return;
    this.#maxBytes = undefined;
    if (this.#isWriting) return; // A write in flight would arrive later, so this one follows it.
    this.#written = this.#text;
    try {
      writeFileSync(join(this.#dir, this.#dialect.limit), this.#written);
    } catch {
      // It is gone.
    }
  }

  /**
   * Writes the limit asynchronously, since the kernel may have to write files back first. Outdated values are skipped.
   */
  async #writeLimit(): Promise<void> {
    if (this.#isWriting) return;
    this.#isWriting = true;
    if (this.#written === '') await this.#write(...this.#dialect.unswapped);
    for (let next = this.#text; next !== this.#written; next = this.#text) {
      this.#written = next;
      await this.#write(this.#dialect.limit, next);
    }
    this.#isWriting = false;
  }

  get #text(): string {
    return this.#maxBytes === undefined ? this.#dialect.none : String(this.#maxBytes + this.#left);
  }

  /** If the kernel refuses, sampling enforces the limit: the group is gone, or already exceeds it. */
  async #write(file: string, value: string): Promise<void> {
    await writeFile(join(this.#dir, file), value).catch(() => undefined);
  }

  #count(what: 'met' | 'killed' | 'files'): number {
    const [file, pattern] = this.#dialect[what];
    try {
      return Number(pattern.exec(readFileSync(join(this.#dir, file), 'latin1'))?.[1] ?? 0);
    } catch {
      return 0; // It is gone, or there is no descriptor left to look with.
    }
  }
}
