// Delays a fatal signal, so that the node of `Cluster.start` can store its state before the process ends.
/* oxlint-disable no-restricted-globals -- this shell notices the end of its process */
import { orUndefined, systemClock as clock } from '@muster/base';
import type { EventEmitter } from 'node:events';
import { constants } from 'node:os';

/** Ctrl-C, process managers and `--watch`, a closed terminal, and nodemon. */
const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2'] as const;
type Signal = (typeof signals)[number];

const maxMs = 5_000;
/** One Ctrl-C may arrive twice: from the terminal, and from npm or a watcher. */
const echoMs = 500;

const works = new Set<() => Promise<void>>();
let firstAt: number | undefined;

/**
 * Runs clean-up work before a signal ends this process, which then ends as it would have. A second signal cuts the
 * work short. Returns a function that unregisters the work.
 */
export function beforeFatalSignal(work: () => Promise<void>): () => void {
  const events: EventEmitter = process;
  if (works.size === 0) events.on('newListener', added).on('removeListener', listenIfAlone);
  works.add(work);
  signals.forEach(listenIfAlone);
  return () => {
    // After a signal, it goes on listening for the second.
    if (firstAt !== undefined || !works.delete(work) || works.size > 0) return;
    stopListening();
  };
}

/**
 * Runs before the new listener is added. It waits a tick, because Node stops watching a signal that has no listener.
 */
function added(event: unknown): void {
  process.nextTick(listenIfAlone, event);
}

/**
 * Listens for a signal only while nothing else does: otherwise the service handles it. Libraries such as signal-exit
 * act only if they are the only listener: they then remove themselves and raise the signal again, which arrives here.
 */
function listenIfAlone(event: unknown): void {
  const signal = signals.find((name) => name === event);
  if (signal === undefined || works.size === 0) return;
  const listeners = process.listeners(signal);
  if (listeners.length === 0) process.on(signal, heard);
  else if (listeners.length > 1) process.off(signal, heard);
}

function stopListening(): void {
  works.clear();
  (process as EventEmitter).off('newListener', added).off('removeListener', listenIfAlone);
  for (const signal of signals) process.off(signal, heard);
}

function heard(signal: NodeJS.Signals): void {
  const end = (): void => raise(signal as Signal);
  if (firstAt !== undefined) return clock.now() - firstAt > echoMs ? end() : undefined;
  firstAt = clock.now();
  clock.after(maxMs, end);
  void Promise.allSettled([...works].map((work) => work())).then(end);
}

function raise(signal: Signal): void {
  stopListening();
  process.removeAllListeners(signal);
  // Windows cannot raise each signal, and the first process of a container outlives its own.
  orUndefined(() => process.kill(process.pid, signal));
  process.exit(128 + constants.signals[signal]);
}
