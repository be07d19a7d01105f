// Control groups (v1 and v2) with which the chaos lab freezes processes, or limits their memory or number.
import { orUndefined } from '@muster/base';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ChaosError } from '../chaos-error.ts';

export type Controller = 'freezer' | 'memory' | 'pids';

/** The file names in both versions of cgroups. The first file in each list must exist. */
interface Dialect {
  readonly root: (controller: Controller) => string;
  readonly limit: Readonly<Record<Controller, string>>;
  readonly used: Readonly<Record<Controller, string>>;
  readonly frozen: readonly [frozen: string, thawed: string];
  readonly met: (controller: Controller, read: (file: string) => string) => boolean;
}

const dialects: readonly Dialect[] = [
  {
    root: (controller) => join('/sys/fs/cgroup', controller),
    limit: { freezer: 'freezer.state', memory: 'memory.limit_in_bytes', pids: 'pids.max' },
    used: { freezer: 'freezer.state', memory: 'memory.usage_in_bytes', pids: 'pids.current' },
    frozen: ['FROZEN', 'THAWED'],
    met: (controller, read) =>
      controller === 'memory' ? Number(read('memory.failcnt')) > 0 : /max [1-9]/.test(read('pids.events')),
  },
  {
    root: () => '/sys/fs/cgroup',
    limit: { freezer: 'cgroup.freeze', memory: 'memory.max', pids: 'pids.max' },
    used: { freezer: 'cgroup.freeze', memory: 'memory.current', pids: 'pids.current' },
    frozen: ['1', '0'],
    met: (controller, read) => /(^|\n)(oom|max) [1-9]/.test(read(`${controller}.events`)),
  },
];

/** A control group for processes and everything that they start. It is below the group of this process. */
export class Cgroup {
  readonly #dir: string;
  readonly #parent: string;
  readonly #controller: Controller;
  readonly #dialect: Dialect;
  #fired = false;

  /** @throws ChaosError if the group cannot be created. */
  constructor(controller: Controller) {
    const name = `muster-${randomBytes(4).toString('hex')}`;
    for (const dialect of dialects) {
      const parent = join(dialect.root(controller), ownPath(controller));
      try {
        mkdirSync(join(parent, name));
      } catch {
        continue;
      }
      [this.#dir, this.#parent, this.#dialect, this.#controller] = [join(parent, name), parent, dialect, controller];
      if (this.#try(dialect.limit[controller]) !== undefined) return;
      rmdirSync(this.#dir);
    }
    throw new ChaosError(`Cannot create a control group for "${controller}"; this needs root and the controller.`);
  }

  /** Whether a limit was ever reached, or the processes were frozen. */
  get fired(): boolean {
    if (this.#controller !== 'freezer') this.#fired ||= this.#dialect.met(this.#controller, (file) => this.#read(file));
    return this.#fired;
  }

  /** The current usage: bytes, or number of processes. */
  get used(): number {
    return Number(this.#read(this.#dialect.used[this.#controller]));
  }

  add(pids: readonly number[]): void {
    for (const pid of pids) {
      try {
        writeFileSync(join(this.#dir, 'cgroup.procs'), String(pid));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error; // The process has ended meanwhile.
      }
    }
  }

  /** Limits bytes, or processes and threads. Infinity: no limit. */
  limit(max: number): void {
    const none = this.#controller === 'memory' && this.#dialect.frozen[0] === 'FROZEN' ? '-1' : 'max';
    this.#write(max === Infinity ? none : String(max));
  }

  /** Freezes the processes, like those of a paused machine. */
  freeze(): void {
    this.#write(this.#dialect.frozen[0]);
    this.#fired = true;
  }

  thaw(): void {
    this.#write(this.#dialect.frozen[1]);
  }

  /** Removes the group. Remaining processes continue outside. */
  close(): void {
    this.#fired = this.fired; // This cannot be read after the removal.
    if (this.#controller === 'freezer') this.thaw();
    // A process that is ending cannot be moved, and keeps the group busy until its last thread is gone.
    for (let attempt = 1; ; attempt += 1) {
      try {
        return dissolve(this.#dir, this.#parent);
      } catch (error) {
        const { code = '' } = error as NodeJS.ErrnoException;
        if (attempt === maxAttempts || !['EBUSY', 'ENOENT', 'ENODEV'].includes(code)) throw error;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
      }
    }
  }

  #write(value: string): void {
    writeFileSync(join(this.#dir, this.#dialect.limit[this.#controller]), value);
  }

  #read(file: string): string {
    return this.#try(file) ?? '';
  }

  #try(file: string): string | undefined {
    return orUndefined(() => readFileSync(join(this.#dir, file), 'latin1').trim());
  }
}

/** Number of attempts to remove a group, and the pause between two in ms. */
const [maxAttempts, pauseMs] = [500, 10];

/** Removes a group and those that a node has made in it, and moves their processes to another group. */
function dissolve(group: string, to: string): void {
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) dissolve(join(group, entry.name), to);
  for (const pid of readFileSync(join(group, 'cgroup.procs'), 'latin1').split('\n').filter(Boolean)) {
    try {
      writeFileSync(join(to, 'cgroup.procs'), pid);
    } catch {
      // The process has ended meanwhile.
    }
  }
  rmdirSync(group);
}

/** Whether this process may create control groups of this kind. */
export function hasCgroup(controller: Controller): boolean {
  try {
    new Cgroup(controller).close();
    return true;
  } catch {
    return false;
  }
}

/** The group of this process for a controller, as a path below its root. */
function ownPath(controller: Controller): string {
  const lines = readFileSync('/proc/self/cgroup', 'latin1')
    .split('\n')
    .map((line) => line.split(':'));
  const own = lines.find(([, controllers]) => controllers?.split(',').includes(controller));
  return (own ?? lines.find(([id]) => id === '0'))?.[2] ?? '/';
}
