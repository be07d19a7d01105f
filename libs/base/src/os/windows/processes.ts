// The `Processes` of Windows, built on job objects through a native addon.
import type { Socket } from 'node:net';
import { descendantsIn, notedForks, renice, send } from '../portable-processes.ts';
import type { Abilities, Processes, ProcessTree, ProcessView, Resident, TreeUsage } from '../processes.ts';

/** The functions of the worker's job-objects.c. All but `close` name the job object. */
interface JobObjects {
  /** Puts a process into a new job object, which kills its members when the returned handle is closed. Undefined: refused. */
  enclose(name: string, pid: number): number | undefined;
  close(handle: number): void;
  /** Kills all members. */
  end(name: string): void;
  /** The processor time of all that ever were members, then `fields` numbers for each running one. Undefined: there is no such object. */
  list(name: string): number[] | undefined;
}

const fields = 5;

interface Member {
  readonly pid: number;
  readonly parent: number;
  readonly resident: number;
  readonly cpuSeconds: number;
  /** Windows starts a `conhost.exe` for each console. It does not count as a job's leftover process. */
  readonly isConsole: boolean;
}

/** A child of this process. */
interface Adopted {
  readonly handle: number | undefined;
  /** After the exit, its PID may be reused. */
  hasExited: boolean;
}

/** The pause between two polls of a dying tree in ms. It doubles from the first value to the last. */
const [firstPause, lastPause] = [2, 100];

/** Windows has no signal for this. */
const reloadEvent = 'muster:reload';

/**
 * Lists, measures and kills processes on Windows. The agent puts each executor into a job object, which no descendant can leave.
 * It holds the only lasting handle, so the kernel kills them all when the agent dies. Without the addon, there is only the job
 * object of libuv: the children of a Node process die with it, unless they are detached.
 */
export function windowsProcesses(): Processes {
  return new WindowsProcesses();
}

class WindowsProcesses implements Processes {
  // `detached` would take it out of libuv's job object.
  readonly leading: Processes['leading'] = { detached: false, windowsHide: true };
  // No extra environment variables: libuv adds those that Windows needs.
  readonly variables: Processes['variables'] = {};
  // The pipe is overlapped, and a plain write may take the end of a read for its own.
  readonly writesDirectly = false;
  // A socket passed to a child would stay bound to our completion port, and the child would have to wait for each write
  // in a thread pool.
  readonly handsOnSockets = false;
  readonly viewPauseMs = 0;
  // SIGBREAK is Ctrl-Break, and SIGHUP a console that is being closed.
  readonly signals: Processes['signals'] = { end: ['SIGTERM', 'SIGINT', 'SIGBREAK', 'SIGHUP'], reload: reloadEvent };
  readonly forks: Processes['forks'] = notedForks;
  readonly renice: Processes['renice'] = renice;
  #jobs: JobObjects | undefined;
  /** The job object of this process. */
  #own: string | undefined;
  #whyNoAddon = `there is no addon for ${process.arch}, or it cannot be written`;
  /** By marker. */
  readonly #adopted: Map<string, Adopted> = new Map();

  readonly useAddon = (path: string): boolean => {
    try {
      const addon = { exports: {} };
      if (this.#jobs !== undefined) return true;
      process.dlopen(addon, path);
      if (!('list' in addon.exports)) throw new Error('this program does not offer Node-API');
      this.#jobs = addon.exports as JobObjects;
      return true;
    } catch (error) {
      this.#whyNoAddon = `the addon cannot be loaded (${(error as Error).message.replaceAll(/\s+/g, ' ')})`;
      return false;
    }
  };

  abilities(): Abilities {
    if (this.#jobs !== undefined) {
      const escapes = 'a process that a service of Windows starts for a job, such as WMI or the task scheduler';
      return { measures: ['memory', 'cpu', 'processes'], sampleMs: 100, finds: 'by job object', escapes };
    }
    const escapes = 'a process that a job starts behind a shell or detached';
    const warning = `Executors have no job objects, because ${this.#whyNoAddon}. So ${escapes} survives its job and its node. Use Node for x64, and allow addons.`;
    return { measures: [], sampleMs: 100, finds: 'only as direct children', escapes, warning };
  }

  adopt(child: Parameters<Processes['adopt']>[0], marker: string): ProcessTree {
    const { pid } = child;
    const handle = this.#jobs?.enclose(nameOf(marker), pid);
    if (this.#jobs !== undefined && handle === undefined)
      throw new Error(`Windows does not put process ${pid} into a job object. With --no-addons, a node does without.`);
    const adopted = { handle, hasExited: false };
    this.#adopted.set(marker, adopted);
    child.once('exit', () => (adopted.hasExited = true));
    return { pid, start: 0, marker, group: handle === undefined ? undefined : nameOf(marker) };
  }

  ownTree(marker: string): ProcessTree {
    this.#own = this.#jobs && nameOf(marker);
    return { pid: process.pid, start: 0, marker, group: this.#own };
  }

  detached(): void {
    // It stays in the job object.
  }

  killer(): ReturnType<Processes['killer']> {
    return { kill: (tree) => this.#kill(tree), died: () => undefined };
  }

  async #kill(tree: ProcessTree): Promise<void> {
    const adopted = this.#adopted.get(tree.marker);
    for (let pause = firstPause; this.#killMembers(tree, adopted); pause = Math.min(2 * pause, lastPause))
      await new Promise((go) => void setTimeout(go, pause));
    if (this.#adopted.delete(tree.marker) && adopted?.handle !== undefined) this.#jobs?.close(adopted.handle);
  }

  /** Kills the tree's live processes, and returns whether there were any. */
  #killMembers({ pid, group }: ProcessTree, adopted: Adopted | undefined): boolean {
    if (group === undefined || this.#jobs === undefined) return adopted?.hasExited !== true && send(pid, 'SIGKILL');
    this.#jobs.end(group);
    return (this.#list(group)?.members.length ?? 0) > 0;
  }

  killOwn({ group }: ProcessTree): void {
    if (group !== undefined) this.#jobs?.end(group);
    send(process.pid, 'SIGKILL');
  }

  meter(tree: ProcessTree): ReturnType<Processes['meter']> {
    return { read: () => this.#usageOf(tree) };
  }

  #usageOf({ pid, group }: ProcessTree): TreeUsage | undefined {
    const { cpu = 0, members = [] } = this.#list(group) ?? {};
    if (!members.some((member) => member.pid === pid)) return undefined;
    const all = members.filter(({ isConsole }) => !isConsole);
    const ofRunning = all.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
    const memory = all.reduce((sum, { resident }) => sum + resident, 0);
    return { memory, cpu: Math.max(cpu, ofRunning), files: 0, processes: all.length - 1 };
  }

  /** Parents are known only within the tree of this process. */
  view(): ProcessView {
    const membersOf = (group: string | undefined): Member[] => {
      const list = this.#list(group);
      if (list === undefined) throw new Error('Processes cannot be listed without a job object.');
      return list.members.filter(({ isConsole }) => !isConsole);
    };
    return {
      membersOf: (tree) => membersOf(tree.group).flatMap(({ pid }) => (pid === tree.pid ? [] : pid)),
      descendantsOf: (pid) => descendantsIn(membersOf(this.#own), pid),
      childrenOfThreads: () => [],
      numberIn: () => undefined,
      hasEnded: (pid) => !send(pid, 0),
    };
  }

  #list(group: string | undefined): { readonly cpu: number; readonly members: Member[] } | undefined {
    const [cpu, ...numbers] = (group === undefined ? undefined : this.#jobs?.list(group)) ?? [];
    const members = Array.from({ length: numbers.length / fields }, (_, at) => {
      const [pid = 0, parent = 0, resident = 0, cpuSeconds = 0, console] = numbers.slice(
        at * fields,
        (at + 1) * fields,
      );
      return { pid, parent, resident, cpuSeconds, isConsole: console === 1 };
    });
    return cpu === undefined ? undefined : { cpu, members };
  }

  /** Always empty: the kernel kills every tracked process with its node. */
  marked(): ProcessTree[] {
    return [];
  }

  ownFiles(): undefined {
    return undefined;
  }

  startOf(): number {
    return 0;
  }

  boot(): string {
    return '00000000';
  }

  /** Windows reuses PIDs soon, so a named pipe shows that a node runs. Only its user and administrators can write to that. */
  reside(resident: Resident): Promise<() => void> {
    const server = process.getBuiltinModule('node:net').createServer((socket) => {
      socket.unref().on('error', () => undefined);
      socket.once('data', () => {
        socket.destroy();
        (process as NodeJS.EventEmitter).emit(reloadEvent);
      });
    });
    return new Promise((resolve, reject) => {
      server.unref().on('error', reject);
      server.listen({ path: pipeOf(resident), exclusive: true }, () => resolve(() => void server.close()));
    });
  }

  isRunning(resident: Resident): Promise<boolean> {
    // The pipes of a node that is stopped fill up, and then a connection waits.
    return dial(resident).then(
      (socket) => (socket.destroy(), true),
      (error: NodeJS.ErrnoException) => error.code !== 'ENOENT',
    );
  }

  async askToReload(resident: Resident): Promise<void> {
    const socket = await dial(resident);
    await new Promise((sent) => socket.write('reload', sent));
    socket.destroy();
  }
}

/** The end of a marker is unique, and a name may hold no further backslash. */
function nameOf(marker: string): string {
  return `Local\\muster-${marker.slice(-100).replaceAll(/[^\w-]/g, '-')}`;
}

function pipeOf({ name }: Resident): string {
  return `\\\\.\\pipe\\muster-node-${name}`;
}

function dial(resident: Resident): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = process.getBuiltinModule('node:net').connect(pipeOf(resident), () => resolve(socket));
    socket.on('error', reject);
  });
}
