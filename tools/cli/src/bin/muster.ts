#!/usr/bin/env node
// The entry of the `muster` command. It connects the command line to this process's streams, signals and exit code.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { os, readPipes } from '@muster/base/os';
import { releaseSignal, reserveSignal } from '@muster/base/processes';
import { ownBuild } from '@muster/rexi';
import { main } from '../main.ts';

readPipes(process.argv);

const end = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM'])
  reserveSignal(signal, () => {
    end.abort();
    // A second signal kills this process, unless it is a duplicate: npm forwards the signal that the terminal sent to
    // both.
    void sleep(500, undefined, { ref: false }).then(() => releaseSignal(signal));
  });
reserveSignal('SIGHUP', () => end.abort());
// nodemon restarts a program with it. A profiler may use it instead.
if (process.listenerCount('SIGUSR2') === 0) reserveSignal('SIGUSR2', () => end.abort());
// A reader that has closed the pipe wants no more output.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => end.abort());

/**
 * Writes a question to the terminal, even if both outputs are redirected (except on Windows). Standard input is tried
 * after /dev/tty, since it may be open only for reading. Once `process.stdin` exists, it takes only a part of a long
 * text.
 */
function show(text: string): void {
  const screen = [process.stdout, process.stderr].find(({ isTTY }) => isTTY);
  if (screen) return void screen.write(text);
  for (const file of ['/dev/tty', 0]) {
    try {
      return writeFileSync(file, text, { flag: 'r+' });
    } catch {
      // The next one may work.
    }
  }
  process.stderr.write(text);
}

async function ask(question: string): Promise<string> {
  const { createInterface } = await import('node:readline');
  show(question);
  const lines = createInterface({ input: process.stdin, terminal: false, signal: end.signal });
  const answer = await new Promise<string>(
    (resolve) => void lines.once('line', resolve).once('close', () => resolve('')),
  );
  lines.close();
  return answer;
}

/**
 * A child that inherits a pipe, as the executors of `muster dev` do, makes it blocking for this process too, when it starts and when it
 * exits. A write would then wait for the reader, and no signal would be handled. No public method undoes that.
 */
function write(stream: NodeJS.WriteStream, text: string): void {
  const pipe = stream as { readonly _handle?: { setBlocking?(isBlocking: boolean): void } };
  if (!stream.isTTY && os.name !== 'windows') pipe._handle?.setBlocking?.(false);
  stream.write(text);
}

const terminal = {
  out: (text: string): void => write(process.stdout, text),
  err: (text: string): void => write(process.stderr, text),
  isScreen: process.stdout.isTTY,
  columns: process.stdout.columns,
  isErrorScreen: isatty(2),
  drained: async (): Promise<unknown> =>
    process.stdout.writableNeedDrain && once(process.stdout, 'drain', { signal: end.signal }).catch(() => undefined),
  get ask() {
    return isatty(0) ? ask : undefined;
  },
  pause: (ms: number): Promise<void> => sleep(ms, undefined, { signal: end.signal }).catch(() => undefined),
  end: end.signal,
};

process.exitCode = await main(process.argv.slice(2), terminal, () => ownBuild.version);

function exitSoon(): void {
  void sleep(1_000, undefined, { ref: false }).then(() => {
    // Output that is cut off is no success.
    if (process.stdout.writableLength > 0) process.exitCode ||= 1;
    process.exit();
  });
}

// After a signal, output that nobody reads does not hold the process.
if (end.signal.aborted) exitSoon();
else end.signal.addEventListener('abort', exitSoon);

// The module of a run may keep something open, such as a pool of connections. A node of muster dev may still wait for its module.
if (['run', 'runs', 'dev'].includes(process.argv[2] ?? '')) {
  // The output may still be on its way into a pipe.
  for (const stream of [process.stdout, process.stderr]) await new Promise((resolve) => void stream.write('', resolve));
  exitSoon();
}
