// Spawns one executor process, with its command line, environment, limits and sockets.

import type { ChildProcess } from 'node:child_process';
import { spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { os } from '@muster/base/os';
import type { SocketPair } from './socket-pairs.ts';
import type { ProcessTree } from '../reaper/processes.ts';
import type { SpawnLimits } from '../contract/executor.ts';
import { heapReport } from '../contract/heap-report.ts';
import { markerName } from '../reaper/markers.ts';
import { capacity } from './capacity.ts';
import type { EnvironmentRules } from './environment.ts';
import { environmentOfJobs, withAbsolutePaths, withFirstPreload } from './environment.ts';
import { processes } from '../reaper/processes.ts';

export interface SpawnOptions {
  /** Undefined: it gets one of Node's pipes. */
  readonly pair: SocketPair | undefined;
  /**
   * The directory in which its node was started, where `--import` and `--require` look for modules and tracers for their settings. It
   * enters the directory of jobs before it loads anything else.
   */
  readonly from?: string | undefined;
  /** The path of the executor's program, or of a copy. */
  readonly main: string;
  /** `<node id>/<incarnation>-<number>`, unique; see `Incarnation`. */
  readonly mark: string;
  /** Its scratch directory. */
  readonly cwd: string;
  /** Where its jobs run. */
  readonly workIn: string;
  /** The descriptor of this process that becomes its standard output. */
  readonly stdout: 1 | 2;
  /** The path of its addon, see `writeAddon`. */
  readonly addon: string | undefined;
  /** The folder in which executors share compiled code. */
  readonly compiled: string | undefined;
  readonly env: EnvironmentRules;
  readonly execArgv: readonly string[];
  readonly spawnLimits: SpawnLimits;
  /** For a node inside a service: the variables that jobs may see. They do not keep it alive. */
  readonly ofService?: NodeJS.ProcessEnv | undefined;
  /** The path of a module that Node loads before all preloads, see `writePortGuard`. */
  readonly guard?: string | undefined;
}

/** An executor's process with its sockets, and the process tree that identifies it. */
export interface Spawned {
  readonly child: ChildProcess;
  /** Its scratch directory. */
  readonly cwd: string;
  readonly socket: Socket;
  /** `take` gets the bytes that the executor sends, and must copy those that it keeps. */
  receive(take: (bytes: Buffer) => void): void;
  /** See `SocketPair`. Undefined: no jobs are prefetched on this system. */
  readonly drain: (() => boolean) | undefined;
  /** Carries no data. It closes when the executor or its watchdog ends. */
  readonly watchdogPipe: Socket;
  /** For the blocking requests of the executor's main thread. */
  readonly requestSocket: Socket;
  readonly tree: ProcessTree;
}

/** `import.meta.resolve` then answers for other modules as well, which an imprint needs. */
const resolving = ['--experimental-import-meta-resolve'].filter((flag) =>
  process.allowedNodeEnvironmentFlags.has(flag),
);

const helpers = `--v8-pool-size=${capacity.helpers}`;

/**
 * Starts the process of an executor, in a session and group of its own. It has nothing to run yet.
 *
 * `--disable-proto=throw` is not given: libraries of users still read and write `__proto__`, and would break. The codec
 * guards received values instead.
 * @throws the system's error if no process can be started.
 */
export function spawnExecutor(wanted: SpawnOptions): Promise<Spawned> {
  const {
    pair,
    main,
    mark,
    from,
    cwd,
    addon = '',
    compiled = '',
    env,
    execArgv,
    spawnLimits,
    ofService,
    guard,
  } = wanted;
  const directory = from !== undefined && existsSync(from) ? from : cwd;
  const options = [...heapReport(cwd), ...resolving, helpers, ...withAbsolutePaths(execArgv, directory)];
  const [command, ...args] = commandOf(
    [...options, ...heapLimit(spawnLimits), main, wanted.workIn, addon, compiled, cwd],
    spawnLimits,
  );
  const child = spawn(command, args, {
    cwd: directory,
    env: {
      ...withFirstPreload(environmentOfJobs(ofService ?? process.env, directory, env), guard),
      [markerName]: mark,
    },
    // After the socket come two pipes. The watchdog's carries no data, and closes when the agent ends. The last is for blocking requests.
    stdio: ['ignore', wanted.stdout, 2, pair?.far ?? 'overlapped', 'pipe', 'pipe'],
    ...processes.leading,
  });
  pair?.far.destroy(); // The child has its own copy.
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    const { pid } = child;
    if (pid === undefined) return;
    const watchdogPipe = child.stdio[4] as Socket;
    // The types declare only five descriptors.
    const requestSocket = (child.stdio as unknown as Socket[])[5] as Socket;
    const socket = pair?.near ?? (child.stdio[3] as Socket);
    const receive: Spawned['receive'] = (take) =>
      void (pair === undefined ? socket.on('data', take) : (pair.take = take));
    ignoreData(watchdogPipe);
    if (ofService !== undefined) for (const held of [child, socket, watchdogPipe, requestSocket]) held.unref();
    try {
      const tree = processes.adopt(child as ChildProcess & { pid: number }, `${markerName}=${mark}`, cwd);
      // Only Linux tells at once whether a job is stuck, or merely waits for a processor.
      const drain = os.name === 'linux' ? pair?.drain : undefined;
      resolve({ child, cwd, socket, receive, drain, watchdogPipe, requestSocket, tree });
    } catch (error) {
      discard(child);
      reject(error);
    }
  });
}

/** The flag for the heap limit. It must come after the other options, since the last one wins. */
function heapLimit({ heap }: SpawnLimits): string[] {
  return heap === undefined ? [] : [`--max-old-space-size=${Math.ceil(heap / 2 ** 20)}`];
}

/** Descriptors beyond the limit, so that the agent sees a job exceed it, and can still report that. */
const spareDescriptors = 32;

const shell = '/bin/sh';
let isShellThere = false;

/** Some images have no shell. Whether there is one is found out by running it, and remembered once it has run. */
function hasShell(): boolean {
  isShellThere ||= spawnSync(shell, ['-c', ':']).status === 0;
  return isShellThere;
}

/**
 * The command that starts Node with these arguments. Where open files are limited, a shell sets the kernel's limit and is then
 * replaced by Node. Without a shell, the agent alone counts the files.
 */
function commandOf(args: readonly string[], { files }: SpawnLimits): [string, ...string[]] {
  const node: [string, ...string[]] = [process.execPath, ...args];
  if (files === undefined || !hasShell()) return node;
  // Errors are ignored: `ulimit` fails if a lower limit is already set.
  return [shell, '-c', 'ulimit -n "$0" 2>/dev/null; exec "$@"', String(files + spareDescriptors), ...node];
}

/** Kills a process whose tree could not be identified. It has run nothing yet, so it has no descendants. */
function discard(child: ChildProcess): void {
  child.kill('SIGKILL');
  for (const end of child.stdio) end?.destroy();
}

/** Discards the pipe's data, and destroys the agent's side when the other side closes. */
function ignoreData(pipe: Socket): void {
  pipe
    .on('error', () => undefined)
    .once('end', () => pipe.destroy())
    .resume();
}

/** The working directory. Undefined: it has been removed. */
export function currentDirectory(): string | undefined {
  try {
    return process.cwd();
  } catch {
    return undefined;
  }
}
