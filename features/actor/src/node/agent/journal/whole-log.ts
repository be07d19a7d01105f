/** Helpers for short uses of a log, outside any activation. */
import type { Log, LogEntry, LogStore } from '@muster/log';

/** Opens a log for as long as the work takes. */
export async function withLog<T>(store: LogStore, name: string, work: (log: Log) => Promise<T>): Promise<T> {
  const log = store.open(name);
  return work(log).finally(() => log.close());
}

/** Undefined: the log is empty. */
export async function newestOf(log: Log): Promise<LogEntry | undefined> {
  const end = await log.end();
  let newest: LogEntry | undefined;
  if (end > 0) for await (const entry of log.read({ after: end - 1 })) newest = entry;
  return newest;
}
