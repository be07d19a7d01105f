// Parses the address in a message to an actor: the actor's key, and the flags that affect its delivery.

import { badOptions } from '@muster/base';
import { valueLimits, ValueCodec } from '@muster/rexi';

/** The actor that a message is for, from the part of the cast. */
export interface ActorAddress {
  readonly key: string;
  /** Whether the message has an idempotency key. */
  readonly isKeyed?: true;
  /**
   * Whether a running message may wait for it. Such a message runs even if the actor is stopping, and never starts an
   * actor.
   */
  readonly joins?: true;
  /** The actor whose running handler has sent it, as `kind/key`. */
  readonly from?: string;
}

/** Maximum length of a key in bytes. */
export const longestActorKey = 512;

/** Maximum size of a packed address in bytes. The longest key takes 1,024 as UTF-16, the longest idempotency key 512. */
const maxBytes = 2_048;

/** A key that UTF-8 would change travels as a marked map, which weighs 18 items. */
const codec = new ValueCodec({ limits: { ...valueLimits, items: 64 } });

/** Reads from a cast which actor it is for. @throws ClusterError `bad_options` if the cast contains no actor. */
export function readAddress(part: Uint8Array, job: string): ActorAddress {
  const { actor: key, idempotencyKey, joins, from } = fieldsOf(part);
  if (typeof key === 'string' && key !== '' && Buffer.byteLength(key) <= longestActorKey)
    return {
      key,
      ...(typeof idempotencyKey === 'string' && { isKeyed: true }),
      ...(joins === true && { joins }),
      ...(typeof from === 'string' && { from }),
    };
  const [kind, handler] = [job.slice(0, job.indexOf('.')), job.slice(job.indexOf('.') + 1)];
  throw badOptions(
    `"${job}" is a message to an actor; name the actor: cluster.actor('${kind}', KEY).call('${handler}', …), or stream.`,
  );
}

/** Whether the address has `joins`. */
export function joinsActor(part: Uint8Array): boolean {
  try {
    return fieldsOf(part)['joins'] === true;
  } catch {
    return false;
  }
}

/** Whether the caller has named the actor's node. */
export function isPinned(part: Uint8Array): boolean {
  return fieldsOf(part)['pinned'] === true;
}

function fieldsOf(part: Uint8Array): Readonly<Record<string, unknown>> {
  const value = part.length === 0 || part.length > maxBytes ? undefined : codec.unpack(part);
  return (value ?? {}) as Readonly<Record<string, unknown>>;
}
