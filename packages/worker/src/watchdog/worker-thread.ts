/**
 * The watchdog of an executor that cannot load the addon. It reads a pipe that carries no data and whose other end only
 * the agent holds.
 */
import { Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import type { ProcessTree } from '../reaper/processes.ts';
import { processes } from '../reaper/processes.ts';

const killProcess = (): void => processes.killOwn(workerData as ProcessTree);

const pipe = new Socket({ fd: 4, readable: true, writable: false });
pipe.on('end', killProcess).on('close', killProcess).on('error', killProcess);
pipe.resume();
parentPort?.postMessage('watching');
