/**
 * The watchdog of an executor that cannot load the addon. It reads a pipe that carries no data and whose other end only
 * the agent holds.
 */
import { Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import type { ProcessTree } from '../reaper/processes.ts';
import { processes } from '../reaper/processes.ts';

let graceMs = 0;
parentPort?.on('message', (ms: number) => (graceMs = ms));

// oxlint-disable-next-line no-restricted-globals -- this thread has no other clock
const killProcess = (): void => void setTimeout(() => processes.killOwn(workerData as ProcessTree), graceMs);

const pipe = new Socket({ fd: 4, readable: true, writable: false });
pipe.on('end', killProcess).on('close', killProcess).on('error', killProcess);
pipe.resume();
parentPort?.postMessage('watching');
