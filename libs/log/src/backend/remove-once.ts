import { LogError } from '../errors.ts';
import type { LogBackend } from './backend.ts';
import { hasId, readRecord, type LogRecord } from './record.ts';
import { isPassing, retryWhileUnavailable, type RetryLimits } from './waiting.ts';

/**
 * Removes a log, with retries. A retry after a lost answer does not remove a new log of the same name.
 * @throws LogError
 */
export async function removeOnce(backend: LogBackend, log: string, timeLimit: RetryLimits): Promise<void> {
  // A backend without a timeout loses no answers.
  if (timeLimit.timeout === undefined)
    return void (await retryWhileUnavailable(async () => backend.remove(log), timeLimit));
  let seen: LogRecord | 'empty' | 'unreadable' | undefined;
  const readNewest = async (): Promise<typeof seen> => {
    try {
      const newest = await backend.newest(log);
      return newest === undefined ? 'empty' : readRecord(newest);
    } catch (error) {
      if (isPassing(timeLimit.errorOf(error))) throw error;
      return 'unreadable';
    }
  };
  const isSettled = await retryWhileUnavailable(async () => {
    const since = seen === undefined ? 'continued' : await fateOf(backend, log, seen);
    seen ??= await readNewest();
    // Replicas must still confirm the removal, and a writer may begin at any moment.
    if (since === 'empty' && backend.removeAt) await backend.removeAt(log, 0);
    else if (since === 'empty' || since === 'continued') await backend.remove(log);
    return since !== 'unknown';
  }, timeLimit);
  if (isSettled) return;
  const detail = 'the answer to its removal was lost, and it has been trimmed since, so it may be a new log';
  throw timeLimit.errorOf(new LogError('unavailable', { detail }));
}

/** Finds out what happened to a log since this record was its newest. */
async function fateOf(
  backend: LogBackend,
  log: string,
  seen: LogRecord | 'empty' | 'unreadable',
): Promise<'empty' | 'continued' | 'anew' | 'unknown'> {
  if (seen === 'unreadable') return 'continued';
  if ((await backend.newest(log)) === undefined) return 'empty';
  if (seen === 'empty') return 'anew';
  for await (const [record] of backend.read(log, seen.first - 1)) {
    if (record === undefined) continue;
    if (readRecord(record).first > seen.last) return 'unknown';
    return hasId(record, seen.id) ? 'continued' : 'anew';
  }
  return 'anew';
}
