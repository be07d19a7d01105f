import type { Message } from '@muster/rexi';
import { ClusterError, deepValues, hasEscapedKeys, isDeep, isLarge, largeValues } from '@muster/rexi';
import type { Session } from '../sessions.ts';

/** Whether the coordinator would end the session for this value, and with it all of its other jobs. */
export function isTooNew(session: Session, packed: Uint8Array): boolean {
  return (
    (hasEscapedKeys(packed) && !session.supports('escaped-keys')) ||
    (!session.supports('deep-values') && isDeep(packed))
  );
}

/** @throws ClusterError `not_serializable` if the message has such a value, or one that is too large for the coordinator */
export function checkKeys(session: Session, message: Message): void {
  if (!session.supports('large-values') && hasLarge(message)) {
    const text = `The coordinator cannot read ${largeValues}. Upgrade muster in the process that connects, or send the value by key (result: 'key', ctx.store.put).`;
    throw new ClusterError('not_serializable', text);
  }
  if (!session.supports('deep-values') && has(message, isDeep)) {
    const text = `The coordinator cannot read ${deepValues}. Upgrade muster in the process that connects.`;
    throw new ClusterError('not_serializable', text);
  }
  if (session.supports('escaped-keys') || !has(message, hasEscapedKeys)) return;
  throw new ClusterError(
    'not_serializable',
    'The value has a key that starts with a byte order mark, or "__proto__" in a Map. The coordinator cannot read that; upgrade muster in the process that connects.',
  );
}

function hasLarge(message: Message): boolean {
  if (message.type === 'ask') return isLarge(message.body);
  return (message.type === 'reply' || message.type === 'last') && isLarge(message.value);
}

function has(message: Message, is: (packed: Uint8Array, rows?: number) => boolean): boolean {
  switch (message.type) {
    case 'rows':
      return is(message.batch, message.count);
    case 'reply':
    case 'last':
    case 'progress':
      return is(message.value);
    case 'exit':
      return is(message.error);
    case 'ask':
      return is(message.head) || is(message.body);
    default:
      return false;
  }
}
