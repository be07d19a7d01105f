// A `muster-worker` that ends with its lab, because a killed lab cannot end it. The last node removes the lab's
// directory.
import type { Objects } from '@muster/worker';
import { subscribe } from 'node:diagnostics_channel';
import { rmSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

const [dir = '', command = ''] = process.argv.splice(2, 2);

function end(): void {
  process.on('exit', () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
  // Emitted instead of sent: before the node handles signals, one would end the process without the cleanup above.
  if (!process.emit('SIGTERM')) process.exit(1);
  process.emit('SIGTERM'); // ends at once
}

// Whoever has a key may read its object, so a node lists them to nobody over the network.
let objects: Objects | undefined;
subscribe('muster:objects', (started) => (objects = started as Objects));
process.on('message', (word) => word === 'objects' && process.send?.({ objects: objects?.list() }, () => undefined));

if (process.connected) {
  process.on('disconnect', end);
  await import(pathToFileURL(command).href);
} else end();
