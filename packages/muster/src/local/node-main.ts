/**
 * A `muster-worker` that ends when the process that has started it says so, or has ended: a process that was killed can end nobody, and
 * cannot tidy up. The last of its nodes to go removes their temporary directory.
 *
 *     node node-main.js TEMPORARY --data-dir DIR …
 */
import { ignoreSignals } from '@muster/worker';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { mark, markedIn, markEndIn } from '../managed/marks.ts';

const [temporary = ''] = process.argv.splice(2, 1);
const hasEnded = mark(temporary, 'running');
const hasLeftQueues = mark(temporary, 'serving');
let isEnding = false;

/** For the other nodes to leave the queues, 20 ms apart. */
const maxPolls = 150;

/** As SIGTERM does; before the node listens for that, nothing runs that could finish. */
function drain(): void {
  if (!(process as NodeJS.EventEmitter).emit('muster:end')) process.exit(1);
}

/** The next run of the program may come while this node takes last snapshots, and then waits for it. */
function announceEnd(): void {
  if (isEnding) return;
  isEnding = true;
  mark(temporary, 'ending');
  process.on('exit', markEndIn(process.argv[process.argv.indexOf('--data-dir') + 1] ?? temporary));
}

/** As the parent would have done: all nodes give their queued jobs back before one closes, since any may have the queue. */
async function leaveQueues(): Promise<void> {
  // Nobody listens until the node runs.
  await new Promise((left) => (process as NodeJS.EventEmitter).emit('muster:leave-queues', left) || left(undefined));
  hasLeftQueues();
  for (let look = 0; look < maxPolls && markedIn(temporary, 'serving') !== undefined; look += 1) await sleep(20);
}

async function end(): Promise<void> {
  announceEnd();
  process.on('exit', () => {
    hasEnded();
    if (markedIn(temporary, 'running') === undefined)
      rmSync(temporary, { recursive: true, force: true, maxRetries: 3 });
  });
  await leaveQueues();
  drain();
  drain(); // ends at once
}

// Process managers send their signals to this process as well, whose jobs the service may still wait for.
ignoreSignals();
process.on('message', (order: 'end' | { readonly do?: string }) => {
  if (order === 'end' || order.do === 'announce-end') announceEnd();
  if (order === 'end') drain();
});
if (process.connected) {
  process.on('disconnect', () => void end());
  await import(import.meta.resolve('muster/muster-worker'));
} else await end();
