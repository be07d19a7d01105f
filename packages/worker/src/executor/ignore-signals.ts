import { processes } from '../reaper/processes.ts';

const reserved = new Set<string>();

/**
 * Keeps the signals from this process that end a node. Process managers and terminals send them to all processes of a node, whose jobs may
 * finish all the same: the agent ends an executor when its time has come.
 */
export function ignoreSignals(): void {
  for (const signal of new Set([...processes.signals.end, 'SIGHUP'])) {
    process.removeAllListeners(signal);
    reserveSignal(signal, () => undefined);
  }
  // nodemon restarts a program with it. A profiler that Node has loaded first still hears it.
  reserveSignal('SIGUSR2', () => undefined);
}

/** Adds the last listener that hears a signal, since many a module of users ends its process on one. Later ones only hear `process.emit`. */
export function reserveSignal(signal: string, hear: () => void): void {
  const all: NodeJS.EventEmitter = process;
  if (reserved.has(signal)) return void all.on(signal, hear);
  reserved.add(signal);
  const listeners = [...all.rawListeners(signal), hear] as ((...facts: unknown[]) => void)[];
  const { emit } = all;
  all.removeAllListeners(signal);
  // For each signal, Node keeps the `emit` that it finds when the first listener is added.
  all.emit = (event, ...facts: unknown[]) => {
    if (event !== signal) return emit.call(all, event, ...facts);
    for (const listener of listeners) listener.apply(all, facts);
    return true;
  };
  for (const listener of listeners) all.on(signal, listener);
  all.emit = emit;
}
