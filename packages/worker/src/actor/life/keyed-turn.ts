import { ClusterError } from '@muster/rexi';
import type { JobView } from '../../contract/views.ts';
import type { MessageListener } from './message.ts';

/**
 * The listener for a message with an idempotency key. The executor finds the key in the address, and knows the replies.
 * @throws ClusterError `bad_options` if the message cannot have a key
 */
export function withKey({ entry, task }: JobView, told: MessageListener): MessageListener {
  if (entry.actor?.rules.durable !== true || entry.stream) {
    const text = `idempotencyKey needs a durable actor, and a handler that returns one value; got "${entry.name}".`;
    throw new ClusterError('bad_options', text, { detail: 'idempotencyKey' });
  }
  const tooOld =
    'The executors of the node run an older version without idempotencyKey; install the version of the node.';
  return {
    refuse: told.refuse,
    turn: (turn) =>
      turn.executor.understands?.('idempotency-keys') === false
        ? told.refuse(new ClusterError('version_mismatch', tooOld))
        : told.turn({ ...turn, address: task.shard }),
  };
}
