// @ts-check
// The floor of each way to start a cluster: its processes and hops with msgpackr, but no checks, flow control, leases or clean-up.
import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { underLoad } from '../harness/ordinary-loads.mjs';
import { onMessage, send } from './ordinary-bare-frames.mjs';

const main = fileURLToPath(new URL('ordinary-bare-main.mjs', import.meta.url));

/** A job process for each processor. @param {{ load: string }} options */
export const start = ({ load }) => pool(load, []);

/** The same, each behind a process that only passes bytes on. @param {{ load: string }} options */
export const local = ({ load }) => pool(load, ['relay']);

/** @param {string} load @param {string[]} words */
function pool(load, words) {
  const workers = Array.from({ length: availableParallelism() }, () => {
    const child = spawn(process.execPath, [main, ...words], { stdio: ['pipe', 'pipe', 'inherit'] });
    /** @type {((result: unknown) => void)[]} */
    const waiting = [];
    onMessage(child.stdout, (result) => waiting.shift()?.(result));
    return { child, waiting };
  });
  return underLoad(
    load,
    (job, args) =>
      new Promise((resolve) => {
        const { child, waiting } = workers.reduce((one, other) =>
          other.waiting.length < one.waiting.length ? other : one,
        );
        waiting.push(resolve);
        send(child.stdin, [job, args]);
      }),
    () => workers.forEach(({ child }) => child.stdin.end()),
  );
}
