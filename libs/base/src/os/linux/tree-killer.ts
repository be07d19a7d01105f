// Kills an executor with all its descendants on Linux. `TreeKiller` does so from outside, for agent and reaper: it
// kills the cgroup or a childless leader at once, and otherwise scans /proc until nothing is left. `killOwnTree` is for
// a process that ends itself, and `findDescendants` only lists. The leader is the first process of a tree.
import type { Clock } from '../../seams.ts';
import type { ProcessTree } from '../processes.ts';
import { markerByLimit } from './limit-mark.ts';
import { ProcessScan } from './process-scan.ts';
import { isEmpty, killMembers, membersOf } from './cgroups.ts';
import { childrenOf, descendantsOf, environmentOf, resetPriority, isAlive, renice, statOf } from './proc.ts';
import type { ProcessStat } from './proc.ts';

interface Kill {
  readonly tree: ProcessTree;
  /** Known descendants: PID and start time. */
  readonly known: Map<number, number>;
  /** Whether the descendants were listed. */
  isListed: boolean;
  /** Whether its process group was killed. */
  isKilled: boolean;
  /** When its descendants were last searched. */
  searchedAt: number;
  /** Whether it had no descendants when it was killed. */
  hadNoDescendants: boolean;
  readonly done: () => void;
}

/** A kill that has not started yet. */
function newKill(tree: ProcessTree, done: () => void): Kill {
  return {
    tree,
    known: new Map(),
    isListed: false,
    isKilled: false,
    searchedAt: -Infinity,
    hadNoDescendants: false,
    done,
  };
}

/** The pause between two searches in ms. It doubles from the first value to the last. */
const firstPause = 1;
const lastPause = 50;

/**
 * Kills process groups and all descendants of their leaders. It finds them by parent, by group, and by the marker in
 * their environment, which also finds processes that left their group and parent (`setsid`, double fork). It repeats
 * the search until no process is left. A process that clears its environment *and* changes its parent is found by
 * the mark in its limits, or in the executor's cgroup.
 *
 * A cgroup is killed at once. Without one, leaders are killed last: an executor has a watchdog that does the same if agent
 * and reaper die during a kill. It ends with its executor, so by then nothing may be left to do.
 *
 * If /proc cannot be read for lack of file descriptors, groups are killed, and the search is repeated until it works.
 *
 * The first process of a container must wait for orphans, as the init program of `muster-worker` does. Zombies count as
 * ended here.
 */
export class TreeKiller {
  readonly #clock: Clock;
  readonly #pendingKills: Set<Kill> = new Set();
  /** Kills whose cgroups were killed since the last search. */
  readonly #dying: Kill[] = [];
  readonly #scan: ProcessScan = new ProcessScan();
  #pause: number = firstPause;
  #isScheduled = false;
  #waiting = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Kills a process tree. Resolves when none of its processes is alive. */
  kill(tree: ProcessTree): Promise<void> {
    return new Promise((done) => {
      const pending = newKill(tree, done);
      this.#pendingKills.add(pending);
      if (tree.group !== undefined) this.#killCgroup(pending);
      this.#schedule();
    });
  }

  /**
   * Kills the cgroup at once, since a busy process takes processor time from all that follows. If this is the only
   * kill, it first checks for descendants. Afterwards it is mostly too late for that, and a search of all processes
   * would delay the next job.
   */
  #killCgroup(pending: Kill): void {
    let wasAlone = false;
    if (this.#pendingKills.size === 1) attempt(() => void (wasAlone = isAlone(pending.tree)));
    if (!killMembers(pending.tree.group)) return;
    pending.hadNoDescendants = wasAlone;
    this.#dying.push(pending);
  }

  /** A leader has died, so the next search can start now. */
  died(): void {
    if (this.#pendingKills.size > 0) this.#schedule();
  }

  /** All kills of one tick share one search. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const look = (): void => {
      this.#isScheduled = false;
      this.#pause = firstPause;
      this.#search();
    };
    // Runs after the current turn has sent its output, so that the next job does not wait for the search.
    this.#clock.soon(() => this.#clock.soon(look));
  }

  #wait(): void {
    if (this.#waiting) return;
    this.#waiting = true;
    this.#clock.after(this.#pause, () => {
      this.#waiting = false;
      this.#search();
    });
    this.#pause = Math.min(2 * this.#pause, lastPause);
  }

  #search(): void {
    if (!attempt(() => this.#killAll())) this.#killGroups();
    if (this.#pendingKills.size > 0) this.#wait();
  }

  #killAll(): void {
    const killed = this.#followCgroups();
    for (const pending of this.#pendingKills) if (!pending.isKilled && this.#killIfAlone(pending)) killed.push(pending);
    // Dying needs processor time too. Raise priorities only after all kills, since running leaders compete with us.
    for (const { tree } of killed) renice(tree.pid, 0);
    // Both decisions share one scan. Otherwise a leader that dies between them would cause a needless search.
    const dying = new Set([...this.#pendingKills].filter(isDying));
    for (const pending of this.#pendingKills)
      if (pending.hadNoDescendants && !dying.has(pending) && isEmpty(pending.tree.group)) this.#finish(pending);
    if (this.#pendingKills.size > 0 && !this.#canWait(dying)) this.#searchAll();
  }

  /**
   * Kills the process groups of the cgroups that were just killed. Descendants may have left a cgroup, so unless the
   * leader shows that it has none, they are searched while it dies. Dying takes longer than the search.
   */
  #followCgroups(): Kill[] {
    const killed = this.#dying.splice(0);
    for (const { tree } of killed) if (leadsGroup(tree)) kill(-tree.pid);
    for (const pending of killed) {
      pending.isKilled = true;
      pending.hadNoDescendants ||= isAlone(pending.tree);
      if (pending.hadNoDescendants) pending.searchedAt = this.#clock.now();
    }
    return killed;
  }

  /** A process without descendants is killed at once, without searching all processes. */
  #killIfAlone(pending: Kill): boolean {
    if (!isAlone(pending.tree)) return false;
    kill(-pending.tree.pid);
    pending.isKilled = pending.hadNoDescendants = true;
    pending.searchedAt = this.#clock.now();
    return true;
  }

  /**
   * While leaders are dying, searching all processes would only take processor time from them. Escaped descendants can
   * wait a little. Without descendants there is nothing to search, because a dying process starts no others.
   */
  #canWait(dying: ReadonlySet<Kill>): boolean {
    const since = this.#clock.now() - lastPause;
    const wasSearched = (pending: Kill): boolean =>
      pending.searchedAt > since || (pending.hadNoDescendants && dying.has(pending));
    return dying.size > 0 && [...this.#pendingKills].every((pending) => pending.isKilled && wasSearched(pending));
  }

  /** One search of all processes for all kills. */
  #searchAll(): void {
    const now = this.#clock.now();
    const found = new Map([...this.#pendingKills].map((pending) => [pending, [] as ProcessStat[]]));
    const pendingKills = [...found.keys()];
    for (const pending of pendingKills) {
      if (!pending.isListed) addDescendants(pending);
      addGroupMembers(pending);
      pending.searchedAt = now;
    }
    for (const suspect of this.#scan.since(oldestOf(pendingKills))) {
      const pending = ownerOf(suspect, pendingKills);
      if (pending !== undefined) found.get(pending)?.push(suspect);
    }
    for (const [pending, left] of found) {
      if (left.length > 0) killTree(pending, left);
      else this.#finish(pending);
    }
  }

  /** If /proc cannot be read, groups are killed anyway. Escaped descendants are searched later. */
  #killGroups(): void {
    for (const pending of this.#pendingKills) {
      if (!pending.isKilled) kill(-pending.tree.pid);
      pending.isKilled = true;
    }
  }

  #finish(pending: Kill): void {
    this.#pendingKills.delete(pending);
    pending.done();
  }
}

/**
 * The PIDs of all running descendants of a process.
 * @throws the system's error if /proc cannot be read.
 */
export function findDescendants(tree: ProcessTree): number[] {
  const pending = newKill(tree, () => undefined);
  addDescendants(pending);
  addGroupMembers(pending);
  return new ProcessScan().since(tree.start).flatMap((found) => {
    const own = found.pid !== tree.pid && ownerOf(found, [pending]) !== undefined;
    return own ? [found.pid] : [];
  });
}

/** Maximum number of searches before the process kills itself. */
const maxSearches = 10;

/**
 * For a process that ends itself and cannot wait: kills its descendants until a search finds no new ones, then its own
 * group.
 */
export function killOwnTree(tree: ProcessTree): void {
  resetPriority(); // Other threads may be spinning, and nobody else would lower their priority.
  try {
    const isKilled = new Set<number>();
    for (let look = 0; look < maxSearches; look += 1) {
      const descendants = findDescendants(tree).filter((pid) => !isKilled.has(pid));
      if (descendants.length === 0) return;
      for (const pid of descendants) kill(pid);
      for (const pid of descendants) isKilled.add(pid);
    }
  } finally {
    kill(-tree.pid);
  }
}

/** The start time of the oldest killed process. Its descendants are younger. */
function oldestOf(pendingKills: readonly Kill[]): number {
  return Math.min(...pendingKills.map(({ tree }) => tree.start));
}

/** The kill that a process belongs to. Its environment is read last and only if needed, because that is slow. */
function ownerOf(found: ProcessStat, pendingKills: readonly Kill[]): Kill | undefined {
  const older = pendingKills.filter(({ tree }) => found.start >= tree.start);
  const known = older.find((pending) => isKnown(found, pending));
  if (known !== undefined || older.length === 0) return known;
  const environment = environmentOf(found.pid);
  const markers = older.map(({ tree }) => tree.marker);
  // Most young processes belong to other executors, and say so.
  const isNamed = markers.some((one) => environment.includes(`\0${one.slice(0, one.indexOf('=') + 1)}`));
  const marker = isNamed
    ? markers.find((one) => environment.includes(`\0${one}\0`))
    : markerByLimit(found.pid, markers);
  return older.find(({ tree }) => tree.marker === marker);
}

/** Whether the process is the leader, a known descendant, or in its group. */
function isKnown({ pid, group, start }: ProcessStat, { tree, known }: Kill): boolean {
  if (pid === tree.pid) return start === tree.start;
  return known.get(pid) === start || (group === tree.pid && leadsGroup(tree));
}

/**
 * Whether the process leads a group, has no running descendants, and never had a child that could have left some. Its
 * cgroup takes longer to read, and is only checked after its death. After its end this is not known, because its
 * children then have another parent.
 */
function isAlone({ pid, start }: ProcessTree): boolean {
  const children = childrenOf(pid);
  const leader = statOf(pid);
  const isLeader = leader?.start === start && leader.group === pid && isAlive(leader);
  return isLeader && !leader.hasWaited && children.length === 0;
}

/** Whether any of its threads is still running. The first one may end long before the last. */
function isDying({ tree: { pid, start } }: Kill): boolean {
  const stat = statOf(pid);
  return stat?.start === start && (isAlive(stat) || stat.threads > 1);
}

/** Whether the group still belongs to this process. Its number is not reused while the group has members. */
function leadsGroup({ pid, start }: ProcessTree): boolean {
  const leader = statOf(pid);
  return leader === undefined || leader.start === start;
}

/**
 * Kills escaped descendants first, then the whole group including its leader at once. Otherwise a job could see its
 * child die, and report that as a failure although its executor was killed.
 */
function killTree(pending: Kill, left: readonly ProcessStat[]): void {
  const { tree } = pending;
  const leading = leadsGroup(tree);
  for (const { pid, group } of left) if (!(leading && group === tree.pid)) kill(pid);
  if (leading) kill(-tree.pid);
  if (leading && !pending.isKilled) renice(tree.pid, 0); // Dying needs processor time too, so its priority is restored.
  pending.isKilled = true;
}

/** Lists the descendants while their parents are alive. */
function addDescendants(pending: Kill): void {
  for (const pid of descendantsOf(pending.tree.pid)) addProcess(pending.known, pid);
  pending.isListed = true;
}

/** Adds the members of its cgroup, which a process leaves only if it asks the kernel for that. */
function addGroupMembers({ tree, known }: Kill): void {
  for (const pid of membersOf(tree.group)) addProcess(known, pid);
}

/** Runs a read of /proc. Returns false if the system cannot answer now, e.g. for lack of file descriptors. */
function attempt(look: () => void): boolean {
  try {
    look();
    return true;
  } catch (error) {
    if (error instanceof Error && 'syscall' in error) return false;
    throw error;
  }
}

function addProcess(known: Map<number, number>, pid: number): void {
  const stat = statOf(pid);
  if (stat !== undefined) known.set(pid, stat.start);
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has ended. Processes of other users cannot be identified by the marker either.
  }
}
