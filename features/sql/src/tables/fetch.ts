// The rows that a plan asks of the shards.
import type { Fragment, Read, Typed } from './messages.ts';
import type { View } from './parts.ts';

/** A fragment, and the view under which the last stage reads its rows. */
export interface Fetch extends View {
  /** The query without the casts for its way. */
  readonly sql: string;
  readonly fragment: Fragment;
  /** If it has a join, it may send more rows than its tables have. */
  readonly mayMultiply?: boolean;
  readonly fewKeys?: readonly FewKeys[];
}

/** A filter by the keys that an earlier fetch brings. */
export interface FewKeys {
  /** The one of its fragment that gets the filter. */
  readonly read: Read;
  readonly column: Typed;
  readonly fetch: Fetch;
}
