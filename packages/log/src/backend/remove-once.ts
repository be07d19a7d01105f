import type { LogBackend } from './backend.ts';
import { hasId, readRecord, type LogRecord } from './record.ts';
import { isPassing, patiently, type Patience } from './waiting.ts';

/** Removes a log. After a lost answer, it spares one that another writer has begun since. @throws LogError */
export async function removeOnce(backend: LogBackend, log: string, patience: Patience): Promise<void> {
  // Such a backend loses no answers.
  if (patience.timeout === undefined) return void (await patiently(async () => backend.remove(log), patience));
  let seen: LogRecord | 'empty' | 'unreadable' | undefined;
  const look = async (): Promise<typeof seen> => {
    try {
      const newest = await backend.newest(log);
      return newest === undefined ? 'empty' : readRecord(newest);
    } catch (error) {
      if (isPassing(patience.errorOf(error))) throw error;
      return 'unreadable';
    }
  };
  await patiently(async () => {
    if (seen === undefined) seen = await look();
    else if (await isAnew(backend, log, seen)) return;
    await backend.remove(log);
  }, patience);
}

/** Whether the log has records that do not go on from the one that was its newest. */
async function isAnew(backend: LogBackend, log: string, seen: LogRecord | 'empty' | 'unreadable'): Promise<boolean> {
  if (seen === 'unreadable' || (await backend.newest(log)) === undefined) return false;
  if (seen === 'empty') return true;
  for await (const [record] of backend.read(log, seen.first - 1))
    if (record !== undefined) return readRecord(record).first <= seen.last && !hasId(record, seen.id);
  return true;
}
