/**
 * Information about processes from /proc. It is read synchronously, because that never blocks and is faster than a
 * promise.
 *
 * These functions throw the system's error if the kernel cannot answer, e.g. for lack of file descriptors. Otherwise
 * living processes could count as ended.
 */
import { closeSync, openSync, readdirSync, readSync, statSync, writeFileSync } from 'node:fs';
import { orUndefined } from '../../values.ts';
import { setPriority } from 'node:os';
import { systemClock } from '../../system.ts';
import { Autogroups } from './autogroups.ts';

/** The needed fields of /proc/PID/stat. */
export interface ProcessStat {
  readonly pid: number;
  /** One letter: Z and X are dead. */
  readonly state: string;
  readonly group: number;
  /** Start time in clock ticks since boot. PID and start time together identify a process. */
  readonly start: number;
  readonly threads: number;
  /** Whether it has waited for a child that ended. */
  readonly hasWaited: boolean;
  /** CPU time in seconds, including children that it has waited for. */
  readonly cpuSeconds: number;
  /** The children's share of `cpuSeconds`. */
  readonly childSeconds: number;
  /** Resident memory in bytes. */
  readonly resident: number;
}

/** Clock ticks per second: 100 on every Linux that Node supports. */
const ticks = 100;

/** Undefined: the process does not exist. @throws the system's error if that cannot be determined. */
export function statOf(pid: number): ProcessStat | undefined {
  const fields = fieldsOf(pid);
  if (fields === undefined) return undefined;
  const field = (at: number): number => Number(fields[at]);
  return {
    pid,
    state: fields[0] ?? '',
    group: field(2),
    start: field(19),
    threads: field(17),
    // The page faults of its children. Every process causes some.
    hasWaited: field(8) > 0,
    cpuSeconds: (field(11) + field(12) + field(13) + field(14)) / ticks,
    childSeconds: (field(13) + field(14)) / ticks,
    resident: field(21) * pageSize(),
  };
}

/** The processor time of a process's main thread in seconds. Undefined: that cannot be read now. */
export function mainCpuOf(pid: number): number | undefined {
  try {
    const fields = fieldsOf(pid, `/task/${pid}`);
    return fields && (Number(fields[11]) + Number(fields[12])) / ticks;
  } catch {
    return undefined; // There is no free descriptor.
  }
}

/** How long a process's main thread has waited for a processor, in seconds. Undefined: that cannot be read. */
export function waitedOf(pid: number): number | undefined {
  try {
    const nanoseconds = read(`/proc/${pid}/schedstat`)?.split(' ')[1];
    return nanoseconds === undefined ? undefined : Number(nanoseconds) / 1e9;
  } catch {
    return undefined; // There is no free descriptor.
  }
}

/** Milliseconds for which the threads of a process have run, and waited for a processor. 0: the kernel does not tell. @throws like `statOf` */
export function schedulingOf(pid: number): { readonly ran: number; readonly waited: number } {
  const sum = { ran: 0, waited: 0 };
  for (const thread of threadsOf(pid)) {
    const [ran = 0, waited = 0] = numbers(read(`/proc/${pid}/task/${thread}/schedstat`) ?? '');
    sum.ran += ran / 1e6;
    sum.waited += waited / 1e6;
  }
  return sum;
}

/** Whether any thread of a process runs, or waits for a processor. @throws like `statOf` */
export function hasRunnableThread(pid: number): boolean {
  return threadsOf(pid).some((thread) => fieldsOf(pid, `/task/${thread}`)?.[0] === 'R');
}

function threadsOf(pid: number): string[] {
  return ifExists(() => readdirSync(`/proc/${pid}/task`)) ?? [];
}

/** Resident bytes of a process and its descendants, without file-backed pages. Undefined: that cannot be read now. */
export function privateMemoryOf(pid: number): number | undefined {
  return orUndefined(() => {
    let pages = 0;
    for (const one of [pid, ...descendantsOf(pid)]) {
      const [, resident = 0, ofFiles = 0] = numbers(read(`/proc/${one}/statm`) ?? '');
      pages += resident - ofFiles;
    }
    return pages * pageSize();
  });
}

/** The fields of /proc/PID/stat, or of a thread's, after the name, which is in parentheses and may contain more. */
function fieldsOf(pid: number, thread = ''): string[] | undefined {
  const text = read(`/proc/${pid}${thread}/stat`);
  return text?.slice(text.lastIndexOf(')') + 2).split(' ');
}

let page: number | undefined;

/** The page size in bytes, from the auxiliary vector of this process. */
function pageSize(): number {
  return (page ??= auxiliary(6) ?? 4_096);
}

/** An entry of the auxiliary vector: pairs of a key and a value, 8 bytes each. */
function auxiliary(key: number): number | undefined {
  const vector = Buffer.from(read('/proc/self/auxv') ?? '', 'latin1');
  for (let at = 0; at + 16 <= vector.length; at += 16) {
    if (vector.readBigUInt64LE(at) === BigInt(key)) return Number(vector.readBigUInt64LE(at + 8));
  }
  return undefined;
}

/** The start time of an existing process. @throws the system's error */
export function startOf(pid: number): number {
  const stat = statOf(pid);
  if (stat === undefined) throw new Error(`There is no process ${pid} in /proc.`);
  return stat.start;
}

export function isAlive({ state }: ProcessStat): boolean {
  return state !== 'Z' && state !== 'X';
}

/**
 * The environment of a process, with a NUL before and after each `NAME=value`. Empty if it cannot be read. @throws like
 * `statOf`
 */
export function environmentOf(pid: number): string {
  const path = `/proc/${pid}/environ`;
  let text = read(path);
  // It looks empty for a moment when the process starts another program, and a daemon does that several times in a row.
  for (let tries = 3, waited = 0; text === '' && tries > 0; tries -= 1) {
    for (; waited < maxExecMs && isLoading(pid); waited += 1) Atomics.wait(never, 0, 0, 1);
    text = read(path);
  }
  return `\0${text ?? ''}`;
}

/** The soft limit of a process's file locks. Undefined: it has none. @throws like `statOf` */
export function lockLimitOf(pid: number): bigint | undefined {
  const [, soft] = /^Max file locks +(\d+)/m.exec(read(`/proc/${pid}/limits`) ?? '') ?? [];
  return soft === undefined ? undefined : BigInt(soft);
}

/** How long to wait for the kernel to load a program. It needs far less, unless the process gets no processor. */
const maxExecMs = 200;
const never = new Int32Array(new SharedArrayBuffer(4));

/** Whether the process is in the middle of `exec`: it has memory, but no code yet. */
function isLoading(pid: number): boolean {
  const fields = fieldsOf(pid);
  return fields !== undefined && fields[20] !== '0' && fields[23] === '0';
}

/**
 * Distinguishes processes with the same PID without reading their files. Undefined: the process has ended. @throws like
 * `statOf`
 */
export function inodeOf(pid: number): number | undefined {
  return statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.ino;
}

/** The PIDs of all processes. @throws like `statOf` */
export function allPids(): number[] {
  return readdirSync('/proc').flatMap((name) => (/^[1-9]/.test(name) ? [Number(name)] : []));
}

let autogroups: Autogroups | undefined;

/**
 * Sets the priority of a session's leader, with its threads and future children. If Linux distributes processor time between sessions
 * (autogroup), the niceness only counts within a session, so the session's value is set too.
 */
export function renice(pid: number, niceness: number, ofSession: number = niceness): void {
  ignoreErrors(() => {
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), niceness);
  });
  autogroups ??= new Autogroups(systemClock, (of, value) => writeFileSync(`/proc/${of}/autogroup`, String(value)));
  autogroups.set(pid, ofSession);
}

/** Restores the normal priority of this thread and its session. Other threads keep theirs. */
export function resetPriority(): void {
  ignoreErrors(() => setPriority(0));
  ignoreErrors(() => writeFileSync('/proc/self/autogroup', '0'));
}

/** Ignores errors, e.g. for ended processes, missing permissions, or systems without autogroups. */
function ignoreErrors(set: () => void): void {
  try {
    set();
  } catch {
    // See above.
  }
}

/** All descendants of a process whose parents are still alive. @throws like `statOf` */
export function descendantsOf(pid: number): number[] {
  const found: number[] = [];
  for (let next: number[] = [pid]; next.length > 0;) {
    next = next.flatMap((parent) => childrenOf(parent)).filter((child) => !found.includes(child));
    found.push(...next);
  }
  return found;
}

/**
 * The children of a process. Each thread lists its own ones; those of the first thread alone are much faster to read.
 * @throws like `statOf`
 */
export function childrenOf(pid: number, ofAllThreads = true): number[] {
  const threads = ofAllThreads ? threadsOf(pid) : [String(pid)];
  return threads.flatMap((thread) => numbers(read(`/proc/${pid}/task/${thread}/children`) ?? ''));
}

/**
 * Bytes of a process's memory that belong to no file, with shared pages counted proportionally (PSS). Undefined if the
 * kernel does not tell.
 * @throws like `statOf`
 */
export function ownMemoryOf(pid: number): number | undefined {
  const [, anonymous, shared] =
    /^Pss_Anon: +(\d+) kB$[^]*^Pss_Shmem: +(\d+) kB$/m.exec(read(`/proc/${pid}/smaps_rollup`) ?? '') ?? [];
  return anonymous === undefined ? undefined : (Number(anonymous) + Number(shared)) * 1_024;
}

/** Number of open files of a process. @throws like `statOf` */
export function openFilesOf(pid: number): number {
  // Newer kernels report the number here, older ones 0.
  const said = ifExists(() => statSync(`/proc/${pid}/fd`).size) ?? 0;
  return said > 0 ? said : (ifExists(() => readdirSync(`/proc/${pid}/fd`)) ?? []).length;
}

/** Number of open files of this process. @throws the system's error if no descriptor is left to find out. */
export function ownFiles(): number {
  const said = statSync('/proc/self/fd').size;
  return said > 0 ? said : readdirSync('/proc/self/fd').length;
}

function numbers(text: string): number[] {
  return text.split(' ').filter(Boolean).map(Number);
}

/** A reusable buffer that grows as needed. */
let buffer = Buffer.allocUnsafeSlow(16_384);

/**
 * Reads a file of /proc. Undefined if the process does not exist or may not be read. Twice as fast as `readFileSync`,
 * which matters because a search reads hundreds of files.
 */
function read(path: string): string | undefined {
  return ifExists(() => {
    const file = openSync(path, 'r');
    try {
      let size = 0;
      for (let more = -1; more !== 0; size += more) {
        if (size === buffer.length) buffer = Buffer.concat([buffer], 2 * size);
        more = readSync(file, buffer, size, buffer.length - size, null);
      }
      return buffer.toString('latin1', 0, size);
    } finally {
      closeSync(file);
    }
  });
}

/** The errors for processes that have ended or belong to another user. */
const absent: ReadonlySet<unknown> = new Set(['ENOENT', 'ESRCH', 'EACCES', 'EPERM']);

function ifExists<Result>(look: () => Result): Result | undefined {
  try {
    return look();
  } catch (error) {
    if (absent.has((error as NodeJS.ErrnoException).code)) return undefined;
    throw error;
  }
}
