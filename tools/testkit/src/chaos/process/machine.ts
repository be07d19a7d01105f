/**
 * Reads facts about processes, sockets and files from `/proc`, so that chaos tests need not trust Muster's own reports.
 */
import { orUndefined } from '@muster/base';
import { closeSync, openSync, readdirSync, readlinkSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';

export interface ProcessFacts {
  readonly pid: number;
  readonly parent: number;
  /** Z and X mean dead. */
  readonly state: string;
  /** Start time in clock ticks since boot. Together with the pid, it identifies a process. */
  readonly start: number;
  /** User and system time in clock ticks (100 per second). */
  readonly ticks: number;
  readonly command: string;
}

/** Undefined if the process does not exist or is a zombie. */
export function processOf(pid: number): ProcessFacts | undefined {
  const stat = statOf(pid);
  return stat && withCommand(stat);
}

type Stat = Omit<ProcessFacts, 'command'>;

/** Commands are read only when needed, because a search visits all processes. */
function withCommand(stat: Stat): ProcessFacts {
  return { ...stat, command: (read(`/proc/${stat.pid}/cmdline`) ?? '').replaceAll('\0', ' ').trim() };
}

function statOf(pid: number): Stat | undefined {
  const text = read(`/proc/${pid}/stat`);
  if (text === undefined) return undefined;
  const [state = '', parent, ...rest] = text.slice(text.lastIndexOf(')') + 2).split(' ');
  if (state === 'Z' || state === 'X') return undefined;
  return { pid, parent: Number(parent), state, start: Number(rest[17]), ticks: Number(rest[9]) + Number(rest[10]) };
}

/** Whether a process with this id runs. */
export function isAlive(pid: number): boolean {
  return statOf(pid) !== undefined;
}

/** Whether all threads of a process have ended. Its connections stay open until then. */
export function hasEnded(pid: number): boolean {
  return !isAlive(pid) && (orUndefined(() => readdirSync(`/proc/${pid}/task`).length) ?? 0) <= 1;
}

/** Whether all threads of a process have stopped after SIGSTOP. On a busy machine this takes a while. */
export function isStopped(pid: number): boolean {
  const threads = readdirSync(`/proc/${pid}/task`).map((thread) => read(`/proc/${pid}/task/${thread}/stat`) ?? '');
  return threads.every((text) => text.slice(text.lastIndexOf(')') + 2).startsWith('T'));
}

/** The pids of processes that run or wait for a processor, without kernel threads. */
export function running(): number[] {
  const kernel = 2;
  return pids().filter((pid) => {
    const stat = statOf(pid);
    return stat?.state === 'R' && stat.parent !== kernel;
  });
}

/** All processes whose environment contains all of these texts. */
export function processesWith(...texts: string[]): ProcessFacts[] {
  return pids().flatMap((pid) => {
    const environment = read(`/proc/${pid}/environ`) ?? '';
    const found = texts.every((text) => environment.includes(text)) ? processOf(pid) : undefined;
    return found === undefined ? [] : [found];
  });
}

export function childrenOf(pid: number): ProcessFacts[] {
  return pids().flatMap((each) => {
    const found = statOf(each);
    return found?.parent === pid ? [withCommand(found)] : [];
  });
}

/**
 * Scans all processes once. Returns a function that lists the descendants of a pid, and skips the subtrees below
 * processes for which `enters` is false.
 */
export function descendants(): (pid: number, enters?: (process: ProcessFacts) => boolean) => ProcessFacts[] {
  const first = new Map(
    pids()
      .flatMap((pid) => statOf(pid) ?? [])
      .map((stat) => [stat.pid, stat]),
  );
  // If a parent has died during the search, its children have another one by now, and may be new.
  const all = pids().flatMap((pid) => (first.has(first.get(pid)?.parent ?? 0) ? first.get(pid) : statOf(pid)) ?? []);
  return function below(pid, enters): ProcessFacts[] {
    const children = all.filter(({ parent }) => parent === pid).map(withCommand);
    return children.flatMap((child) => [child, ...(enters?.(child) === false ? [] : below(child.pid, enters))]);
  };
}

/** Sends a signal to those of these processes that still exist. */
export function signalAll(all: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of all) orUndefined(() => process.kill(pid, signal));
}

/** When a process has started, in ms since the epoch. The kernel counts in steps of 10 ms. */
export function startTimeOf({ start }: ProcessFacts): { readonly earliest: number; readonly latest: number } {
  const before = Date.now();
  const age = 1_000 * Number.parseFloat(read('/proc/uptime') ?? '') - 10 * start;
  return { earliest: before - age - 10, latest: Date.now() - age + 10 };
}

/** The limit of file locks, which an executor sets as a mark for its descendants. Undefined: there is none. */
export function lockLimitOf(pid: number): string | undefined {
  return /^Max file locks +(\d{19})/m.exec(read(`/proc/${pid}/limits`) ?? '')?.[1];
}

/** Number of open files, sockets and pipes. Undefined: the process is gone, or belongs to someone else. */
export function descriptorsOf(pid: number): number | undefined {
  return orUndefined(() => readdirSync(`/proc/${pid}/fd`).length);
}

/** The targets of a process's descriptors. Empty: the process is gone, or belongs to someone else. */
export function openFilesOf(pid: number): string[] {
  const descriptors = orUndefined(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  return descriptors.flatMap((fd) => orUndefined(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? []);
}

/** An environment variable of a process. Undefined: it is not set, or the process is gone. */
export function variableOf(pid: number, name: string): string | undefined {
  const lines = read(`/proc/${pid}/environ`)?.split('\0');
  return lines?.find((line) => line.startsWith(`${name}=`))?.slice(name.length + 1);
}

/** Whether the process carries the marker of an executor, which its descendants inherit. */
export function isExecutors(pid: number): boolean {
  return read(`/proc/${pid}/environ`)?.includes('MUSTER_EXECUTOR=') === true;
}

/** Resident memory in bytes. */
export function residentOf(pid: number): number {
  const pages = read(`/proc/${pid}/statm`)?.split(' ')[1];
  return Number(pages ?? 0) * 4_096;
}

/**
 * Sockets that listen on or are connected to one of these ports, without those in TIME_WAIT.
 * @param holders Only the sockets of these processes count: a port that has become free may go to any program. Default: all.
 */
export function socketsOn(ports: ReadonlySet<number>, holders?: readonly number[]): string[] {
  const held = holders && new Set(holders.flatMap(openFilesOf));
  const lines = ['/proc/net/tcp', '/proc/net/tcp6'].flatMap((file) => (read(file) ?? '').split('\n').slice(1));
  const timeWait = '06';
  return lines.flatMap((line) => {
    const [, local = '', remote = '', state = '', ...more] = line.trim().split(/\s+/);
    if (held?.has(`socket:[${more[5]}]`) === false) return [];
    const ours = [local, remote].some((address) => ports.has(Number.parseInt(address.slice(-4), 16)));
    return ours && state !== timeWait ? [`${local} ${remote} ${state}`] : [];
  });
}

/** The number of TCP ports on which a process listens. */
export function listenersOf(pid: number): number {
  const own = new Set(openFilesOf(pid));
  const table = `${read('/proc/net/tcp')}${read('/proc/net/tcp6')}`;
  return [...table.matchAll(/ 0A(?: +\S+){5} +(\d+)/g)].filter(([, inode]) => own.has(`socket:[${inode}]`)).length;
}

/** All files below a directory. */
export function filesBelow(dir: string): string[] {
  const entries = orUndefined(() => readdirSync(dir, { recursive: true, withFileTypes: true })) ?? [];
  return entries.flatMap((entry) => (entry.isDirectory() ? [] : [join(entry.parentPath, entry.name)]));
}

/** Modification time of a file in ms since the epoch. Undefined: it does not exist. */
export function changedAt(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs;
}

/**
 * All pids except those of kernel threads, which are most processes of a small machine. Containers do not show them.
 */
function pids(): number[] {
  const showsKernel = read('/proc/2/stat')?.startsWith('2 (kthreadd) ') === true;
  const ofKernel = new Set(showsKernel ? read('/proc/2/task/2/children')?.split(' ') : []);
  return readdirSync('/proc').flatMap((name) => (/^[1-9]/.test(name) && !ofKernel.has(name) ? [Number(name)] : []));
}

/** One buffer for all reads. Tests poll these files, and `readFileSync` would allocate this much for each of them. */
const chunk = Buffer.allocUnsafe(65_536);

function read(path: string): string | undefined {
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    let text = '';
    for (let length; (length = readSync(file, chunk)) > 0;) text += chunk.toString('latin1', 0, length);
    return text;
  } catch {
    return undefined;
  } finally {
    if (file !== undefined) closeSync(file);
  }
}
