// The catalog's record of its storage, and of the units between which blocks are spread.
import { BatchError } from '../errors.ts';
import type { Change, Joined, Mark, UnitList } from './ops.ts';
import type { CatalogState } from './state.ts';

/** The first client decides where blocks are. Another storage would not find them. @throws BatchError `bad_request` */
export function join(
  state: CatalogState,
  { born, storage, units, copies, counts }: Extract<Change, { op: 'join' }>,
): Joined {
  state.born ||= born;
  state.storage ||= storage;
  if (state.storage !== storage)
    throw new BatchError('bad_request', `the blocks of this catalog are in ${state.storage}, not in ${storage}`);
  if (units !== undefined) state.units ??= { version: 1, names: units, former: [] };
  if (copies !== undefined) state.copies = Math.max(state.copies ?? 1, copies);
  state.hasOldMetas ||= counts !== true;
  return { born: state.born, units: state.units, copies: state.copies, mark: state.mark ?? null };
}

/** Of two clients that leave a mark at the same time, the first one counts. Returns the mark that does. */
export function marked(state: CatalogState, { mark, replaces }: Extract<Change, { op: 'mark' }>): Mark | null {
  if (state.mark?.name === replaces) state.mark = mark;
  return state.mark ?? null;
}

/** From now on, blocks belong on these units. Some are still on others. */
export function spread(state: CatalogState, names: readonly string[]): UnitList {
  const { version, names: before, former } = state.units ?? { version: 0, names: [], former: [] };
  if (state.units !== undefined && names.join('\n') === before.join('\n')) return state.units;
  const left = new Set([...former, ...before].filter((name) => !names.includes(name)));
  return (state.units = { version: version + 1, names, former: [...left] });
}

/** All blocks are where they belong, so that clients can forget the units that are left out. */
export function settled(state: CatalogState, version: number): UnitList | null {
  const { units } = state;
  if (units?.version === version && units.former.length > 0)
    state.units = { version: version + 1, names: units.names, former: [] };
  return state.units ?? null;
}

/** The units that a client must learn before others can find its writes, and before its deletions are complete. */
export function newerUnits({ units }: CatalogState, version: number | undefined): UnitList | undefined {
  return units !== undefined && version !== undefined && version < units.version ? units : undefined;
}
