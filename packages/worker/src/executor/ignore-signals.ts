import { processes } from '../reaper/processes.ts';

/** The signals that may end a node. nodemon restarts a program with SIGUSR2. */
const ending: readonly string[] = [...new Set([...processes.signals.end, 'SIGHUP', 'SIGUSR2'])];

let isReserved = false;

/**
 * Keeps the signals from this process that end a node. Process managers and terminals send them to all processes of a node, whose jobs may
 * finish all the same: the agent ends an executor when its time has come. Only a profiler that Node has loaded first still hears SIGUSR2.
 */
export function ignoreSignals(): void {
  for (const signal of ending) {
    if (signal !== 'SIGUSR2') process.removeAllListeners(signal);
    process.on(signal, () => undefined);
  }
  reserveSignals();
}

/** Listeners that are added after the first call do not hear those signals, since many a module of users ends its process on them. */
export function reserveSignals(): void {
  if (isReserved) return;
  isReserved = true;
  const all: NodeJS.EventEmitter = process;
  const { emit } = all;
  for (const signal of ending) {
    const listeners = all.rawListeners(signal) as ((...facts: unknown[]) => void)[];
    all.removeAllListeners(signal);
    // For each signal, Node keeps the `emit` that it finds when the first listener is added.
    all.emit = (event, ...facts: unknown[]) => {
      if (event !== signal) return emit.call(all, event, ...facts);
      for (const listener of listeners) listener.apply(all, facts);
      return true;
    };
    for (const listener of listeners) all.on(signal, listener);
  }
  all.emit = emit;
}
