import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The service's preloads run in its executors too. One that listens, as an exporter of metrics does, would find its port taken and crash
 * them all. So servers that no job owns get a free port of loopback. Threads run the preloads again, and programs that jobs start must not
 * run this.
 */
const program = String.raw`
const { subscribe, unsubscribe } = require('node:diagnostics_channel');
const name = 'tracing:net.server.listen:asyncStart';
let isOfJob = () => false;
const move = ({ options }) => isOfJob() || ['port', 'host'].forEach((key, at) => Reflect.set(options, key, [0, '127.0.0.1'][at]));
subscribe(name, move);
if (require('node:worker_threads').isMainThread) {
  process.once('muster:loaded', (tell) => (isOfJob = tell));
  process.env.NODE_OPTIONS = process.env.NODE_OPTIONS.replace(/^--require "(?:[^"\\]|\\.)*" /, '');
  if (process.env.NODE_OPTIONS === '') delete process.env.NODE_OPTIONS;
} else setImmediate(() => unsubscribe(name, move));
`;

/** Writes that program into a folder, and returns its path. */
export function writePortGuard(folder: string): string {
  const path = join(folder, 'port-guard.cjs');
  writeFileSync(path, program);
  return path;
}
