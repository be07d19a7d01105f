// Codec hooks for `Owned` and `Borrowed` handles in messages: one transfers the hold to the receiver, and the other
// turns it into a plain reference.

import type { RefHook } from '@muster/rexi';
import { findStore } from '../store-registry.ts';
import { storeNameOf } from '../store-names.ts';
import { Borrowed } from './borrowed.ts';
import { parseCarried, type Carried } from './carried.ts';
import { carry, received } from './handover.ts';
import { soleHolder } from './holders.ts';
import { HoldToken, serverOf, type HoldContext } from './hold-token.ts';
import { Owned } from './owned.ts';

/**
 * The hook of a codec that also transfers ownership and borrows. Encoding an `Owned` or `Borrowed` gives it away, and
 * decoding creates it in the store with that name in the receiving process. `told` is called for each received one.
 */
export function holdTokenHook(
  refs: RefHook,
  told?: (held: Disposable & { disposed(): Promise<void>; refused(): Promise<void>; left(): Promise<void> }) => void,
): RefHook {
  return {
    ...refs,
    encode: (value) => refs.encode(value) ?? (isHoldToken(value) ? carry(value) : undefined),
    decode(text) {
      const carried = text.startsWith('~') ? parseCarried(text) : undefined;
      if (carried === undefined) return refs.decode(text);
      received(text);
      const held = soleHolder(text, () => arrived(carried));
      told?.(held);
      return held;
    },
  };
}

/** The hook of a codec for copies without a receiver. Owned and borrowed objects become normal references there. */
export function lookingHook(refs: RefHook): RefHook {
  return {
    ...refs,
    encode: (value) => refs.encode(value) ?? (isHoldToken(value) ? value.key : undefined),
    decode: (text) => refs.decode((text.startsWith('~') ? parseCarried(text)?.key : undefined) ?? text),
  };
}

/** Whether the value is an `Owned` or `Borrowed`, which such a codec transfers as a whole. */
export function isHoldToken(value: unknown): value is HoldToken<unknown> {
  return value instanceof HoldToken;
}

function arrived({ held, key, token, ms }: Carried): HoldToken<unknown> {
  const ground = groundOf(key);
  return held === 'owned' ? new Owned(ground, key, token, ms) : new Borrowed(ground, key, token, ms);
}

async function groundOf(key: string): Promise<HoldContext> {
  const store = await findStore(storeNameOf(key) ?? '');
  return { store, server: serverOf(store.connector), clock: store.clock };
}
