import { readFileSync, writeFileSync } from 'node:fs';
import { orUndefined } from '../../values.ts';
import type { Processes, ProcessTree, ProcessView } from '../processes.ts';
import { childrenOfThreads, Forks } from './forks.ts';
import {
  allPids,
  descendantsOf,
  environmentOf,
  isAlive,
  ownFiles,
  privateMemoryOf,
  renice,
  startOf,
  statOf,
} from './proc.ts';
import { findDescendants, killOwnTree, TreeKiller } from './tree-killer.ts';
import { UsageMeter } from './usage-meter.ts';

/** Lists, measures and kills processes on Linux, with synchronous reads of /proc. */
export function linuxProcesses(): Processes {
  return {
    abilities: () => ({
      measures: readOr('/proc/self/stat') === undefined ? [] : ['memory', 'cpu', 'files', 'processes'],
      sampleMs: 100,
      finds: 'by cgroup if there is one, and by parent, process group, environment and limits in /proc',
      escapes:
        'without cgroups, a process that detaches itself, clears its environment and lacks the inherited limit of file locks',
    }),
    leading: { detached: true, windowsHide: false },
    variables: {},
    writesDirectly: true,
    handsOnSockets: true,
    adopt({ pid }, marker) {
      setOomScore(pid, maxOomScore);
      return { pid, start: startOf(pid), marker };
    },
    ownTree: (marker) => ({ pid: process.pid, start: startOf(process.pid), marker }),
    detached: () => undefined,
    killer: (clock) => new TreeKiller(clock),
    killOwn: killOwnTree,
    meter: (tree) => new UsageMeter(tree),
    privateMemory: privateMemoryOf,
    watchMemory() {
      const before = memoryKills();
      return () => memoryKills() > before;
    },
    spare({ pid }) {
      // Kubernetes gives the parent a high score too.
      const own = Math.max(0, Number(readOr('/proc/self/oom_score_adj')));
      setOomScore(pid, maxOomScore - Math.floor((maxOomScore - own) / 10));
    },
    view: () => view,
    viewPauseMs: 0,
    forks: () => new Forks(),
    marked,
    renice,
    ownFiles() {
      const [, soft] = /^Max open files +(\d+)/m.exec(readOr('/proc/self/limits') ?? '') ?? [];
      return soft === undefined ? undefined : { open: ownFiles, most: Number(soft) };
    },
    startOf,
    // Start times count from the boot of the machine.
    boot: () => readOr('/proc/sys/kernel/random/boot_id')?.slice(0, 8) ?? '00000000',
    reside: async () => () => undefined,
    async isRunning({ pid, start }) {
      const stat = statOf(pid);
      return stat !== undefined && isAlive(stat) && stat.start === start;
    },
    askToReload: async ({ pid }) => void process.kill(pid, 'SIGHUP'),
    signals: { end: ['SIGTERM', 'SIGINT'], reload: 'SIGHUP' },
  };
}

const view: ProcessView = {
  membersOf: findDescendants,
  descendantsOf,
  childrenOfThreads: () => childrenOfThreads(new Set([String(process.pid)])),
  numberIn(pid, variable) {
    const [, value] = new RegExp(`\0${variable}=(\\d+)\0`).exec(environmentOf(pid)) ?? [];
    return value === undefined ? undefined : Number(value);
  },
  hasEnded: (pid) => (statOf(pid)?.resident ?? 0) === 0,
};

function marked(variable: string, ending: string): ProcessTree[] {
  const pattern = new RegExp(`\0(${variable}=[^\0]*${ending}(?:-\\d+)?)\0`);
  return allPids().flatMap((pid) => {
    const [, marker] = pattern.exec(environmentOf(pid)) ?? [];
    const stat = marker === undefined ? undefined : statOf(pid);
    return marker !== undefined && stat !== undefined && isAlive(stat) ? [{ pid, start: stat.start, marker }] : [];
  });
}

/** The kernel adds this many thousandths of all memory to the size of a process, so this outweighs any difference. */
const maxOomScore = 1_000;

/** Sets how readily the OOM killer picks a process and its children. A score above ours needs no privilege. */
function setOomScore(pid: number, score: number): void {
  orUndefined(() => writeFileSync(`/proc/${pid}/oom_score_adj`, String(score)));
}

/** The number of OOM kills on the machine, in all cgroups. NaN: the kernel does not tell. */
function memoryKills(): number {
  return Number(/^oom_kill (\d+)$/m.exec(readOr('/proc/vmstat') ?? '')?.[1]);
}

function readOr(path: string): string | undefined {
  return orUndefined(() => readFileSync(path, 'latin1'));
}
