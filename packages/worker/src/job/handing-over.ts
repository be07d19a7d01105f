// The symbols by which an executor asks `partials` for many partial groups at once. It passes one to the job's
// `next()`. Only `yield*` forwards that argument to `partials`, so a job that reads its groups still gets them one by
// one.
import type { Slicer } from '@muster/rexi';

/** Asks for rows `{ block }`, which go to the caller of `reduce`. */
export const inBlocks: unique symbol = Symbol.for('muster.blocks');

/** Asks for one row `Columns`, which the executor sorts into buckets. */
export const inColumns: unique symbol = Symbol.for('muster.columns');

export interface Columns {
  readonly [inColumns]?: Parameters<Slicer['addColumns']>;
}
