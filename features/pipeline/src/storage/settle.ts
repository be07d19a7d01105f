// Implements `BatchClient.settle`: tells the catalog the new units of a spread storage, and moves each block to the
// units that should hold it.
import type { Joined, Mark, UnitList } from '../catalog/ops.ts';
import { eachOf } from '../catalog/runs.ts';
import { BatchError, reasonOf } from '../errors.ts';
import type { CatalogLink } from '../link.ts';
import type { BatchMeta } from '../meta.ts';
import type { BlockName, BlockStore } from './block-store.ts';
import { keepListed } from './checkpoint-list.ts';
import { listedIn, mustHaveNoCheckpoint, removeReplaced } from './own-units.ts';

/** The client that moves blocks. Its other calls go on, and may learn newer units at any time. */
export interface Mover {
  readonly link: CatalogLink;
  readonly store: BlockStore;
  /** The units that its storage has opened so far, by name. */
  readonly opened: ReadonlyMap<string, BlockStore>;
  /** The units that it uses. Undefined: they cannot change. */
  known(): UnitList | undefined;
  /** It uses these units from now on. */
  learn(units: UnitList | null): void;
  /** @throws BatchError `closed` if the catalog was restored since the client was opened */
  joined(): Promise<Joined>;
  nameOf(block: number, notes: BatchMeta['notes']): BlockName;
  /** Leaves a new mark if no unit has this one. */
  renewMark(mark: Mark): Promise<void>;
}

/** Blocks that are read at a time to move them. */
const maxSettled = 64;

let calls = 0;
/** The latest call of each client that has told the catalog its units. An earlier one may take longer to check its own. */
const lastSpread = new WeakMap<BlockStore, { readonly call: number; readonly told: Promise<unknown> }>();

const without = (names: readonly string[], others: readonly string[]): string[] =>
  names.filter((name) => !others.includes(name));

/**
 * Moves blocks to where they belong: on these units, or on those of the last call. Returns how many.
 * @throws BatchError `storage` if some could not be moved
 */
export async function settle(mover: Mover, units?: readonly string[]): Promise<number> {
  const { link, store } = mover;
  if (units !== undefined && store.units === undefined)
    throw new BatchError('bad_request', 'the units of this storage cannot change while clients run');
  const call = (calls += 1);
  const { units: now } = await mover.joined();
  if (units !== undefined) {
    store.spreadOver?.(units, []); // Refuses wrong ones.
    mover.learn(mover.known() ?? null); // Puts go there only when the catalog knows them.
    if (now !== undefined && now.version > (mover.known()?.version ?? 0)) mover.learn(now);
    const before = now?.names ?? [];
    const [leaving, entering] = [without(before, units), without(units, before)];
    const listed =
      leaving.length + entering.length === 0 ? [] : await listedIn(unitsOf(mover, [...before, ...(now?.former ?? [])]));
    await mustHaveNoCheckpoint(store, unitsOf(mover, leaving), listed);
    await removeReplaced(store, unitsOf(mover, entering), listed);
    if (call > (lastSpread.get(store)?.call ?? 0))
      lastSpread.set(store, { call, told: link.ask({ op: 'spread', units: [...new Set(units)] }) });
    await lastSpread.get(store)?.told;
  }
  return moveAll(mover, []);
}

/** Moves all blocks. `others` are units to which this client has written, and which the catalog may have forgotten. */
export async function moveAll(mover: Mover, others: readonly string[]): Promise<number> {
  const { link, store } = mover;
  const { units = null, copies } = await mover.joined();
  const isCurrent = async (): Promise<boolean> => (await link.ask({ op: 'units' }))?.version === units?.version;
  const move = async (names: readonly BlockName[], lacks: (at: number) => void = () => undefined): Promise<number> => {
    const known = mover.known();
    mover.learn(units && { ...units, former: [...units.former, ...others] });
    const moving = store.settle?.(names, { isCurrent, copies, lacks }); // It keeps to these units, while other calls have the newest.
    mover.learn(known ?? null);
    return (await moving) ?? 0;
  };
  mover.learn(units);
  let moved = 0;
  let failure: { readonly cause: unknown } | undefined;
  for (let from = 0; store.settle !== undefined;) {
    const { blocks, notes } = await link.ask({ op: 'blocks', from, count: maxSettled });
    if (blocks.length === 0) break;
    const numbers = [...eachOf(blocks)];
    const lacking: number[] = [];
    const names = numbers.map((block) => mover.nameOf(block, notes));
    moved += await move(names, (at) => lacking.push(numbers[at] as number)).catch(
      (cause: unknown) => ((failure = { cause }), 0),
    );
    // A block that was removed in the meantime may have been written again.
    const { blocks: unused } = await link.ask({ op: 'unused', blocks });
    if (unused.length > 0) await store.deleteMany([...eachOf(unused)].map((block) => mover.nameOf(block, notes)));
    // Another call has overtaken this one, and its units count.
    if (!(await isCurrent())) return moved + (await moveAll(mover, [...others, ...(units?.names ?? [])]));
    failure ??= await lost(mover, lacking, notes);
    from = (numbers.at(-1) as number) + 1;
  }
  if (failure !== undefined) throw new BatchError('storage', reasonOf(failure.cause), failure);
  const mark = await link.ask({ op: 'marked' });
  if (mark !== null) await move([mark]).catch(() => undefined);
  const { names: staying = [], former = [] } = units ?? {};
  const checkpoints = await listedIn(unitsOf(mover, [...staying, ...former]));
  await mustHaveNoCheckpoint(store, unitsOf(mover, former), checkpoints); // One may have ended since the first look.
  if (units !== null) mover.learn(await link.ask({ op: 'settled', version: units.version }));
  await keepListed(store, checkpoints, link.clock);
  if (mark !== null) await mover.renewMark(mark); // Its unit may be lost.
  return moved;
}

/**
 * Returns a failure if rows need one of these blocks and no unit has it. Checks again, since another mover or a `clear`
 * may have interfered.
 */
async function lost(
  mover: Mover,
  blocks: readonly number[],
  notes: BatchMeta['notes'],
): Promise<{ readonly cause: unknown } | undefined> {
  const { link, store } = mover;
  for (const block of blocks) {
    const name = mover.nameOf(block, notes);
    const [reply] = await store.getMany([name]);
    if (reply?.ok === true && reply.value !== undefined) continue;
    if ((await link.ask({ op: 'blocks', from: block, count: 1 })).blocks[0] === block)
      return {
        cause: new Error(
          `no unit has the object ${name.name}; bring its unit back, or clear the rows that cannot be read`,
        ),
      };
  }
  return undefined;
}

const unitsOf = ({ opened }: Mover, names: readonly string[]): Map<string, BlockStore> =>
  new Map([...opened].filter(([name]) => names.includes(name)));
