// @ts-check
import { once } from 'node:events';
import { writeSync } from 'node:fs';
import { Worker } from 'node:worker_threads';

const spin = () => {
  for (;;);
};

await import('muster/jobs');
// Without native code, only a worker thread can end a process that spins when nobody else is left to do it.
const thread = 'setInterval(() => undefined, 60_000); require("node:worker_threads").parentPort.postMessage("up")';
if (process.argv.includes('thread')) await once(new Worker(thread, { eval: true }), 'message');
if (process.argv.includes('waits')) {
  process.once('SIGUSR2', spin);
  setInterval(() => undefined, 60_000);
}
writeSync(1, 'up');
if (!process.argv.includes('waits')) spin();
