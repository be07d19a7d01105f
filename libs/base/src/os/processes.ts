/** The interface with which each operating system lists, measures and kills processes. */
import type { ChildProcess } from 'node:child_process';
import type { Clock } from '../seams.ts';

/** A process with the marks that identify its descendants. It is plain data, and means the same in every process of the machine. */
export interface ProcessTree {
  readonly pid: number;
  /** Tells it from a later process with the same PID, see `Processes.startOf`. */
  readonly start: number;
  /** `NAME=value` in the environment of the process and its descendants. Unique. */
  readonly marker: string;
  /** Linux: its cgroup (v2). Windows: the name of its job object. Absent: it has none. */
  readonly group?: string | undefined;
  /** Linux: the cgroup that limits its memory: the same, or one of v1. */
  readonly memory?: string | undefined;
  /** macOS: the file in which it notes the children that it has detached. */
  readonly ledger?: string | undefined;
}

export interface TreeKiller {
  /** Kills a process tree, also if its first process has ended. Resolves when none of its processes is alive. */
  kill(tree: ProcessTree): Promise<void>;
  /** The first process of a tree has died, so the next search can start now. */
  died(): void;
}

/** The resource usage of a process and its descendants. */
export interface TreeUsage {
  /** Bytes that are resident, with pages that several of its processes share counted for each of them. */
  readonly memory: number;
  /**
   * Bytes that belong to its processes together: shared pages count once, and those of files, which the kernel can drop, not at all. To
   * read it takes milliseconds. Absent: it is not known.
   */
  readonly ownMemory?: number | undefined;
  /** CPU time in seconds since its start. */
  readonly cpu: number;
  /** The part of `cpu` that the main thread of the first process has used. Absent: it is not known. */
  readonly mainCpu?: number | undefined;
  /** Seconds that this thread has waited for a processor. Absent: it is not known. */
  readonly waited?: number | undefined;
  /** Number of files that the first process has open. */
  readonly files: number;
  /** Number of other processes. */
  readonly processes: number;
  /** Whether its main thread runs, or waits for a processor. Default: no. */
  readonly isRunnable?: boolean;
  /** Whether any thread of its processes runs, or waits for a processor. Absent: it is not known. */
  readonly isComputing?: boolean | undefined;
  /** Milliseconds since the measuring began. Infinity: nothing is measured yet. Absent: it was measured now. */
  readonly age?: number;
}

/** Milliseconds since the start of a process. */
export interface ProcessorTimes {
  /** The time that its threads have run. */
  readonly ran: number;
  /** The time that its threads have waited for a processor. */
  readonly waited: number;
  /** The time that its descendants have run. */
  readonly children: number;
}

export interface UsageMeter {
  /** Never waits. Undefined: the process is gone, or cannot be measured now. */
  read(): TreeUsage | undefined;
  /** Undefined: the system does not tell. */
  times?(): ProcessorTimes | undefined;
}

/** A snapshot of the processes of the machine. Use it at once. Its methods throw if the system cannot answer. */
export interface ProcessView {
  /** All running descendants of a tree, also those that have left their parent. */
  membersOf(tree: ProcessTree): number[];
  /** The descendants of a process whose parents are still alive. */
  descendantsOf(pid: number): number[];
  /** The children that other threads of this process than the main one have started. Empty if the system does not tell them apart. */
  childrenOfThreads(): number[];
  /** The value of a variable that holds a number. Undefined: it is not set, or cannot be read. */
  numberIn(pid: number, variable: string): number | undefined;
  hasEnded(pid: number): boolean;
}

/** Tells quickly whether this process may have started others. */
export interface Forks {
  /** Ignores children that have ended so far. */
  settle(): void;
  /** Node has started a program or a thread. */
  note(): void;
  /** Whether the process has had children since the last poll. One that has ended may have left others. */
  happened(isKept: (pid: number) => boolean, keepsThreads: boolean): boolean;
}

/** A running node, as other processes know it from its data directory. */
export interface Resident {
  readonly pid: number;
  readonly start: number;
  /** Random, in hexadecimal digits. */
  readonly name: string;
}

export interface Abilities {
  /** The resources that `UsageMeter` measures. */
  readonly measures: readonly ('memory' | 'cpu' | 'files' | 'processes')[];
  /** Time between two measurements in ms. */
  readonly sampleMs: number;
  /** How descendants are found, for people. */
  readonly finds: string;
  /** A description of the processes that can escape a kill. */
  readonly escapes: string;
  /** Set if the system does less than it usually does. */
  readonly warning?: string;
}

export interface Processes {
  /** Of this process, after `useAddon`. */
  abilities(): Abilities;
  /** Loads the native addon, and returns whether it could. Present only if the system needs one for trees. */
  readonly useAddon?: (path: string) => boolean;

  /** Options of `spawn` for the first process of a tree. */
  readonly leading: { readonly detached: boolean; readonly windowsHide: boolean };
  /** Variables that a process needs to look at others. */
  readonly variables: Readonly<Record<string, string>>;
  /** Whether `writeSync` may be used on the descriptor of a socket that is also read. */
  readonly writesDirectly: boolean;
  /** Whether a child may inherit a socket that this process has used. */
  readonly handsOnSockets: boolean;
  /**
   * Makes a tree of a child that was just started with `leading`. It must be killed in the end. When memory runs out, Linux
   * kills a process of the tree first. `scratch`: its own folder, in one of the parent's. @throws
   */
  adopt(child: ChildProcess & { readonly pid: number }, marker: string, scratch: string): ProcessTree;
  /** The tree of this process, which its parent has adopted with the same arguments. */
  ownTree(marker: string, scratch: string): ProcessTree;
  /** Reports a child that leads its own group. Call it when the child starts, and when it ends: the group may stay. */
  detached(own: ProcessTree, pid: number, hasEnded: boolean): void;

  killer(clock: Clock): TreeKiller;
  /** For a process that ends itself and cannot wait: kills its descendants, and then itself. */
  killOwn(tree: ProcessTree): void;
  meter(tree: ProcessTree): UsageMeter;
  /** Resident bytes of a process and its descendants that belong to no file. Undefined: that is not known. */
  privateMemory?(pid: number): number | undefined;
  /** Returns a function that tells whether the kernel has killed any process for lack of memory since this call. */
  watchMemory?(): () => boolean;
  /**
   * Makes the OOM killer prefer other trees to this one, unless this is much larger. It still goes before its parent.
   */
  spare?(tree: ProcessTree): void;
  view(): ProcessView;
  /** The least time between two regular views, in ms. */
  readonly viewPauseMs: number;
  forks(): Forks;
  /** The trees of all processes whose value of a variable has this ending, or that and `-NUMBER`. */
  marked(variable: string, ending: string): ProcessTree[];
  /** Lowers the priority of a tree's first process, 0 to 19, and that of its session if it has one. Errors are ignored. */
  renice(pid: number, niceness: number, ofSession?: number): void;
  /** Number of open files of this process, and their limit. Undefined: not known. `open` throws if no descriptor is left to find out. */
  ownFiles(): { readonly open: () => number; readonly most: number } | undefined;

  /** A number that tells a running process from later ones with its PID. @throws the system's error */
  startOf(pid: number): number;
  /** Eight hexadecimal digits that change when start times lose their meaning. */
  boot(): string;
  /** Lets other processes find this node, until the returned function is called or the process ends. */
  reside(resident: Resident): Promise<() => void>;
  /** @throws the system's error if that cannot be determined */
  isRunning(resident: Resident): Promise<boolean>;
  /** Makes the node's process emit `signals.reload`. */
  askToReload(resident: Resident): Promise<void>;
  /** The events of `process` that ask it to end, and to reload. */
  readonly signals: { readonly end: readonly NodeJS.Signals[]; readonly reload: string };
}
