import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** How a version of cgroups calls what is needed of it. */
interface Dialect {
  readonly limit: string;
  /** The value that means no limit there. */
  readonly none: string;
  /** A file, and what keeps the kernel from swapping a group out instead of holding it to its limit. */
  readonly unswapped: readonly [file: string, value: string];
  /** How often the limit of the group itself was met. */
  readonly met: Count;
  /** How many of its processes the kernel has ended for want of memory, its machine's included. */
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
  #told = '';
  #telling = false;
  /** Processes that it had ended when the limit was set. */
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

  /** Whether the kernel has ended one of them for the limit that is set. */
  get starved(): boolean {
    return this.#maxBytes !== undefined && this.#count('killed') > this.#killed && this.#count('met') > 0;
  }

  limit(maxBytes: number): void {
    this.#killed = this.#count('killed');
    this.#left = this.#count('files');
    this.#maxBytes = maxBytes;
    void this.#tell();
  }

  /** They may have as much as they like. At once, which costs the kernel nothing: the next job may begin in this very tick. */
  lift(): void {
    if (this.#maxBytes === undefined) return;
    this.#maxBytes = undefined;
    if (this.#telling) return; // A write in flight would arrive later, so this one follows it.
    this.#told = this.#text;
    try {
      writeFileSync(join(this.#dir, this.#dialect.limit), this.#told);
    } catch {
      // It is gone.
    }
  }

  /** Beside the agent's own work, since the kernel may have to write files back first; and only what still holds by then. */
  async #tell(): Promise<void> {
    if (this.#telling) return;
    this.#telling = true;
    if (this.#told === '') await this.#write(...this.#dialect.unswapped);
    for (let next = this.#text; next !== this.#told; next = this.#text) {
      this.#told = next;
      await this.#write(this.#dialect.limit, next);
    }
    this.#telling = false;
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
