// @ts-check
import { writeSync } from 'node:fs';
import { Worker } from 'node:worker_threads';

await import('@muster/worker/jobs');
// The thread is what ends an executor whose agent and reaper are gone.
new Worker('setInterval(() => undefined, 60_000); require("node:worker_threads").parentPort.postMessage("up")', {
  eval: true,
}).once('message', () => {
  const spin = () => {
    for (;;);
  };
  if (process.argv[2] === 'waits') process.once('SIGUSR2', spin);
  writeSync(1, 'up');
  if (process.argv[2] !== 'waits') spin();
});
