// A `muster-worker` that ends with its lab, because a killed lab cannot end it. The last node removes the lab's
// directory.
import type { Objects } from '@muster/worker';
import { subscribe } from 'node:diagnostics_channel';
import { rmSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { signalAll } from '../process/machine.ts';
import type { Line, Trap } from './node-process.ts';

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

let trap: Trap | undefined;
process.on('message', (word) => typeof word === 'object' && ({ trap } = word as { trap?: Trap }));
/** By reference: ends the halt of a job. */
const resumes = new Map<unknown, () => void>();
subscribe('muster:history', (line) => {
  const { event, job, ref, pid } = line as Line;
  // A job that is told to stop must be able to clean up.
  if (event === 'exit' || event === 'gone') resumes.get(ref)?.();
  if (event !== 'start' || trap === undefined || job !== trap.job) return;
  if ('ms' in trap) {
    if (!pid || pid === process.pid) return;
    // A timer takes at least 1 ms, which is too late for the shortest jobs.
    if (trap.ms < 1) signalAll([Number(pid)], 'SIGSTOP');
    const halt = setTimeout(signalAll, trap.ms, [Number(pid)], 'SIGSTOP');
    resumes.set(ref, () => (resumes.delete(ref), clearTimeout(halt), signalAll([Number(pid)], 'SIGCONT')));
    // The fault may hit another run of the job.
    setTimeout(() => resumes.get(ref)?.(), trap.ms + 1_000).unref();
  } else if (trap.callers.some((one) => String(ref).startsWith(one))) signalAll(trap.pids, 'SIGSTOP');
  else return;
  trap = undefined;
});

if (process.connected) {
  process.on('disconnect', end);
  await import(pathToFileURL(command).href);
} else end();
