/**
 * A `muster-worker` that ends when the process that has started it says so, or has ended: a process that was killed can end nobody, and
 * cannot tidy up. The last of its nodes to go removes their temporary directory.
 *
 *     node node-main.js TEMPORARY --data-dir DIR …
 */
import { ignoreSignals } from '@muster/worker';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const [temporary = ''] = process.argv.splice(2, 1);

/** As SIGTERM does; before the node listens for that, nothing runs that could finish. */
function drain(): void {
  if (process.listenerCount('SIGTERM') === 1) process.exit(1);
  process.emit('SIGTERM');
}

/** The next run of the program may come while this node takes last snapshots, and then waits for it. */
function announceEnd(): void {
  const file = join(process.argv[process.argv.indexOf('--data-dir') + 1] ?? temporary, 'ending');
  try {
    writeFileSync(file, String(process.pid), { mode: 0o600 });
    process.on('exit', () => rmSync(file, { force: true }));
  } catch {
    // The node has not made its directory yet.
  }
}

function end(): void {
  announceEnd();
  // The last node to go finds nobody in the directory who would still write there.
  process.on('exit', () => rmSync(temporary, { recursive: true, force: true, maxRetries: 3 }));
  // As its parent would have said. A node with kept data then lets the messages of actors finish.
  process.emit('message', { do: 'leave-queues' }, undefined);
  drain();
  drain(); // ends at once
}

// Process managers send their signals to this process as well, whose jobs the service may still wait for.
ignoreSignals();
process.on('message', (order) => order === 'end' && drain());
if (process.connected) {
  process.on('disconnect', end);
  await import('../bin/muster-worker.ts');
} else end();
