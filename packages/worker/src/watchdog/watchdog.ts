// Starts an executor's watchdog, which kills the executor and its descendants when the agent has ended.

import { Worker } from 'node:worker_threads';
import { addon } from '../native/load-addon.ts';
import type { ProcessTree } from '../reaper/processes.ts';
import { processes } from '../reaper/processes.ts';
import { markerName } from '../reaper/markers.ts';

export interface Watchdog {
  /** Resolves when the watchdog is running. */
  readonly watching: Promise<void>;
  /** Kills this process and all of its descendants. */
  readonly killProcess: () => void;
  /** From now on, the watchdog waits `ms` after the agent's end before it kills. A job object of Windows does not. */
  readonly setGrace: (ms: number) => void;
}

let own: ProcessTree | undefined;

const workerThread = new URL('./worker-thread.js', import.meta.url);

/** The thread needs little memory, but a smaller heap would cause repeated garbage collections at its start. */
const resourceLimits = { maxOldGenerationSizeMb: 32, maxYoungGenerationSizeMb: 8, stackSizeMb: 1 };

/**
 * Starts the thread that ends this process when its agent has ended, even if the main thread is blocked and the reaper
 * has died too. The addon of Linux has such a thread, and a job object of Windows needs none. Otherwise
 * this is a worker thread, which takes 8 MiB more.
 */
export function startWatchdog({
  hasAddon,
  scratch,
}: {
  readonly hasAddon: boolean;
  readonly scratch: string;
}): Watchdog {
  const tree = (own = processes.ownTree(`${markerName}=${process.env[markerName] ?? ''}`, scratch));
  const killProcess = (): void => processes.killOwn(tree);
  if (!hasAddon) return startWorker(tree, killProcess);
  return { watching: Promise.resolve(), killProcess, setGrace: (ms) => addon.setGrace?.(ms) };
}

/** This executor, as the watchdog has found it before user code could change the environment. */
export function ownTree(): ProcessTree {
  if (own === undefined) throw new Error('The watchdog has not been started.');
  return own;
}

function startWorker(tree: ProcessTree, killProcess: () => void): Watchdog {
  // The thread gets neither the options nor the environment of this process.
  const worker = new Worker(workerThread, { workerData: tree, execArgv: [], env: processes.variables, resourceLimits });
  const watching = new Promise<void>((resolve) => void worker.once('message', () => resolve()));
  worker.on('error', killProcess).on('exit', killProcess);
  // It does not count as a leftover of a job, and does not keep the process alive.
  worker.unref();
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- it is no window
  return { watching, killProcess, setGrace: (ms) => worker.postMessage(ms) };
}
