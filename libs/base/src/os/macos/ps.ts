/** Reads the process table from `ps`. One run takes tens of milliseconds, so callers share them. */
import type { SpawnSyncReturns } from 'node:child_process';

/** A running process. */
export interface Row {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly isRunnable: boolean;
  /** Bytes. */
  readonly resident: number;
  readonly cpuSeconds: number;
  /** Seconds since the epoch. */
  readonly start: number;
  /** Its arguments and, if the system shows it, its environment: words with a space before and after each. */
  readonly words: string;
}

/** One option for each: FreeBSD takes everything behind the first `=` as a heading. */
const columns = ['pid', 'ppid', 'pgid', 'state', 'rss', 'time', 'lstart'].flatMap((name) => ['-o', `${name}=`]);

/** The time is `minutes:seconds.hundredths`; others put hours and days before. `lstart` is `Tue Dec  1 09:39:14 2026`. */
const layout =
  /^ *(\d+) +(\d+) +(\d+) +(\S+) +(\d+) +(?:(\d+)-)?([\d:.]+) +\w{3} (\w{3} +\d+ \d\d:\d\d:\d\d \d{4})(.*)$/s;

/** Leaves out zombies, and lines that belong to an argument. */
export function parseTable(text: string): Row[] {
  return text.split('\n').flatMap((line) => {
    const [, pid, parent, group, state = 'Z', resident, days = 0, time = '', start, words] = layout.exec(line) ?? [];
    if (state.startsWith('Z')) return [];
    const seconds = time.split(':').reduce((sum, part) => 60 * sum + Number(part), 0);
    return {
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      isRunnable: state.startsWith('R'),
      resident: 1_024 * Number(resident),
      cpuSeconds: 86_400 * Number(days) + seconds,
      start: Date.parse(`${start} UTC`) / 1_000,
      words: ` ${words} `,
    };
  });
}

/** The system's own program comes first. macOS shows environments with `-E`, the other BSDs with `-e`. */
const ways = ['/bin/ps', 'ps'].flatMap((program) => ['-E', '-e'].map((flag) => ({ program, flag })));

type Outcome = Pick<SpawnSyncReturns<string>, 'pid' | 'stdout' | 'stderr'> & { readonly error?: Error | undefined };

export class Ps {
  /** Taken before user code runs, whose calls are followed and which may change the environment. */
  readonly #run = { ...process.getBuiltinModule('node:child_process') };
  readonly path: string = process.env['PATH'] ?? '/bin:/usr/bin';
  readonly #options = {
    // The names of months, the decimal point and the hour depend on these.
    env: { PATH: this.path, LC_ALL: 'C', TZ: 'UTC0' },
    cwd: '/',
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    timeout: 10_000,
    killSignal: 'SIGKILL',
  } as const;
  /** The index in `ways` that has worked. */
  #way: number | undefined;

  /** Runs `ps` synchronously. @throws if `ps` gives no table */
  now(): Row[] {
    for (let way = this.#way ?? 0; ; way += 1) {
      const table = this.#tableOf(way, this.#run.spawnSync(...commandOf(way, true), this.#options));
      if (table !== undefined) return table;
    }
  }

  /** Runs `ps` asynchronously. @throws like `now` */
  async soon({ hasWords }: { readonly hasWords: boolean }): Promise<Row[]> {
    for (let way = this.#way ?? 0; ; way += 1) {
      const outcome = await new Promise<Outcome>((resolve) => {
        const { pid = 0 } = this.#run.execFile(...commandOf(way, hasWords), this.#options, (error, stdout, stderr) =>
          resolve({ pid, stdout, stderr, error: error === null || typeof error.code === 'number' ? undefined : error }),
        );
      });
      const table = this.#tableOf(way, outcome);
      if (table !== undefined) return table;
    }
  }

  /**
   * Parses the output. Undefined: try the next way. Only an initial refusal does that, since `-e` means something else
   * on macOS.
   */
  #tableOf(way: number, { pid, stdout, stderr, error }: Outcome): Row[] | undefined {
    const table = error === undefined ? parseTable(stdout) : [];
    if (table.some((row) => row.pid === process.pid)) {
      this.#way = way;
      return table.filter((row) => row.pid !== pid);
    }
    const isRefused = error === undefined ? stderr !== '' : (error as NodeJS.ErrnoException).code === 'ENOENT';
    if (isRefused && this.#way === undefined && way + 1 < ways.length) return undefined;
    throw new Error(`ps does not list the processes: ${error?.message ?? stderr.slice(0, 200)}`, { cause: error });
  }
}

function commandOf(way: number, hasWords: boolean): [string, string[]] {
  const { program, flag } = ways[way] as (typeof ways)[number];
  return [program, ['-axww', flag, ...columns, ...(hasWords ? ['-o', 'command='] : [])]];
}
