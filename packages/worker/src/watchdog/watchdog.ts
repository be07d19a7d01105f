import { Worker } from 'node:worker_threads';
import { killOwnTree } from '../reaper/tree-killer.ts';
import type { ProcessTree } from '../reaper/tree-killer.ts';
import { startOf } from '../reaper/processes.ts';
import { markerName } from '../reaper/markers.ts';

export interface Watchdog {
  /** Resolves when the watchdog is running. */
  readonly watching: Promise<void>;
  /** Kills this process and all of its descendants. */
  readonly killProcess: () => void;
}

const workerThread = new URL('./worker-thread.js', import.meta.url);

/** The thread needs little memory, but a smaller heap would cause repeated garbage collections at its start. */
const resourceLimits = { maxOldGenerationSizeMb: 32, maxYoungGenerationSizeMb: 8, stackSizeMb: 1 };

/**
 * Starts the thread that ends this process when its agent has ended, even if the main thread is blocked and the reaper
 * has died too. The addon has such a thread. Without it, this is a worker thread, which takes 8 MiB more.
 */
export function startWatchdog({ hasAddon }: { readonly hasAddon: boolean }): Watchdog {
  const tree = ownTree();
  const killProcess = (): void => killOwnTree(tree);
  const watching = hasAddon ? Promise.resolve() : startWorker(tree, killProcess);
  return { watching, killProcess };
}

/** This executor. Must be called before user code, which may change the environment. */
export function ownTree(): ProcessTree {
  const { pid } = process;
  return { pid, start: startOf(pid), marker: `${markerName}=${process.env[markerName] ?? ''}` };
}

function startWorker(tree: ProcessTree, killProcess: () => void): Promise<void> {
  // The thread gets neither the options nor the environment of this process.
  const worker = new Worker(workerThread, { workerData: tree, execArgv: [], env: {}, resourceLimits });
  const watching = new Promise<void>((resolve) => void worker.once('message', () => resolve()));
  worker.on('error', killProcess).on('exit', killProcess);
  // It does not count as a leftover of a job, and does not keep the process alive.
  worker.unref();
  return watching;
}
