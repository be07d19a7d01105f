/**
 * A `muster-worker` that ends when the process that has started it says so, or has ended: a process that was killed can end nobody, and
 * cannot tidy up. The last of its nodes to go removes their temporary directory.
 *
 *     node node-main.js TEMPORARY --data-dir DIR …
 */
import { ignoreSignals } from '@muster/worker';
import { rmSync } from 'node:fs';

const [temporary = ''] = process.argv.splice(2, 1);

/** As SIGTERM does; before the node listens for that, nothing runs that could finish. */
function drain(): void {
  if (process.listenerCount('SIGTERM') === 1) process.exit(1);
  process.emit('SIGTERM');
}

function end(): void {
  // The last node to go finds nobody in the directory who would still write there.
  process.on('exit', () => rmSync(temporary, { recursive: true, force: true, maxRetries: 3 }));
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
