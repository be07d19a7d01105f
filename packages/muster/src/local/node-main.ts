/**
 * The program of each node of `Cluster.local`: a `muster-worker` that ends when its parent process tells it to, or
 * dies. A killed parent cannot clean up, so the last node to exit removes the temporary directory.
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

/** How often to check, 20 ms apart, whether the other nodes have left the queues. */
const maxPolls = 150;

/** Drains the node, as SIGTERM does. If the node does not listen yet, no job runs, so the process exits. */
function drain(): void {
  if (!(process as NodeJS.EventEmitter).emit('muster:end')) process.exit(1);
}

/** Marks this node as ending, so that the next run of the program waits until it has stored its last snapshots. */
function announceEnd(): void {
  if (isEnding) return;
  isEnding = true;
  mark(temporary, 'ending');
  process.on('exit', markEndIn(process.argv[process.argv.indexOf('--data-dir') + 1] ?? temporary));
}

/** Gives this node's queued jobs back, and waits until all nodes have, since any of them may host the queue. */
async function leaveQueues(): Promise<void> {
  // Nobody listens until the node runs.
  await new Promise((left) => (process as NodeJS.EventEmitter).emit('muster:leave-queues', left) || left(undefined));
  hasLeftQueues();
  for (let polls = 0; polls < maxPolls && markedIn(temporary, 'serving') !== undefined; polls += 1) await sleep(20);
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
