/* oxlint-disable no-restricted-globals -- this shell runs first in an executor */
/**
 * Node loads this first in each executor of `muster dev --inspect`. A thread connects the executor's inspector to the address in this module's
 * URL, so no executor opens a port. The executor goes on when it has the debugger's breakpoints.
 */
import { once } from 'node:events';
import { isMainThread, Worker } from 'node:worker_threads';

if (isMainThread) {
  // Programs that jobs start would inherit it.
  process.execArgv = process.execArgv.filter((option) => !option.includes(import.meta.url));
  Object.assign(globalThis, { [Symbol.for('muster.debugged')]: true });
  const left = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { address: decodeURIComponent(import.meta.url.split('?')[1] ?? ''), left };
  const thread = new Worker(new URL('./inspected-thread.js', import.meta.url), { workerData, execArgv: [], env: {} });
  await once(thread, 'message');
  thread.unref();
  // Node would wait for the debugger to disconnect.
  process.on('exit', () => {
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- it is no window
    thread.postMessage('leave');
    Atomics.wait(left, 0, 0, 1_000);
  });
}
