import type { MeasureKind, Partial, States } from './measures.ts';
import { hasReleasedOrder } from './order.ts';

/** Whether released coordinators read a state correctly, for the kinds that they know and whose states have grown since. */
const isReleased: { readonly [Kind in MeasureKind]?: (state: States[Kind]) => boolean } = {
  sum: Array.isArray,
  stats: ({ sum }) => Array.isArray(sum),
  min: hasReleasedOrder,
  max: hasReleasedOrder,
  top: ({ compare, entries }) => compare === undefined && entries.every(({ by }) => hasReleasedOrder(by)),
};

/** A state as it is sent. */
export function partialOf(is: MeasureKind, state: unknown): Partial {
  const isKnown = isReleased[is] as ((state: unknown) => boolean) | undefined;
  return { is: isKnown?.(state) === false ? `${is}+` : is, state };
}
