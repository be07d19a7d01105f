/** Takes over an actor's log for a new activation, and erases the log of a deleted actor. */
import type { Log, LogFence } from '@muster/log';
import { LogError } from '@muster/log';
import { entryKinds, lifeEntry, packEntry } from './journal-entry.ts';
import { newestOf } from './whole-log.ts';

export interface TakeOptions {
  readonly log: Log;
  /** The node's ID. */
  readonly node: string;
  /** Whether the log of a deleted actor keeps its last entry, because `EmptyLogSweeper` removes it. Default: no. */
  readonly keepsLog?: boolean;
  /** Whether the log was empty a moment ago. Default: it is read. */
  readonly isEmpty?: boolean;
}

export interface TakenLog {
  readonly end: number;
  /**
   * False: the log has no state, and nothing was written. The first append must begin with the entry of the activation.
   */
  readonly isBegun: boolean;
  /**
   * Undefined: the log is only trimmed after a deletion. Without a fence, an old activation could write into the next
   * log of the name.
   */
  readonly remover: LogFence | undefined;
}

/** The maximum number of attempts while other writers keep winning. */
const maxAttempts = 1_000;

/** @throws LogError */
export async function takeLog(options: TakeOptions): Promise<TakenLog> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const taken = await tryToTake(options);
      if (taken !== undefined) return taken;
    } catch (error) {
      const isRace = error instanceof LogError && (error.code === 'conflict' || error.code === 'trimmed');
      if (!isRace || attempt >= maxAttempts) throw error;
    }
  }
}

/**
 * An activation never writes after a `deleted` entry whose log may be removed: it finishes that deletion, and tries
 * again.
 */
async function tryToTake({ log, node, keepsLog = false, isEmpty = false }: TakeOptions): Promise<TakenLog | undefined> {
  const fence = log.fence?.();
  const remover = keepsLog ? undefined : fence;
  const newest = isEmpty ? undefined : await (fence?.newest() ?? newestOf(log));
  if (newest === undefined) return { end: 0, isBegun: false, remover };
  const { position: after, value } = newest;
  if (value[0] !== entryKinds.deleted)
    return { end: await log.append([lifeEntry(node)], { after }), isBegun: true, remover };
  if (remover !== undefined) return eraseLog(log, after, remover).then(() => undefined);
  await log.trim(after - 1);
  return { end: after, isBegun: false, remover };
}

/**
 * Deletes the actor if its log ends at `after`. The `deleted` entry commits the deletion; if the removal then fails,
 * the next activation finishes it.
 * @throws LogError
 */
export async function eraseLog(log: Log, after: number, remover: LogFence | undefined): Promise<void> {
  const end = await log.append([packEntry(entryKinds.deleted)], { after });
  await (remover?.removeAt(end) ?? log.trim(end - 1));
}
