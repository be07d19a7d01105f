// Reads the failed reminders and messages of durable actors from their logs, for operators.

import { ClusterError, messageOf } from '@muster/base';
import type { FailedMessage } from '@muster/rexi';
import { entriesOf, failedIn } from '../archive/log-archive.ts';
import type { ActorLogs } from '../journal/actor-logs.ts';
import { factsOf } from './failed.ts';

/** Logs that are read at a time. */
const batchSize = 16;

/**
 * Lists the failed reminders and messages of these actors, as far as the node has their logs. It takes no log over.
 * @throws ClusterError `unavailable`
 */
export async function listFailed(
  logs: ActorLogs,
  actors: readonly Pick<FailedMessage, 'kind' | 'key'>[],
): Promise<FailedMessage[]> {
  const read = async ({ kind, key }: (typeof actors)[number]): Promise<FailedMessage[]> => {
    const name = `${kind}/${key}`;
    try {
      if (!(await logs.has(name))) return [];
      const given = await logs.given();
      const entries = await entriesOf((after) => given.part(name, after));
      return failedIn(entries).flatMap((failed) => factsOf(failed).map((facts) => ({ kind, key, ...facts })));
    } catch (cause) {
      throw new ClusterError('unavailable', `The log of actor ${name} cannot be read: ${messageOf(cause)}`, { cause });
    }
  };
  const found: FailedMessage[][] = [];
  for (let at = 0; at < actors.length; at += batchSize)
    found.push(...(await Promise.all(actors.slice(at, at + batchSize).map(read))));
  return found.flat();
}
