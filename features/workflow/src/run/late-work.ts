/* oxlint-disable no-restricted-globals -- it looks at what the process of an attempt is doing */
/**
 * Watches a checkpoint's process for two mistakes: work that goes on after its function has returned, and a wait for
 * standard input that can never end.
 */
import { pause, systemClock as clock, type Timer } from '@muster/base';
import { createHook } from 'node:async_hooks';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { EngineError } from '../errors.ts';
import { noAnswer } from './output.ts';

/** Describes the attempt's unfinished work, or returns an empty string. It takes a moment if there is any. */
type OpenWork = () => Promise<string>;

/** Milliseconds for work that a checkpoint has not awaited. */
export const lateMs = 3_000;

/** Open work that is surely not idle, unlike a timer, a server or a write that may need no answer. */
const active = /Req|busy child|in flight|document/;

/** Waits for work that was not awaited, and resolves with what is left idle. @throws EngineError `failed` if it still goes on */
export async function awaitLateWork(open: OpenWork, ms: number): Promise<string> {
  let left = await open();
  if (left === '') return '';
  const end = clock.now() + ms;
  const lately = new Set<string>();
  // A loop spends most of its time in a timer, so the last sample would not be enough.
  const note = (what: string): unknown => clock.now() >= end - ms / 2 && lately.add(what);
  const stop = watchFiles(() => note('work on files'));
  while (left !== '' && clock.now() < end) {
    await pause(1, { clock });
    left = await open();
    if (active.test(left)) note(left);
  }
  stop();
  if (left === '') return '';
  // This name is for a timer beside a pool of connections. If it has done nothing, it is most likely the pool's own.
  if (lately.size === 0) return left === 'a timer' ? '' : left;
  throw new EngineError('failed', {
    detail: `its work was still going on ${Math.round(ms)} ms after it had returned (${[...lately].at(-1)})`,
    todo: 'Await all that must finish, and stop the rest. `forEach` awaits nothing. Call `unref()` on a child process that may be killed.',
  });
}

function watchFiles(onUse: () => void): () => void {
  const hook = createHook({ init: (_, type) => type.startsWith('FSREQ') && onUse() }).enable();
  const { writeFileSync } = fs;
  // The lines of the attempt are written to a descriptor.
  fs.writeFileSync = (file, ...rest) => (typeof file === 'number' || onUse(), writeFileSync(file, ...rest));
  syncBuiltinESMExports();
  return () => {
    hook.disable();
    fs.writeFileSync = writeFileSync;
    syncBuiltinESMExports();
  };
}

/**
 * Settles like `work`, or rejects when standard input has ended and nothing else could wake the checkpoint, which is
 * when Node ends a script.
 */
export function unlessAwaitingInput(work: unknown, open: OpenWork): Promise<unknown> {
  let watching: AbortController | undefined;
  let timer: Timer | undefined;
  return new Promise((resolve, reject) => {
    Promise.resolve(work).then(resolve, reject);
    // Most checkpoints have ended by then, and are spared the measurement.
    timer = clock.after(lateMs / 12, () => {
      watching = new AbortController();
      refuseInput(open, watching.signal).catch(reject);
    });
  }).finally(() => {
    timer?.cancel();
    watching?.abort();
  });
}

async function refuseInput(open: OpenWork, signal: AbortSignal): Promise<void> {
  for (let quiet = 0; quiet < 12;) {
    const before = process.cpuUsage();
    await pause(lateMs / 12, { clock, signal });
    if (signal.aborted) return;
    // Work in the thread pool shows only as CPU time.
    const isIdle = process.stdin.readableEnded && process.cpuUsage(before).user < 10_000;
    quiet = isIdle && /^(?:\d+ (?:TCPSocket|Pipe)Wrap)?$/.test(await open()) ? quiet + 1 : 0;
  }
  throw new EngineError('failed', { detail: 'it waits for standard input, and has no terminal', todo: noAnswer });
}
