import { ClusterError, type ValueCodec } from '@muster/rexi';

const newKey = 'Use another key for the actor, or remove its log so that it begins with `init`.';

type Part = 'snapshot' | 'snapshot in the log' | 'list of events in the log';

const remedies: Readonly<Record<Part, string>> = {
  snapshot: 'Remove the snapshot, so that the actor begins with `init`.',
  'snapshot in the log': `The events before it were removed. ${newKey}`,
  'list of events in the log': newKey,
};

/** Unpacks a stored part of an actor's state. It never falls back to `init`, which would lose the state without a word. */
export function unpackState(codec: ValueCodec, bytes: Uint8Array, what: Part): unknown {
  try {
    return codec.unpack(bytes);
  } catch (cause) {
    if (!(cause instanceof ClusterError) || cause.detail !== 'field names') throw cause;
    const why = 'an earlier build of Muster wrote it without the names of some fields';
    throw new ClusterError('unavailable', `A ${what} of the actor cannot be read: ${why}. ${remedies[what]}`, {
      cause,
    });
  }
}
