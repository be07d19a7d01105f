// The `unit` actor, which keeps a pipeline's blocks on the disk of its node. `nodeUnits` is its client.
import { join } from 'node:path';
import { systemClock } from '@muster/base';
import { isObjectRef, openConnector, type ObjectRef } from '@muster/store';
import { actor, type Actor, type MessageContext } from '@muster/actor';
import { reasonOf } from '../errors.ts';
import type { BlockStore } from './block-store.ts';
import { connectorBlocks } from './connector-blocks.ts';

/** Bytes in a message, or a reference by which the other node fetches them without a detour. */
export type Sent = Uint8Array | ObjectRef<Uint8Array>;

/** Larger blocks travel from node to node. */
export const largeBlock: number = 64 * 1024;

/** The result for one block. */
export type UnitReply<T> = { readonly value: T } | { readonly error: string };

/** The beginning of a block that is larger than a message. The put that follows has the rest. */
interface Piece {
  readonly name: string;
  readonly from: number;
  readonly bytes: Uint8Array;
}

/** Milliseconds after which the pieces of a block are forgotten. */
const pieceMs = 60_000;

/** The pieces that each unit has, by the names of their blocks and then by where they begin. */
const pieces = new WeakMap<BlockStore, Map<string, Map<number, Uint8Array>>>();

/** Prepends the pieces that were sent earlier to the last part of a block. @throws Error if pieces are missing */
function joined(store: BlockStore, { name, from = 0 }: SentBlock, last: Uint8Array): Uint8Array {
  if (from === 0) return last;
  const own = [...(pieces.get(store)?.get(name) ?? [])].sort(([a], [b]) => a - b).map(([, bytes]) => bytes);
  pieces.get(store)?.delete(name);
  const all = Buffer.concat([...own, last]);
  if (all.length !== from + last.length) throw new Error(`The unit has lost the first pieces of the block ${name}.`);
  return all;
}

export interface SentBlock {
  readonly name: string;
  readonly sent: Sent;
  /** Bytes before these, which were sent as pieces. */
  readonly from?: number;
}

interface Handlers {
  piece(state: BlockStore, piece: Piece, ctx: MessageContext): Promise<void>;
  put(state: BlockStore, blocks: readonly SentBlock[], ctx: MessageContext): Promise<UnitReply<null>[]>;
  get(state: BlockStore, names: readonly string[], ctx: MessageContext): Promise<UnitReply<Sent | null>[]>;
  remove(state: BlockStore, names: readonly string[], ctx: MessageContext): Promise<UnitReply<null>[]>;
}

/**
 * Keeps cells on the disk of its node, for `nodeUnits`. Export it from your jobs module, beside `catalog`.
 * @example
 * export { catalog, unit } from 'muster/batch';
 */
export const unit: Actor<BlockStore, Handlers> = actor<BlockStore, Handlers>({
  // Its messages are no jobs of the user, and its process does not count among the executors of its node.
  ...{ [Symbol.for('muster.actor.own')]: true },
  throws: 'reply',
  concurrent: ['piece', 'put', 'get', 'remove'],
  mailbox: { size: 10_000 },
  // Its files stay in the data directory of the node, and with them the cells when the node returns.
  init: async (key, { dataDir }) =>
    connectorBlocks(
      await openConnector({ kind: 'file', name: 'unit', directory: join(dataDir, `batch-${encodeURIComponent(key)}`) }),
    ),
  handlers: {
    // oxlint-disable-next-line require-await -- handlers are async
    async piece(store, { name, from, bytes }) {
      const all = pieces.get(store) ?? new Map<string, Map<number, Uint8Array>>();
      if (!all.has(name)) systemClock.after(pieceMs, () => all.delete(name));
      pieces.set(store, all.set(name, (all.get(name) ?? new Map<number, Uint8Array>()).set(from, bytes)));
    },
    async put(store, blocks) {
      const fetched = blocks.map(async (block) => ({
        name: block.name,
        bytes: joined(store, block, isObjectRef(block.sent) ? await block.sent.get() : block.sent),
      }));
      const replies = await store.putMany(await Promise.all(fetched));
      return replies.map((reply) => (reply.ok ? { value: null } : { error: reasonOf(reply.error) }));
    },
    async get(store, names, ctx) {
      const replies = await store.getMany(names.map((name) => ({ name })));
      return Promise.all(
        replies.map(async (reply) => {
          if (!reply.ok) return { error: reasonOf(reply.error) };
          const { value = null } = reply;
          return { value: value !== null && value.length > largeBlock ? await ctx.store.put(value) : value };
        }),
      );
    },
    async remove(store, names) {
      const replies = await store.deleteMany(names.map((name) => ({ name })));
      return replies.map((reply) => (reply.ok ? { value: null } : { error: reasonOf(reply.error) }));
    },
  },
  terminate: (store) => store.close(),
});
