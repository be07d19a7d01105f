// Keeps a service's preloaded modules from listening on the service's own ports when they run again in executors.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The source of a module that executors preload first. A preload of the service that listens, as an exporter of metrics
 * does, would find its port taken and crash every executor. So servers that no job owns get a free loopback port.
 * Threads run the preloads again; programs that jobs start must not run this module.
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
