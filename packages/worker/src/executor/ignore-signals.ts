import { processes } from '../reaper/processes.ts';

/**
 * Keeps the signals from this process that end a node. Process managers and terminals send them to all processes of a node, whose jobs may
 * finish all the same: the agent ends an executor when its time has come. Code of users cannot hear them either, since many a
 * module ends its process on SIGTERM.
 */
export function ignoreSignals(): void {
  const { emit } = process;
  const pass = emit.bind(process) as (event: string, ...facts: unknown[]) => boolean;
  // For each signal, Node keeps the `emit` that it finds when the first listener is added.
  process.emit = ((event: string, ...facts: unknown[]) => ignored.includes(event) || pass(event, ...facts)) as never;
  for (const signal of ignored) {
    process.removeAllListeners(signal);
    process.on(signal, () => undefined);
  }
  process.emit = emit;
}

const ignored: readonly string[] = [...processes.signals.end, 'SIGHUP'];
