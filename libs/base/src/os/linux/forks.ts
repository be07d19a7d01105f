import { openSync, readdirSync, readFileSync, readSync } from 'node:fs';

/** Tells quickly whether this process may have started others. To search for them takes longer than a short job. */
export class Forks {
  /** Node's own threads, which start no processes. User code has not run yet. */
  readonly #own: ReadonlySet<string> = new Set(threadsOfAll());
  /** The state when it was last idle: how many processes it has waited for, and its number of threads. */
  #base: { reaped: string; threads: string } = { reaped: '', threads: '' };
  /** The machine's newest PID at the last poll that found no children. */
  #newest: string | undefined;

  /** Ignores children that have ended so far. This opens the files that stay open. */
  settle(): void {
    children.read();
    this.#base = readStat();
  }

  note(): void {
    // Nothing to note: the kernel tracks children.
  }

  /** Whether the process has had children since the last poll. One that has ended may have left others. */
  happened(isKept: (pid: number) => boolean, keepsThreads: boolean): boolean {
    // Read first, because processes that start meanwhile have a higher number.
    const newest = lastPid.read();
    if (newest !== undefined && newest === this.#newest) return false;
    const { reaped: before, threads: fewest } = this.#base;
    const { reaped, threads } = readStat();
    const isForked =
      reaped === '' || reaped !== before || hasChildren(threads !== fewest && !keepsThreads, this.#own, isKept);
    // Threads that stay, such as Node's own for files, were checked once. If their number is the same, they are not
    // checked again.
    if (isForked) this.#base.reaped = reaped;
    else this.#base.threads = threads;
    this.#newest = isForked ? undefined : newest;
    return isForked;
  }
}

/** A file in /proc that stays open, because reading it again costs a fifth of opening it. Errors count as unknown. */
class OpenFile {
  readonly #path: string;
  readonly #buffer: Buffer = Buffer.allocUnsafeSlow(4_096);
  #file: number | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  read(): string | undefined {
    try {
      this.#file ??= openSync(this.#path, 'r');
      return this.#buffer.toString('latin1', 0, readSync(this.#file, this.#buffer, 0, this.#buffer.length, 0));
    } catch {
      return undefined;
    }
  }
}

// Only of the main thread: these fields are the same for all threads, and adding up the other ones takes the kernel
// twice as long.
const stat = new OpenFile(`/proc/self/task/${process.pid}/stat`);
const children = new OpenFile(`/proc/self/task/${process.pid}/children`);
// The last PID or thread ID of the whole machine. While it is the same, no process was started, and the slower checks
// can be skipped. Not every kernel has this file.
const lastPid = new OpenFile('/proc/sys/kernel/ns_last_pid');

/** Page faults and processor time of ended children, which change with each one; and the number of threads. */
function readStat(): { readonly reaped: string; readonly threads: string } {
  const text = stat.read();
  if (text === undefined) return { reaped: '', threads: '' };
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ', 18);
  return { reaped: [fields[8], fields[10], fields[13], fields[14]].join(' '), threads: fields[17] ?? '' };
}

/**
 * Whether there are children that are not kept. Each thread lists its own. If the number of threads is unchanged, only the main thread is checked. Reading
 * all of them takes longer than a short job, so threads that never start processes are skipped.
 */
function hasChildren(ofAll: boolean, own: ReadonlySet<string>, isKept: (pid: number) => boolean): boolean {
  const ofMain = children.read();
  if (ofMain === undefined || ofMain.split(' ').some((pid) => pid !== '' && !isKept(Number(pid)))) return true;
  try {
    return ofAll && childrenOfThreads(own).length > 0;
  } catch {
    return true; // Unknown, so the agent checks it.
  }
}

/** The children of all threads but these. @throws if a thread ends meanwhile */
export function childrenOfThreads(except: ReadonlySet<string>): number[] {
  return readdirSync('/proc/self/task')
    .filter((thread) => !except.has(thread))
    .flatMap((thread) => readFileSync(`/proc/self/task/${thread}/children`, 'latin1').match(/\d+/g) ?? [])
    .map(Number);
}

/** Empty: unknown. Then all threads are checked. */
function threadsOfAll(): string[] {
  try {
    return readdirSync('/proc/self/task');
  } catch {
    return [];
  }
}
