// The chaos lab's handle for one `muster-worker` process: starts it, reads its history, and finds its child processes.
import type { Objects } from '@muster/worker';
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Child, eachLine } from '../process/child.ts';
import type { Within } from '../process/namespaces.ts';
import type { ProcessFacts } from '../process/machine.ts';
import { childrenOf, openFilesOf, processesWith } from '../process/machine.ts';
import type { Spawn } from '../process/subreapers.ts';
import { until } from '../process/wait.ts';

/** The installed command of the worker. */
export function workerCommand(): string {
  return createRequire(import.meta.url).resolve('muster/muster-worker');
}

const ofLab = fileURLToPath(new URL('./node-main.js', import.meta.url));

/** The environment variable that identifies the descendants of an executor: `<node>/<life>-<number>`. */
export const markerName = 'MUSTER_EXECUTOR';

/** Descriptors of an agent per executor: its socket, the watchdog's pipe, and the pipe for blocking requests. */
const perExecutor = 3;

/** An event in the node's history. */
export interface Line {
  readonly event: string;
  readonly at: number;
  readonly [fact: string]: unknown;
}

/**
 * Halts processes at the next start of `job`: its executor after `ms`, or `pids` if one of `callers` has cast it. The
 * node does this itself, because the lab would be too late.
 */
export type Trap = { readonly job: string } & (
  { readonly ms: number } | { readonly callers: readonly string[]; readonly pids: readonly number[] }
);

export interface NodeProcessOptions {
  readonly id: string;
  readonly jobs: string;
  readonly secretFile: string;
  readonly dataDir: string;
  readonly env: NodeJS.ProcessEnv;
  /** More options of `muster-worker`. */
  readonly args?: readonly string[];
  /** The directory of a lab. The node ends with the lab, and the last node removes the directory. Default: no lab. */
  readonly lab?: string;
  /** The network namespace. Default: that of this process. */
  readonly within?: Within;
  /** The `muster-worker` file of another build. Default: the installed one. */
  readonly command?: string;
}

/**
 * A `muster-worker` process for tests: they send it signals, put it into a network namespace, start another build, and read its
 * whole history. `Cluster.local` has another launcher, because programs need the opposite: nodes that ignore signals to the
 * program's process group, a limited history, and a process that ends although nodes run.
 */
export class NodeProcess extends Child {
  readonly id: string;
  readonly dataDir: string;
  readonly history: Line[] = [];
  /** In the environment of all processes of the node except the reaper. */
  readonly mark: string;
  /** @internal The pid of the service in which it runs. Undefined: it has a process of its own. */
  service: number | undefined;
  readonly #process: ChildProcess;

  constructor(
    { id, secretFile, dataDir, env, args = [], jobs, lab, within, ...rest }: NodeProcessOptions,
    start: Spawn = spawn,
  ) {
    const { command: worker = workerCommand() } = rest;
    const all = ['--id', id, '--jobs', jobs, '--secret', secretFile, '--data-dir', dataDir, '--json', ...args];
    const words = lab === undefined ? [worker, ...all] : [ofLab, lab, worker, ...all];
    const [command, more] = within?.(process.execPath, words) ?? [process.execPath, words];
    const child = start(command, more, {
      stdio: ['ignore', 'pipe', 'pipe', lab === undefined ? 'ignore' : 'ipc'],
      env,
    });
    super(child);
    this.#process = child;
    this.id = id;
    this.mark = `TMPDIR=${env['TMPDIR'] ?? ''}`;
    this.dataDir = dataDir;
    child.stdout?.on(
      'data',
      eachLine((line) => {
        // A tracer that NODE_OPTIONS loads may print there as well, also without an end of line.
        const begin = line.indexOf('{"event":');
        if (begin >= 0) this.history.push(JSON.parse(line.slice(begin)) as Line);
      }),
    );
  }

  /** Resolves when it accepts jobs. @throws its error output if it ends instead. */
  async ready(): Promise<this> {
    await until(
      `node ${this.id} is ready`,
      () => {
        if (this.ending !== undefined) throw new Error(`Node ${this.id} has ended: ${this.errors}`);
        return this.lines('ready').length > 0;
      },
      60_000,
    );
    return this;
  }

  get address(): string {
    return String(this.lines('ready')[0]?.['address']);
  }

  get port(): number {
    return Number(new URL(this.address).port);
  }

  lines(event: string): Line[] {
    return this.history.filter((line) => line.event === event);
  }

  /** Jobs that have started and not ended, as reported by the node. For an ended node: in its last report. */
  get running(): Line[] {
    const gone = new Set(this.lines('gone').map(({ ref }) => ref));
    return this.lines('start').filter(({ ref }) => !gone.has(ref));
  }

  /** The objects that a node of a lab holds. Undefined: it has ended, or has not answered within 5 s. */
  async objects(): Promise<ReturnType<Objects['list']> | undefined> {
    if (!this.#process.connected) return undefined;
    this.#process.send('objects', () => undefined);
    const answered = once(this.#process, 'message', { signal: AbortSignal.timeout(5_000) }).catch(() => []);
    const [answer] = (await Promise.race([answered, this.ended.then(() => [])])) as {
      objects?: ReturnType<Objects['list']>;
    }[];
    return answer?.objects;
  }

  /** @internal For a node of a lab. */
  setTrap(trap: Trap | undefined): void {
    this.#process.send({ trap }, () => undefined);
  }

  /** The pids of executors and their descendants, even after the agent has died. */
  get marked(): number[] {
    return this.#marked.map(({ pid }) => pid);
  }

  get #marked(): ProcessFacts[] {
    return processesWith(`${markerName}=${this.id}/`, this.mark);
  }

  /** The pids of processes that jobs have started. */
  get company(): number[] {
    return this.#marked.filter(({ command }) => !isExecutor(command)).map(({ pid }) => pid);
  }

  /** The pids of all executors, including idle ones, while the agent is their parent. */
  get executors(): number[] {
    return childrenOf(this.pid).flatMap(({ pid, command }) => (isExecutor(command) ? [pid] : []));
  }

  /** Number of the agent's open descriptors, without those for executors, which change all the time, and the copy of its build, which it opens late. */
  get descriptors(): number {
    const own = openFilesOf(this.pid).filter((file) => !/\/build\.bin( \(deleted\))?$/.test(file));
    return own.length - perExecutor * this.executors.length;
  }

  /** The pid of the reaper. */
  get reaper(): number | undefined {
    return childrenOf(this.pid).find(({ command }) => command.includes('reaper/main.js'))?.pid;
  }
}

/** Whether this is the command of an executor, not of a process that a job has started. */
export function isExecutor(command: string): boolean {
  return command.includes('executor/main.js');
}
