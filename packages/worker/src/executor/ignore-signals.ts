import { processes, reserveSignal } from '../reaper/processes.ts';

let isIgnoring = false;

export function ignoresSignals(): boolean {
  return isIgnoring;
}

/**
 * Makes an executor ignore the signals that end a node. Process managers and terminals send them to all processes of a
 * node, whose jobs may finish all the same: the agent ends an executor when its time has come. nodemon restarts a
 * program with SIGUSR2.
 */
export function ignoreSignals(): void {
  isIgnoring = true;
  for (const signal of new Set([...processes.signals.end, 'SIGHUP', 'SIGUSR2'])) reserveSignal(signal, () => undefined);
}
