// A stray property is one that was set on an array, Map, Set, Date or binary. Packing drops it, which is a loss unless
// `restore` derives it again.

import type { ValueCodec } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { ActorOptions } from '../define/actor.ts';
import { survey } from './shared-objects.ts';
import { pathTo, sortOf, strayKeysOf, type Sort } from './state-objects.ts';

const reasons: Partial<Record<Sort, string>> = {
  list: 'an array, not an element. Keep it beside the array, or store only the elements: [...array].',
  date: 'a Date. Keep it beside the Date.',
  bytes: 'a binary. Keep it beside the binary.',
};

/** `holder`: the object in `value` that has the property. */
export function strayProperty(value: unknown, root: string, holder: object): ClusterError {
  const path = `${pathTo(value, root, (object) => object === holder)}.${strayKeysOf(holder)[0]}`;
  const reason = reasons[sortOf(holder)] ?? 'a Map or Set, not an entry. Use set() or add().';
  return new ClusterError('not_serializable', `${path} cannot be saved: it is a property of ${reason}`, {
    detail: path,
  });
}

/**
 * Whether a restart surely loses the stray properties in `value`, the snapshot of `state`. Where a trial cannot tell,
 * `restore` is trusted, as it is with all else that a snapshot leaves out. `rehearse` calls it without effects.
 */
export function losesStrays(
  { snapshot, restore }: ActorOptions<unknown, unknown>,
  codec: ValueCodec,
  rehearse: (saved: unknown) => unknown,
  { state, value }: { readonly state: unknown; readonly value: unknown },
): boolean {
  if (restore === undefined) return true;
  try {
    // The `restore` of a state that is more than data may open something.
    codec.pack(state);
    const restored = rehearse(codec.unpack(codec.pack(value)));
    const again = restored instanceof Promise ? restored : (snapshot?.(restored) ?? restored);
    if (!(again instanceof Promise)) return survey(again).stray === undefined;
    again.catch(() => undefined);
    return false;
  } catch {
    return false;
  }
}
