// Finds and kills the programs that ended jobs have left running in an executor.
// `follow` wraps Node's ways to start a child, and marks each child with its holder's number in an environment
// variable. `left` and `kill` map all descendants back to holders, by parent or by that variable. `watchUse` tells idle
// programs from busy ones.

import type { ChildProcess } from 'node:child_process';
import childProcess from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import type { Worker } from 'node:worker_threads';
import { orUndefined } from '@muster/base';
import { isObject } from '@muster/rexi';
import { markerName } from '../../reaper/markers.ts';
import type { ProcessView } from '../../reaper/processes.ts';
import { processes, statOf } from '../../reaper/processes.ts';
import type { Holder } from '../job-contexts.ts';
import type { Follower } from './resource-owners.ts';
import { isDue } from './resource-owners.ts';
import type { CallSite } from './call-sites.ts';
import { withCallSite } from './call-sites.ts';

/**
 * The variable with the number of the holder that started a program. Descendants inherit it, so they are found even
 * after leaving their parent.
 */
const starterName = 'MUSTER_STARTED_BY';

/**
 * Seconds of processor time that a program may use and still count as idle. A server may use `serverFactor` times as
 * much.
 */
const idleCpu = 0.05;
const serverFactor = 5;
/** Bytes that idle servers may read and write meanwhile. */
const idleBytes = 256 * 1024;

/** Processes that successful jobs may leave in one executor. A browser has about ten. */
const maxAllowed = 32;

/** The method of Node that starts a child. Its types do not contain it. */
type Spawning = ChildProcess & { spawn(options: { envPairs?: string[]; detached?: boolean }): unknown };

export interface ChildProcessesOptions {
  /** Finds all processes that this one has started, however indirectly, and may throw. */
  readonly descendants: (view: ProcessView) => number[];
  /** Called when a program starts. Returns the call site. */
  readonly started: () => CallSite | undefined;
  /** Called when a child that leads its own process group starts, and when it ends. */
  readonly detached?: ((pid: number, hasEnded: boolean) => void) | undefined;
}

/**
 * Tracks the child processes of user code, to find those that outlive their job. Those of the jobs module and of
 * loaded values may stay.
 */
export class ChildProcesses {
  readonly #options: ChildProcessesOptions;
  /** Running children, by PID. */
  readonly #children: Map<number, Holder> = new Map();
  /** Holders that have started a program, by their number. They are forgotten after a search finds nothing of them. */
  readonly #starters: Map<number, Holder> = new Map();
  readonly #numbers: WeakMap<Holder, number> = new WeakMap();
  /** Threads of the jobs module and of loaded values. Node does not report what they start. */
  readonly #threads: Map<Worker, Holder> = new Map();
  /** Daemons of the jobs module and of loaded values, by PID. They may have neither a parent nor an environment that tells so. */
  readonly #daemons: Map<number, Holder> = new Map();
  /** Starters whose programs may stay, and were counted. */
  readonly #counted: WeakSet<Holder> = new WeakSet();
  /** Where each holder has last started one. */
  readonly #callSites: WeakMap<Holder, CallSite | undefined> = new WeakMap();
  #lastNumber = 0;

  constructor(options: ChildProcessesOptions) {
    this.#options = options;
  }

  /** Whether programs may be running that are no leftovers. */
  get hasKept(): boolean {
    return this.hasKeptThreads || [...this.#starters.values()].some(mayStay);
  }

  get hasKeptThreads(): boolean {
    return this.#threadHolder !== undefined;
  }

  get #threadHolder(): Holder | undefined {
    return [...this.#threads.values()].find(mayStay);
  }

  followThread(worker: Worker, holder: Holder): void {
    this.#threads.set(worker, holder);
    worker.once('exit', () => this.#threads.delete(worker));
  }

  /** Whether children are running, and all of them may stay. */
  get areAllKept(): boolean {
    return this.#children.size > 0 && [...this.#children.values()].every(mayStay);
  }

  /** Returns a function that says whether programs of jobs have computed, read or written since its last call. Without /proc it says yes. */
  watchUse(): () => boolean {
    let last = { io: '', cpu: 0, bytes: 0 };
    const hasWorked = (): boolean => {
      const own = [...this.#children.keys()].filter((pid) => !this.isKept(pid));
      const trees = own.map((pid) => [pid, ...processes.view().descendantsOf(pid)]);
      // An idle server reads its statistics, writes its log and collects its garbage.
      const servers = trees.filter(isServer).flat();
      const others = trees.flat().filter((pid) => !servers.includes(pid));
      const io = others.map((pid) => pid + readFileSync(`/proc/${pid}/io`, 'latin1')).join();
      const cpu = cpuOf(others) + cpuOf(servers) / serverFactor;
      const bytes = servers.reduce((sum, pid) => sum + bytesOf(pid), 0);
      if (own.length > 0 && io === last.io && cpu - last.cpu < idleCpu && bytes - last.bytes < idleBytes) return false;
      last = { io, cpu, bytes };
      return true;
    };
    return () => !existsSync('/proc/self/io') || (orUndefined(hasWorked) ?? true);
  }

  isKept(pid: number): boolean {
    return mayStay(this.#children.get(pid));
  }

  /** Follows all children from now on. `starter`: the holder that starts one now, if that is known. */
  follow(follower: Pick<Follower, 'note'>, starter: () => Holder | undefined): void {
    const marked = (): { readonly holder: Holder; readonly number: number } | undefined => {
      const callSite = this.#options.started();
      const holder = starter();
      if (holder !== undefined) this.#callSites.set(holder, callSite);
      if (holder !== undefined) follower.note(holder, { what: 'starts programs' });
      return holder && { holder, number: this.#numberOf(holder) };
    };
    subscribe('child_process', (message) => {
      const { process: child } = message as { readonly process: Spawning };
      const mark = marked();
      this.#followChild(child, mark);
    });
    // These publish nothing, and may start a daemon.
    for (const name of ['spawnSync', 'execSync', 'execFileSync'] as const) {
      const run = childProcess[name] as (...args: unknown[]) => unknown;
      const followed = (...args: unknown[]): unknown => {
        const { holder, number } = marked() ?? {};
        const adopt = this.#expectDaemons(holder);
        try {
          return withStarter(number, () => run(...args.map((arg) => withStarterIn(arg, number))));
        } finally {
          adopt?.();
        }
      };
      Object.assign(childProcess, { [name]: followed });
    }
  }

  /**
   * Describes a program that an ended holder has left, if any. `isIdle`: no job runs, so programs of unknown origin
   * count too.
   */
  left(isIdle: boolean): string | undefined {
    const ended = [...this.#starters].filter(([, holder]) => holder.isOver);
    if (!this.isDue && !isIdle) return undefined;
    let holders: (Holder | undefined)[];
    try {
      holders = [...this.#holders().values()];
    } catch {
      return 'the programs of a job cannot be listed';
    }
    const at = holders.findIndex((holder) => (holder === undefined ? isIdle : isDue(holder)));
    if (at >= 0) return this.leftBy(holders[at]);
    if (holders.filter((holder) => holder?.mayLeave).length > maxAllowed)
      return `jobs have left more than ${maxAllowed} programs behind`;
    for (const [number, holder] of ended) {
      if (holders.includes(holder)) this.#counted.add(holder);
      else this.#starters.delete(number);
    }
    return undefined;
  }

  /** The message for a program of this holder that is found. */
  leftBy(holder: Holder | undefined): string {
    return withCallSite(`${holder?.title ?? 'a job'} left a program behind`, holder && this.#callSites.get(holder));
  }

  /** Whether a holder has ended whose programs were not searched yet. */
  get isDue(): boolean {
    return [...this.#starters.values()].some((holder) => holder.isOver && !this.#counted.has(holder));
  }

  /** Whether a program of a matching holder runs. Also true if the programs cannot be listed. */
  runsFor(isMeant: (holder: Holder | undefined) => boolean): boolean {
    if (![...this.#starters.values()].some(isMeant)) return false;
    return orUndefined(() => [...this.#holders().values()].some(isMeant)) ?? true;
  }

  hasStarted(holder: Holder): boolean {
    return this.#numbers.has(holder);
  }

  /** Kills the programs of a holder. Returns whether there were any. @throws if they cannot be listed */
  kill(holder: Holder): boolean {
    const pids = [...this.#holders()].flatMap(([pid, its]) => (its === holder ? pid : []));
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
    }
    return pids.length > 0;
  }

  /** The holder of each running descendant. Servers overwrite their environment, so their parent counts first. */
  #holders(): Map<number, Holder | undefined> {
    const view = processes.view();
    const known = new Map<number, Holder>();
    for (const pid of this.#daemons.keys()) if (view.hasEnded(pid)) this.#daemons.delete(pid);
    const children = new Map([...this.#daemons, ...this.#children]);
    // A thread of an ended job is a leftover itself.
    const ofThreads = this.#threadHolder;
    if (ofThreads !== undefined) for (const pid of view.childrenOfThreads()) children.set(pid, ofThreads);
    for (const [child, holder] of children)
      for (const pid of [child, ...view.descendantsOf(child)]) known.set(pid, holder);
    const found = this.#options.descendants(view).flatMap((pid) => {
      const holder = known.get(pid) ?? this.#starters.get(view.numberIn(pid, starterName) ?? 0);
      // One that has ended since it was listed has no environment any more.
      return holder === undefined && view.hasEnded(pid) ? [] : [[pid, holder] as const];
    });
    return new Map(found);
  }

  /**
   * Call this before a program starts, and the returned function when it has ended. If the holder's programs may stay,
   * processes that appeared in between are recorded as its daemons.
   */
  #expectDaemons(holder: Holder | undefined): (() => void) | undefined {
    if (holder === undefined || !mayStay(holder)) return undefined;
    const before = orUndefined(() => this.#holders());
    return () => {
      for (const [pid, its] of orUndefined(() => this.#holders()) ?? [])
        if ((its ?? holder) === holder && before?.has(pid) === false) this.#daemons.set(pid, holder);
    };
  }

  /** An odd number tells a chaos lab that the program may stay. */
  #numberOf(holder: Holder): number {
    const number = this.#numbers.get(holder) ?? (this.#lastNumber += 2) + Number(holder.isKept === true);
    this.#numbers.set(holder, number);
    this.#starters.set(number, holder);
    this.#counted.delete(holder);
    return number;
  }

  #followChild(child: Spawning, mark: { readonly holder: Holder; readonly number: number } | undefined): void {
    const spawn = child.spawn.bind(child);
    child.spawn = (options) => {
      const { envPairs } = options;
      // An environment that the caller has made from nothing stays as it is.
      if (mark !== undefined && envPairs?.some((pair) => pair.startsWith(`${markerName}=`)) === true)
        options.envPairs = [
          ...envPairs.filter((pair) => !pair.startsWith(`${starterName}=`)),
          `${starterName}=${mark.number}`,
        ];
      const adopt = this.#expectDaemons(mark?.holder);
      const result = spawn(options);
      const { pid } = child;
      if (pid === undefined) return result;
      if (options.detached === true) this.#followDetached(child, pid);
      if (mark === undefined) return result;
      this.#children.set(pid, mark.holder);
      child.once('exit', () => {
        this.#children.delete(pid);
        adopt?.();
      });
      return result;
    };
  }

  /**
   * Reports a detached child's start and end. It wraps `emit`, since the job may remove a listener, and a reused PID
   * would then count as ours.
   */
  #followDetached(child: ChildProcess, pid: number): void {
    this.#options.detached?.(pid, false);
    const emit = child.emit.bind(child) as (name: string | symbol, ...values: unknown[]) => boolean;
    child.emit = (name: string | symbol, ...values: unknown[]) => {
      if (name === 'exit') this.#options.detached?.(pid, true);
      return emit(name, ...values);
    };
  }
}

function cpuOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + (statOf(pid)?.cpuSeconds ?? 0), 0);
}

/** The amount that a process has read and written. The kernel hides it if the process has changed its user. */
function bytesOf(pid: number): number {
  const [read = 0, written = 0] = orUndefined(() => readFileSync(`/proc/${pid}/io`, 'latin1'))?.match(/\d+/g) ?? [];
  return Number(read) + Number(written);
}

/** The lines of listening sockets and of unconnected UDP ones in the kernel's tables, with their inodes. */
const listening = /^ *\S+ \S+ \S+ 0[A7](?: +\S+){5} +(\d+)|^\S+ \S+ \S+ 00010000 \S+ \S+ +(\d+)/gm;

/** Whether one of these processes listens on a socket. */
function isServer(pids: readonly number[]): boolean {
  const tables = ['tcp', 'tcp6', 'udp', 'udp6', 'unix'].map((name) =>
    orUndefined(() => readFileSync(`/proc/net/${name}`, 'latin1')),
  );
  const sockets = new Set(
    Array.from(tables.join('\n').matchAll(listening), ([, tcp, unix]) => `socket:[${tcp ?? unix}]`),
  );
  const files = pids.flatMap((pid) =>
    (orUndefined(() => readdirSync(`/proc/${pid}/fd`)) ?? []).map((fd) => `/proc/${pid}/fd/${fd}`),
  );
  return files.some((file) => sockets.has(orUndefined(() => readlinkSync(file)) ?? ''));
}

function mayStay(holder: Holder | undefined): boolean {
  return holder?.mayLeave === true || (holder?.isKept === true && !holder.isOver);
}

/** Marks an environment among a program's options, unless the caller has made it from nothing. */
function withStarterIn(options: unknown, number: number | undefined): unknown {
  if (number === undefined || !isObject(options) || !('env' in options)) return options;
  const { env } = options;
  return isObject(env) && Object.hasOwn(env, markerName)
    ? { ...options, env: { ...env, [starterName]: number } }
    : options;
}

function withStarter<T>(number: number | undefined, run: () => T): T {
  const { env } = process;
  const before = env[starterName];
  if (number !== undefined) env[starterName] = String(number);
  try {
    return run();
  } finally {
    if (before === undefined) Reflect.deleteProperty(env, starterName);
    else env[starterName] = before;
  }
}
