// Checks that a new client uses the same storage as its catalog's other clients. The proof is the mark: a small object
// that the first client writes, and whose name the catalog keeps.
import type { Mark } from '../catalog/ops.ts';
import { eachOf } from '../catalog/runs.ts';
import { BatchError } from '../errors.ts';
import type { CatalogLink } from '../link.ts';
import { newPrefix, type BlockName, type BlockStore } from './block-store.ts';

/** How many blocks to look for if the mark is missing. */
const samples = 8;

export interface Handshake {
  readonly link: CatalogLink;
  readonly blocks: BlockStore;
  /** The catalog's mark. Null: it has none. */
  readonly mark: Mark | null;
  /** The caller says that this storage replaces one that is lost. */
  readonly isReplacement: boolean;
  readonly nameOf: (block: number, notes: Readonly<Record<string, string>> | undefined) => BlockName;
}

/**
 * Proves that a client sees the storage of its catalog: it finds the mark there, or some block. The first client leaves the mark.
 * False: the storage has not answered.
 * @throws BatchError `bad_request` if it is another storage
 */
export async function shakeHands(handshake: Handshake): Promise<boolean> {
  const { link, blocks, isReplacement } = handshake;
  for (let { mark } = handshake; ;) {
    const hasMark = mark !== null && (await hasSome(blocks, [mark]));
    if (hasMark !== false) return hasMark === true;
    const isSame = isReplacement || (await hasBlocks(handshake, mark === null));
    if (isSame === undefined) return false;
    const own = isSame ? await newMark(blocks) : null;
    if (own === undefined) return false;
    // A mark that has changed meanwhile may be here.
    const current = await link.ask(own ? { op: 'mark', mark: own, replaces: mark?.name } : { op: 'marked' });
    if (own !== null && current?.name === own.name) return true;
    if (own !== null) await blocks.deleteMany([own]).catch(() => undefined);
    else if (current?.name === mark?.name) throw otherStorage();
    mark = current;
  }
}

const otherStorage = (): BatchError =>
  new BatchError(
    'bad_request',
    'this is not the storage that the other clients of the catalog use. A relative directory is another one in a job, and `memory` ' +
      'in each process. If the storage has lost its data, open it once with `replacesLostStorage`',
  );

/** Undefined: the storage has not answered. */
async function hasSome(blocks: BlockStore, names: readonly BlockName[]): Promise<boolean | undefined> {
  const replies = await blocks.getMany(names).catch(() => undefined);
  if (replies?.some((reply) => reply.ok && reply.value !== undefined) === true) return true;
  return replies?.every(({ ok }) => ok) === true ? false : undefined;
}

/** Whether the storage has one of the catalog's blocks. `ifNone`: the answer if the catalog has none. */
async function hasBlocks({ link, blocks, nameOf }: Handshake, ifNone: boolean): Promise<boolean | undefined> {
  for (let missing: readonly number[] = []; ;) {
    const listed = await link.ask({ op: 'blocks', from: 0, count: samples });
    const numbers = [...eachOf(listed.blocks)];
    if (numbers.length === 0) return ifNone;
    // Others may have been removed since they were listed.
    if (numbers.some((block) => missing.includes(block))) return false;
    const found = await hasSome(
      blocks,
      numbers.map((block) => nameOf(block, listed.notes)),
    );
    if (found !== false) return found;
    missing = numbers;
  }
}

async function newMark(blocks: BlockStore): Promise<Mark | undefined> {
  const name = `${newPrefix()}.mark`;
  const [reply] = await blocks.putMany([{ name, bytes: Buffer.from('The storage of a batch.\n') }]).catch(() => []);
  if (reply?.ok === true) return { name, note: reply.value };
  await blocks.deleteMany([{ name }]).catch(() => undefined);
  return undefined;
}
