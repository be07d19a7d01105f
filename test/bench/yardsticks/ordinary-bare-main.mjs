// @ts-check
// A job process of the bare model, or with `relay` the process before it. Its replies have the order of the calls.
import { spawn } from 'node:child_process';

if (process.argv.includes('relay')) {
  const child = spawn(process.execPath, process.argv.slice(1, 2), { stdio: ['pipe', 'pipe', 'inherit'] });
  process.stdin.pipe(child.stdin);
  child.stdout.pipe(process.stdout);
} else {
  const { onMessage, send } = await import('./ordinary-bare-frames.mjs');
  const jobs = /** @type {Record<string, (args: any) => unknown>} */ (await import('../jobs/ordinary.mjs'));
  let last = Promise.resolve();
  onMessage(process.stdin, ([job, args]) => {
    last = last.then(async () => send(process.stdout, await jobs[job]?.(args)));
  });
}
