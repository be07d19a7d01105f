/* oxlint-disable no-restricted-globals -- a part of the shell of an executor */
import fs from 'node:fs';

/** A longer text is no log line, and the thread pool is worth its cost. */
const maxLine = 16_384;

/**
 * Every this many lines, one is written asynchronously. Otherwise a job that awaits line after line would block its
 * timers and its abort.
 */
const yieldEvery = 256;

/**
 * Makes `fs.write` of a text to the standard streams, or of a line to a regular file, write at once, as `console.log` does. Loggers such as pino use it, and do not wait.
 * In the thread pool, each job's last line would be a leftover, and the wait for it would take as long as twenty short jobs.
 */
export function writeLogsAtOnce(): void {
  let lines = 0;
  fs.write = new Proxy(fs.write, {
    apply(write, self, args: unknown[]): unknown {
      const [descriptor, text, position] = args;
      const done = args.at(-1);
      if (typeof descriptor === 'number' && typeof text === 'string' && typeof done === 'function') {
        try {
          if (
            descriptor === 1 ||
            descriptor === 2 ||
            (isLineOfFile(descriptor, text, position) && (lines += 1) % yieldEvery > 0)
          )
            return process.nextTick(done, null, Reflect.apply(fs.writeSync, fs, args.slice(0, -1)), text);
        } catch {
          // Nothing was written, and the usual way reports why.
        }
      }
      return Reflect.apply(write, self, args);
    },
  });
}

/** A pipe or a device could block the executor. */
function isLineOfFile(descriptor: number, text: string, position: unknown): boolean {
  const isLine = text.length <= maxLine && text.endsWith('\n') && typeof position !== 'number';
  return isLine && fs.fstatSync(descriptor).isFile();
}
