import { orUndefined } from '../../values.ts';
import {
  childrenOf,
  hasRunnableThread,
  isAlive,
  mainCpuOf,
  openFilesOf,
  ownMemoryOf,
  schedulingOf,
  statOf,
  waitedOf,
} from './proc.ts';
import type { ProcessStat } from './proc.ts';
import type { ProcessorTimes, ProcessTree, TreeUsage } from '../processes.ts';

/**
 * Measures the usage of a process and its descendants in /proc. A descendant that has left its parent still counts if it was seen
 * before. Others are found when the executor ends.
 */
export class UsageMeter {
  readonly #tree: ProcessTree;
  /** PID and start time of its descendants. */
  readonly #known: Map<number, number> = new Map();
  /** Minimum number of its threads so far. Children of other threads are only searched if there are more. */
  #threads = Infinity;

  constructor(tree: ProcessTree) {
    this.#tree = tree;
  }

  /** Undefined: the process is gone, or cannot be measured now. */
  read(): TreeUsage | undefined {
    return orUndefined(() => this.#read()); // Without a free descriptor it fails. The next call may succeed.
  }

  times(): ProcessorTimes | undefined {
    return orUndefined(() => {
      const own = statOf(this.#tree.pid);
      const { ran, waited } = schedulingOf(this.#tree.pid);
      if (own === undefined || ran === 0) return undefined;
      const seconds = this.#descendants(own).reduce((sum, { cpuSeconds }) => sum + cpuSeconds, own.childSeconds);
      return { ran, waited, children: 1_000 * seconds };
    });
  }

  #read(): TreeUsage | undefined {
    const { pid, start } = this.#tree;
    const own = statOf(pid);
    if (own?.start !== start || !isAlive(own)) return undefined;
    const descendants = this.#descendants(own);
    const all = [own, ...descendants];
    return {
      memory: all.reduce((sum, { resident }) => sum + resident, 0),
      cpu: all.reduce((sum, { cpuSeconds: computed }) => sum + computed, 0),
      processes: descendants.length,
      isRunnable: own.state === 'R',
      get isComputing() {
        return own.state === 'R' || orUndefined(() => all.some((stat) => hasRunnableThread(stat.pid)));
      },
      get ownMemory() {
        const parts = all.map((stat) => ownMemoryOf(stat.pid));
        return parts.includes(undefined) ? undefined : parts.reduce<number>((sum, part = 0) => sum + part, 0);
      },
      get mainCpu() {
        return mainCpuOf(pid);
      },
      get waited() {
        return waitedOf(pid);
      },
      get files() {
        return openFilesOf(pid);
      },
    };
  }

  #descendants(own: ProcessStat): ProcessStat[] {
    this.#threads = Math.min(this.#threads, own.threads);
    const found = new Map<number, ProcessStat>();
    const visit = (pid: number, start?: number): void => {
      const stat = found.has(pid) ? undefined : statOf(pid);
      if (stat === undefined || !isAlive(stat) || (start ?? stat.start) !== stat.start) return;
      found.set(pid, stat);
      for (const child of childrenOf(pid, stat.threads > 1)) visit(child);
    };
    for (const child of childrenOf(own.pid, own.threads > this.#threads)) visit(child);
    for (const [pid, start] of this.#known) visit(pid, start);
    this.#known.clear();
    for (const { pid, start } of found.values()) this.#known.set(pid, start);
    return [...found.values()];
  }
}
