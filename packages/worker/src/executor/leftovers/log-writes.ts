/* oxlint-disable no-restricted-globals -- a part of the shell of an executor */
import fs from 'node:fs';

/**
 * Makes `fs.write` of a text to the standard streams write at once, as `console.log` does. Loggers such as pino use it, and do not wait.
 * In the thread pool, each job's last line would be a leftover, and the wait for it would take as long as twenty short jobs.
 */
export function writeLogsAtOnce(): void {
  fs.write = new Proxy(fs.write, {
    apply(write, self, args: unknown[]): unknown {
      const [descriptor, text] = args;
      const done = args.at(-1);
      if ((descriptor === 1 || descriptor === 2) && typeof text === 'string' && typeof done === 'function') {
        try {
          return process.nextTick(done, null, Reflect.apply(fs.writeSync, fs, args.slice(0, -1)), text);
        } catch {
          // Nothing was written, and the usual way reports why.
        }
      }
      return Reflect.apply(write, self, args);
    },
  });
}
