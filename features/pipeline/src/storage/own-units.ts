// Keeps a spread storage consistent while its units (the stores that share its blocks) change: each client gets its own
// view of the units, and checkpoints stay readable.
import type { UnitList } from '../catalog/ops.ts';
import { BatchError, reasonOf } from '../errors.ts';
import type { CatalogLink } from '../link.ts';
import type { BlockStore } from './block-store.ts';
import { namesIn } from './checkpoint-list.ts';
import { hashOf, manifestOf, objectsOf, readObject, removeSegments, valueOf } from './manifest.ts';
import { SpreadBlocks } from './spread-blocks.ts';

type Units = readonly [names: readonly string[], former: readonly string[]];

/** The units over which each storage spreads blocks just now. */
const applied = new WeakMap<BlockStore, Units>();

/** A storage with units of one client's own, since clients of several catalogs may have been given the same object. */
export function withOwnUnits(store: BlockStore): BlockStore {
  if (store.units === undefined) return store;
  let own: Units | undefined;
  const spreadOver = (...units: Units): void => {
    store.spreadOver?.(...units);
    applied.set(store, (own = units));
  };
  const mine = (): BlockStore => {
    if (own !== undefined && applied.get(store) !== own) spreadOver(...own);
    return store;
  };
  return {
    units: store.units,
    spreadOver,
    putMany: (...args) => mine().putMany(...args),
    getMany: (...args) => mine().getMany(...args),
    deleteMany: (...args) => mine().deleteMany(...args),
    settle: async (...args) => (await mine().settle?.(...args)) ?? 0,
    copiesOf: async (name) => (await mine().copiesOf?.(name)) ?? [],
    close: () => store.close(),
  };
}

/**
 * Returns the checkpoint names that any unit lists, since a unit that was offline has an old list. Skips units that
 * fail.
 */
export async function listedIn(units: ReadonlyMap<string, BlockStore>): Promise<string[]> {
  const lists = await Promise.all([...units.values()].map((store) => namesIn(store).catch(() => [])));
  return [...new Set(lists.flat())];
}

/**
 * Checks units that are about to leave. Checkpoints are not moved, since their readers name the units themselves. Skips
 * units that fail.
 * @throws BatchError `bad_request` if one of these units has a part of a checkpoint
 */
export async function mustHaveNoCheckpoint(
  all: BlockStore,
  units: ReadonlyMap<string, BlockStore>,
  listed: readonly string[],
): Promise<void> {
  for (const [unit, store] of units)
    try {
      for (const name of listed)
        for (const object of await objectsOf(all, name))
          if ((await readObject(store, object)) !== undefined)
            throw new BatchError(
              'bad_request',
              `the unit ${unit} has a part of the checkpoint "${name}", which settle does not move; ` +
                'write a checkpoint to another storage, and remove this one',
            );
    } catch (error) {
      if (error instanceof BatchError && error.code === 'bad_request') throw error;
    }
}

/**
 * Removes from joining units the checkpoints that were replaced while these units were out of use.
 * @throws BatchError `bad_request` if one of these units has one of another catalog under a listed name, `storage`
 */
export async function removeReplaced(
  all: BlockStore,
  units: ReadonlyMap<string, BlockStore>,
  listed: readonly string[],
): Promise<void> {
  for (const [unit, store] of units)
    try {
      for (const name of listed) {
        const own = await manifestOf(store, name);
        const current = own && (await manifestOf(all, name).catch(() => undefined));
        if (own === undefined || current === undefined) continue;
        if (own.born !== current.born)
          throw new BatchError(
            'bad_request',
            `the unit ${unit} has another checkpoint "${name}"; remove one of the two`,
          );
        if ((own.stamp ?? 0) >= (current.stamp ?? 0)) continue;
        valueOf((await store.deleteMany([{ name }]))[0]);
        await removeSegments(store, own);
      }
    } catch (cause) {
      throw cause instanceof BatchError
        ? cause
        : new BatchError('storage', `unit ${unit}: ${reasonOf(cause)}`, { cause });
    }
}

/** A storage whose writes fail once a unit that it has used is left out, since `settle` sees only complete checkpoints. */
export function whileUnitsStay(store: BlockStore, link: CatalogLink, known: () => UnitList | undefined): BlockStore {
  const used = new Set<string>();
  const putMany: BlockStore['putMany'] = async (...args) => {
    for (const name of known()?.names ?? []) used.add(name);
    const replies = await store.putMany(...args);
    const units = await link.ask({ op: 'units' });
    const left = [...used].find((name) => units?.names.includes(name) === false);
    if (left === undefined) return replies;
    throw new BatchError('storage', `settle has left out the unit ${left} while the checkpoint was written`);
  };
  return { ...store, putMany };
}

/**
 * Checks that each unit is the one that other clients use, since the catalog's mark proves only the unit that holds it.
 * If units are fixed and blocks have one copy, each unit stores a list of all units seen.
 * @throws BatchError `bad_request` if a unit of that list is another place now
 */
export async function proveUnits(store: BlockStore, mark: string, isReplacement: boolean): Promise<void> {
  if (!(store instanceof SpreadBlocks) || store.units !== undefined || store.copies > 1) return;
  const name = `${hashOf(Buffer.from(mark)).replaceAll('_', '-')}.units.mark`;
  /** Null: it has none. Undefined: it has not answered. */
  const listIn = (unit: BlockStore): Promise<string[] | null | undefined> =>
    readObject(unit, name)
      .then((bytes) => (bytes === undefined ? null : (JSON.parse(Buffer.from(bytes).toString()) as string[])))
      .catch(() => undefined);
  const write = async (unit: BlockStore, names: readonly string[]): Promise<boolean> =>
    (await unit.putMany([{ name, bytes: Buffer.from(JSON.stringify(names)) }]).catch(() => []))[0]?.ok === true;
  const units = await Promise.all(
    [...store.opened].map(async ([id, unit]) => ({ id, unit, list: await listIn(unit) })),
  );
  const known = new Set(units.flatMap(({ list }) => list ?? []));
  const lacking = units.filter(({ list }) => list === null);
  for (const { id, unit } of isReplacement ? [] : lacking)
    // Another client may have written it meanwhile.
    if (known.has(id) && (await listIn(unit)) === null)
      throw new BatchError(
        'bad_request',
        `the unit ${id} is not the one that the other clients of the catalog use. A relative directory is another one in a job. ` +
          'If it has lost its data, open the storage once with `replacesLostStorage`',
      );
  if (lacking.length === 0) return;
  // Write an empty list first, so that no list names a unit that has no list.
  for (const { id, unit } of lacking) if (await write(unit, [])) known.add(id);
  await Promise.all(units.filter(({ list }) => list !== undefined).map(({ unit }) => write(unit, [...known])));
}
