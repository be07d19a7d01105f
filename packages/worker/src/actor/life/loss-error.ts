import { ClusterError } from '@muster/rexi';
import type { JournalLoss } from '../journal/journal.ts';
import { homeOf } from '../../contract/orders.ts';

/** The error for a message to an actor that has lost its log. `isUndone`: it has had no effect, so it may be sent to the actor's new node. */
export function lossError(name: string, { cause, owner }: JournalLoss, isUndone: boolean): ClusterError {
  const text = `The actor ${name} was stopped: ${cause}.${isUndone ? '' : ' Events of this message may have been stored.'}`;
  return new ClusterError(isUndone ? 'maintenance' : 'executor_lost', text, { detail: homeOf(owner) });
}
