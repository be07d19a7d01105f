// @ts-check
// A child process that has loaded what an executor has, and computes: how long the kernel alone takes to end it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const main = fileURLToPath(new URL('bare-process-main.mjs', import.meta.url));

/**
 * `apart`: like an executor, it has three sockets and a session of its own. Otherwise it has a worker thread.
 * @param {{ apart?: boolean }} options
 * @returns {import('../harness/child.mjs').Role}
 */
export function pool({ apart = false }) {
  return {
    verbs: {
      /** @param {{ settle: number, busy: number }} order */
      async kill({ settle, busy }) {
        await sleep(settle);
        /** @type {'pipe'[]} */
        const more = apart ? ['pipe', 'pipe'] : [];
        const child = spawn(process.execPath, apart ? [main] : [main, 'thread'], {
          stdio: ['ignore', 'pipe', 'inherit', ...more],
          detached: apart,
        });
        const ended = once(child, 'exit');
        await once(/** @type {import('node:stream').Readable} */ (child.stdout), 'data');
        await sleep(busy);
        const began = performance.now();
        child.kill('SIGKILL');
        await ended;
        return { dead: performance.now() - began };
      },

      /** All compute, and get their signal at the same moment. @param {{ count: number, busy: number }} order */
      async killMany({ count, busy }) {
        const children = Array.from({ length: count }, () =>
          spawn(process.execPath, [main, 'waits'], { stdio: ['ignore', 'pipe', 'inherit'] }),
        );
        const killAll = () => children.forEach((child) => child.kill('SIGKILL'));
        process.once('exit', killAll);
        const ended = Promise.all(children.map((child) => once(child, 'exit')));
        await Promise.all(children.map(({ stdout }) => once(stdout, 'data')));
        for (const child of children) child.kill('SIGUSR2');
        await sleep(busy);
        const began = performance.now();
        killAll();
        await ended;
        process.off('exit', killAll);
        return { dead: performance.now() - began };
      },
    },
  };
}
