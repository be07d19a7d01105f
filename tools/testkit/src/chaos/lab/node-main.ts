// A `muster-worker` that ends with its lab, because a killed lab cannot end it. The last node removes the lab's
// directory.
import { subscribe } from 'node:diagnostics_channel';
import { rmSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import type { Line } from './node-process.ts';
import { NodeCommands, type NodeCommand } from './node-commands.ts';

const [dir = '', command = ''] = process.argv.splice(2, 2);

function end(): void {
  process.on('exit', () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
  // Emitted instead of sent: before the node handles signals, one would end the process without the cleanup above.
  if (!process.emit('SIGTERM')) process.exit(1);
  process.emit('SIGTERM'); // ends at once
}

const commands = new NodeCommands((answer) => process.send?.(answer, () => undefined));
process.on('message', (order) => commands.obey(order as NodeCommand));
subscribe('muster:history', (line) => commands.noted(line as Line));

if (process.connected) {
  process.on('disconnect', end);
  await import(pathToFileURL(command).href);
} else end();
