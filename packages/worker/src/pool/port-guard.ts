import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The service's preloads run in its executors too. One that listens, as an exporter of metrics does, would find its port taken and crash
 * them all. So until the jobs module has loaded, servers get a free port of loopback. Threads run the preloads again, and programs that
 * jobs start must not run this.
 */
const program = String.raw`
const { subscribe, unsubscribe } = require('node:diagnostics_channel');
const name = 'tracing:net.server.listen:asyncStart';
const move = ({ options }) => ['port', 'host'].forEach((key, at) => Reflect.set(options, key, [0, '127.0.0.1'][at]));
const end = () => unsubscribe(name, move);
subscribe(name, move);
if (require('node:worker_threads').isMainThread) {
  process.once('muster:loaded', end);
  process.env.NODE_OPTIONS = process.env.NODE_OPTIONS.replace(/^--require "(?:[^"\\]|\\.)*" /, '');
  if (process.env.NODE_OPTIONS === '') delete process.env.NODE_OPTIONS;
} else setImmediate(end);
`;

/** Writes that program into a folder, and returns its path. */
export function writePortGuard(folder: string): string {
  const path = join(folder, 'port-guard.cjs');
  writeFileSync(path, program);
  return path;
}
