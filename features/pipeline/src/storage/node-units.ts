// `nodeUnits`: a pipeline storage on the disks of cluster nodes. This is the client side, which sends blocks to the
// `unit` actor of each node.
import { untracedActor } from '@muster/actor/builtin';
import { anything, aText, checkOptions, ClusterError, shown } from '@muster/base';
import { isObjectRef, StoreError, type ObjectRef, type Reply } from '@muster/store';
import type { BlockStore, NamedBlock } from './block-store.ts';
import { SpreadBlocks } from './spread-blocks.ts';
import { largeBlock, type Sent, type SentBlock, type UnitReply } from './unit.ts';

/** The part of a cluster that a unit uses. */
export interface UnitCluster {
  actor(
    kind: string,
    key: string,
    options: { readonly node: string },
  ): { call(handler: string, args?: unknown, options?: { readonly timeout?: number }): Promise<unknown> };
}

/** A service has `{ cluster }`. A job passes its `ctx`, and large blocks go from its node to others directly. */
export interface UnitPlace {
  readonly cluster: UnitCluster;
  readonly store?: { put(value: Uint8Array): Promise<ObjectRef<Uint8Array>> } | undefined;
}

/** Options of `nodeUnits`. */
export interface NodeUnitsOptions {
  /** Nodes that keep each block. Default: 1. With 2, cells survive the loss of a node. */
  readonly copies?: number | undefined;
  /** Which units of these nodes. Catalogs may share them. Default: `cells`. */
  readonly name?: string | undefined;
}

/** Bytes of blocks in one message. */
const messageBytes = 4 * 1024 * 1024;
/** Larger blocks go in pieces. */
const largestSent = 15 * 1024 * 1024;
/** Small blocks that one answer can have. */
const messageBlocks: number = messageBytes / largeBlock;
/** Milliseconds for a message to a unit. */
const timeout = 15_000;

/**
 * A storage on the disks of some nodes, whose jobs module exports `unit`. The nodes are those of the first client, until
 * `settle` names others.
 * @example
 * const storage = nodeUnits({ cluster }, ['a', 'b', 'c'], { copies: 2 });
 */
export function nodeUnits(place: UnitPlace, nodes: readonly string[], options: NodeUnitsOptions = {}): BlockStore {
  checkOptions(options, { copies: anything, name: aText }, { of: 'nodeUnits' });
  if (typeof (place as UnitPlace | undefined)?.cluster?.actor !== 'function')
    throw new ClusterError('bad_options', `nodeUnits needs { cluster } or the ctx of a job; got ${shown(place)}.`);
  if (!Array.isArray(nodes) || !nodes.every((node) => aText.holds(node)))
    throw new ClusterError('bad_options', `nodeUnits needs a list of the names of nodes; got ${shown(nodes)}.`);
  const { copies, name = 'cells' } = options;
  const open = (node: string): BlockStore => unitOf(place, name, node);
  return new SpreadBlocks({ units: Object.fromEntries(nodes.map((node) => [node, open(node)])), copies, open });
}

function unitOf({ cluster, store }: UnitPlace, name: string, node: string): BlockStore {
  // An actor's key is unique in the cluster, so the key includes the node's name.
  const unit = untracedActor(cluster.actor('unit', `${name}-${node}`, { node }));
  const ask = async <T>(handler: string, args: readonly unknown[]): Promise<Reply<T>[]> => {
    const replies = (await unit.call(handler, args, { timeout })) as UnitReply<T>[];
    return replies.map((reply) =>
      'error' in reply
        ? { ok: false, error: new StoreError('lost', { detail: reply.error }) }
        : { ok: true, value: reply.value },
    );
  };
  const send = async ({ name, bytes }: NamedBlock): Promise<SentBlock> => {
    if (store !== undefined && bytes.length > largeBlock) return { name, sent: await store.put(bytes) };
    if (bytes.length <= largestSent) return { name, sent: bytes };
    let from = 0;
    for (; from + messageBytes < bytes.length; from += messageBytes)
      await unit.call('piece', { name, from, bytes: bytes.subarray(from, from + messageBytes) }, { timeout });
    return { name, sent: bytes.subarray(from), from };
  };
  const put = async (blocks: readonly NamedBlock[]): Promise<Reply<undefined>[]> => {
    const sent = await Promise.all(blocks.map(send));
    try {
      return (await ask('put', sent)) as Reply<undefined>[];
    } finally {
      for (const { sent: each } of sent) if (isObjectRef(each)) each.drop().catch(() => undefined);
    }
  };
  return {
    async putMany(blocks) {
      return (await Promise.all(parts(blocks).map(put)))
        .flat()
        .map((reply) => (reply.ok ? { ok: true, value: undefined } : reply));
    },
    async getMany(blocks) {
      const names = blocks.map((block) => block.name);
      const calls = Array.from({ length: Math.ceil(names.length / messageBlocks) }, (_, at) =>
        ask<Sent | null>('get', names.slice(at * messageBlocks, (at + 1) * messageBlocks)),
      );
      const replies = (await Promise.all(calls)).flat();
      return Promise.all(
        replies.map(async (reply) => (reply.ok ? { ok: true, value: await received(reply.value) } : reply)),
      );
    },
    deleteMany: (blocks) =>
      ask(
        'remove',
        blocks.map((block) => block.name),
      ),
    close: () => Promise.resolve(),
  };
}

async function received(sent: Sent | null): Promise<Uint8Array | undefined> {
  if (!isObjectRef(sent)) return sent ?? undefined;
  const bytes = await sent.get();
  sent.drop().catch(() => undefined); // Otherwise it goes with this process.
  return bytes;
}

/** Splits blocks into groups that each fit in one message. */
function parts(blocks: readonly NamedBlock[]): NamedBlock[][] {
  const all: NamedBlock[][] = [[]];
  let bytes = 0;
  for (const block of blocks) {
    bytes += block.bytes.length;
    if (bytes > messageBytes && all.at(-1)?.length !== 0) {
      all.push([]);
      bytes = block.bytes.length;
    }
    all.at(-1)?.push(block);
  }
  return all;
}
