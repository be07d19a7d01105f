// The `Processes` of macOS, which has neither /proc nor cgroups. `PsKiller` kills trees, and `Samples` shares one run
// of `ps` among all usage meters. An executor lists its detached children in a file, the ledger, so that they can be
// found after its death.
import { appendFileSync, readFileSync, rm } from 'node:fs';
import type { Clock } from '../../seams.ts';
import { descendantsIn, notedForks, renice, send } from '../portable-processes.ts';
import type { Processes, ProcessTree, ProcessView, TreeKiller, UsageMeter } from '../processes.ts';
import type { Row } from './ps.ts';
import { Ps } from './ps.ts';
import type { Known } from './trees.ts';
import { findTree, knownFrom, leadsGroup, noteOf, wasThere } from './trees.ts';

const sampleMs = 500;

/** Lists, measures and kills processes on macOS, with process groups and `ps`. */
export function macosProcesses(): Processes {
  const ps = new Ps();
  const samples = new Samples(ps);
  const treeOf = (pid: number, marker: string, scratch: string): ProcessTree => {
    // Beside the folder, since jobs list and empty that.
    return { pid, start: seconds(), marker, ledger: `${scratch}.detached` };
  };
  return {
    abilities: () => ({
      measures: ['memory', 'cpu', 'processes'],
      sampleMs,
      finds: 'by process group, and by parent and environment with ps',
      escapes: 'a process that has left both its group and its parent, if its environment is cleared or hidden',
    }),
    leading: { detached: true, windowsHide: false },
    variables: { PATH: ps.path },
    writesDirectly: true,
    handsOnSockets: true,
    adopt: ({ pid }, marker, scratch) => treeOf(pid, marker, scratch),
    ownTree: (marker, scratch) => treeOf(process.pid, marker, scratch),
    detached: noteInLedger,
    killer: (clock) => new PsKiller(ps, clock),
    killOwn: (tree) => killOwn(ps, tree),
    meter: (tree) => meterOf(samples, tree),
    view: () => viewOf(ps.now()),
    viewPauseMs: sampleMs,
    forks: notedForks,
    marked(variable, ending) {
      const pattern = new RegExp(` (${variable}=\\S*${ending}(?:-\\d+)?) `);
      return ps.now().flatMap(({ pid, start, words }) => {
        const [, marker] = pattern.exec(words) ?? [];
        return marker === undefined ? [] : { pid, start, marker };
      });
    },
    renice,
    ownFiles: () => undefined,
    startOf: seconds,
    boot: () => '00000000',
    reside: async () => () => undefined,
    isRunning: async ({ pid, start }) =>
      (await ps.soon({ hasWords: false })).some((row) => row.pid === pid && wasThere(row, start)),
    askToReload: async ({ pid }) => void process.kill(pid, 'SIGHUP'),
    signals: { end: ['SIGTERM', 'SIGINT'], reload: 'SIGHUP' },
  };
}

function seconds(): number {
  return Math.floor(Date.now() / 1_000);
}

/**
 * Records a detached child. macOS hides the environment of its own programs, such as `sh`, so once their parent is
 * dead, only the ledger tells whose they are.
 */
function noteInLedger({ ledger }: ProcessTree, pid: number, hasEnded: boolean): void {
  try {
    if (ledger !== undefined) appendFileSync(ledger, noteOf(pid, seconds(), hasEnded));
  } catch {
    // The child can still be found by its parent and its marker.
  }
}

function readLedger({ ledger }: ProcessTree): string {
  try {
    return ledger === undefined ? '' : readFileSync(ledger, 'latin1');
  } catch {
    return ''; // It has detached nothing.
  }
}

/** Finds the processes of a tree, including those in its ledger. */
function findNoted(table: readonly Row[], tree: ProcessTree, known: Known = new Map()): Row[] {
  for (const [pid, time] of knownFrom(readLedger(tree), table)) if (!known.has(pid)) known.set(pid, time);
  return findTree(table, tree, known);
}

function viewOf(table: readonly Row[]): ProcessView {
  const rowOf = (pid: number): Row | undefined => table.find((row) => row.pid === pid);
  return {
    membersOf: (tree) => findNoted(table, tree).flatMap(({ pid }) => (pid === tree.pid ? [] : pid)),
    descendantsOf: (pid) => descendantsIn(table, pid),
    childrenOfThreads: () => [],
    numberIn(pid, variable) {
      const [, value] = new RegExp(` ${variable}=(\\d+) `).exec(rowOf(pid)?.words ?? '') ?? [];
      return value === undefined ? undefined : Number(value);
    },
    hasEnded: (pid) => rowOf(pid) === undefined,
  };
}

/** Kills the processes outside the tree's group, with their own groups, which hold children newer than the table. */
function killOutsiders(found: readonly Row[], tree: ProcessTree): void {
  for (const { pid, group } of found) if (group !== tree.pid) send(group === pid ? -pid : pid, 'SIGKILL');
}

/** Maximum number of searches before the process kills itself. */
const maxSearches = 10;

function killOwn(ps: Ps, tree: ProcessTree): void {
  try {
    const known: Known = new Map();
    for (let search = 0; search < maxSearches; search += 1) {
      const outsiders = findNoted(ps.now(), tree, known).filter(({ group }) => group !== tree.pid);
      if (outsiders.length === 0) return;
      killOutsiders(outsiders, tree);
    }
  } finally {
    send(-tree.pid, 'SIGKILL');
  }
}

interface Kill {
  readonly tree: ProcessTree;
  readonly known: Known;
  readonly done: () => void;
  failures: number;
}

/** The pause between two searches in ms. It doubles from the first value to the last. */
const [firstPause, lastPause] = [20, 1_000];

/** A group is killed after this time in ms, even if `ps` has not yet told who the children are. */
const maxListingMs = 500;

/** After this many failures of `ps`, the end of the group must suffice. */
const maxFailures = 8;

/** Lists the descendants while their parents live, kills them, and looks again until none is left. All kills share the searches. */
class PsKiller implements TreeKiller {
  readonly #ps: Ps;
  readonly #clock: Clock;
  readonly #kills: Set<Kill> = new Set();
  #pause: number = firstPause;
  #isSearching = false;
  #wake: (() => void) | undefined;

  constructor(ps: Ps, clock: Clock) {
    this.#ps = ps;
    this.#clock = clock;
  }

  async kill(tree: ProcessTree): Promise<void> {
    const late = this.#clock.after(maxListingMs, () => send(-tree.pid, 'SIGKILL'));
    await new Promise<void>((done) => {
      this.#kills.add({ tree, known: new Map(), done, failures: 0 });
      this.#pause = firstPause;
      this.#wake?.();
      if (!this.#isSearching) void this.#searchUntilDone();
    });
    late.cancel();
    if (tree.ledger !== undefined) rm(tree.ledger, () => undefined);
  }

  died(): void {
    // The next search is near, and one for all deaths is enough.
  }

  async #searchUntilDone(): Promise<void> {
    this.#isSearching = true;
    await new Promise<void>((go) => this.#clock.soon(go));
    while (this.#kills.size > 0) {
      // A table says nothing about kills that came after it was begun.
      const kills = [...this.#kills];
      const table = await this.#ps.soon({ hasWords: true }).catch(() => undefined);
      for (const kill of kills) {
        if (!(table === undefined ? killBlindly(kill) : killListed(kill, table))) continue;
        this.#kills.delete(kill);
        kill.done();
      }
      if (this.#kills.size > 0) await this.#rest();
    }
    this.#isSearching = false;
  }

  /** Pauses between searches. Not on the clock, whose timers would not keep a reaper alive after its agent has gone. */
  #rest(): Promise<void> {
    const pause = this.#pause;
    this.#pause = Math.min(2 * pause, lastPause);
    return new Promise((go) => {
      const timer = setTimeout(go, pause);
      this.#wake = () => (clearTimeout(timer), go());
    });
  }
}

/**
 * Kills a tree's processes in the table, and returns whether there were none. The group comes last, so that its
 * watchdog can finish the work if the killer dies.
 */
function killListed({ tree, known }: Kill, table: readonly Row[]): boolean {
  const found = findNoted(table, tree, known);
  killOutsiders(found, tree);
  if (found.length > 0 && leadsGroup(table, tree)) send(-tree.pid, 'SIGKILL');
  return found.length === 0;
}

function killBlindly(kill: Kill): boolean {
  kill.failures += 1;
  return !send(-kill.tree.pid, 'SIGKILL') && kill.failures >= maxFailures;
}

/** The latest process table, shared by all meters. It is refreshed only while a meter reads it. */
class Samples {
  readonly #ps: Ps;
  #latest: { readonly table: readonly Row[]; readonly at: number } = { table: [], at: -Infinity };
  #nextAt = -Infinity;

  constructor(ps: Ps) {
    this.#ps = ps;
  }

  get latest(): { readonly table: readonly Row[]; readonly at: number } {
    if (performance.now() >= this.#nextAt) void this.#take();
    return this.#latest;
  }

  async #take(): Promise<void> {
    const at = performance.now();
    this.#nextAt = Infinity;
    const table = await this.#ps.soon({ hasWords: false }).catch(() => undefined);
    if (table !== undefined) this.#latest = { table, at };
    this.#nextAt = Math.max(at + sampleMs, performance.now() + sampleMs / 2);
  }
}

function meterOf(samples: Samples, tree: ProcessTree): UsageMeter {
  const since = performance.now();
  const known: Known = new Map();
  /** `ps` forgets the time of a process that has ended, so what was last seen of it is kept. */
  let cpuOf = new Map<number, number>();
  let cpuOfEnded = 0;
  return {
    read() {
      const { table, at } = samples.latest;
      if (at < since) return { memory: 0, cpu: 0, files: 0, processes: 0, age: Infinity };
      const all = findTree(table, tree, known);
      const own = all.find(({ pid }) => pid === tree.pid);
      if (own === undefined) return undefined;
      const before = cpuOf;
      cpuOf = new Map(all.map(({ pid, cpuSeconds }) => [pid, cpuSeconds]));
      for (const [pid, cpu] of before) if (!cpuOf.has(pid)) cpuOfEnded += cpu;
      return {
        memory: all.reduce((sum, { resident }) => sum + resident, 0),
        cpu: all.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, cpuOfEnded),
        files: 0,
        processes: all.length - 1,
        isRunnable: own.isRunnable,
        age: performance.now() - at,
      };
    },
  };
}
