/*
 * Builds and reads the part of a cast that names a shard. A part says what its job works on. A node recognises these
 * forms by their first bytes, and decodes none:
 *
 *   { id, term, … }   a shard                     this file
 *   [alone, …]        a job from a queue          queued-part.ts
 *   "batch"           several items of a map      batch-part.ts
 *
 * This file also has the messages with which nodes and coordinators store a shard map and move replicas (PROTOCOL.md,
 * section 4.8).
 */

/** The detail of `unavailable` if a node does not serve the shard of a cast. */
export const shardMoved = 'moved';
/** The detail of `unavailable` if the job writes to a shard that is being moved, and must wait. */
export const shardMoving = 'moving';

/** A shard map as nodes keep it. Of two, the one with the greater term counts. */
export interface StoredMap {
  /** The term of the mover that has stored it. */
  readonly term: number;
  /** Packed and deflated. Nodes look inside only to check writes. */
  readonly bytes: Uint8Array;
}

/** A node's record of its replicas. Shards are named by `shardKey`. */
export interface Holdings {
  /** The term of the last mover that has claimed the node. 0: none has. */
  readonly term: number;
  readonly map: StoredMap | undefined;
  /** Whole replicas. It serves only these. Undefined: they were never set, and it serves all. */
  readonly held: readonly string[] | undefined;
  /** Replicas that are half imported or retired, until they are dropped. */
  readonly stale: readonly string[];
  /** Shards that move, and so take no job that writes. They stay so if the mover dies, since it may have switched elsewhere. */
  readonly frozen?: readonly string[] | undefined;
  /** Only in an answer: the node has jobs that write, or frozen shards, and expects `freeze` and `thaw`. */
  readonly guardsWrites?: boolean;
}

/** The file in a node's data directory that has its `Holdings` as JSON. */
export const holdingsFileName = 'muster-shards';

/** A command from a shard mover to a node. */
export type ShardCommand =
  | { readonly do: 'claim' | 'release' | 'readers' }
  | { readonly do: 'hold' | 'retire' | 'forget' | 'freeze' | 'thaw'; readonly shards: readonly string[] }
  | { readonly do: 'store'; readonly map: Uint8Array };

/** A shard's id as text, which distinguishes the shard 1 from the shard '1'. */
export function shardKey(id: number | string): string {
  return JSON.stringify(id);
}

/** The part for a shard of a stored map. `term`: that of the mover whose job changes the replica; 0 for a job that reads it. */
export function storedPart(id: number | string, range: unknown, term = 0): object {
  return { id, term, range };
}

/** A key for a set of nodes that does not depend on their order. */
export function replicasKey(nodes: readonly string[]): string {
  return JSON.stringify(nodes.toSorted());
}

/** The part of a shard for a write that goes to each of these nodes. */
export function replicatedPart({ range, ...first }: { readonly range?: unknown }, nodes: readonly string[]): object {
  return { ...first, replicas: replicasKey(nodes), range };
}

/** Whether a packed part may be one of `storedPart`, by the length of its second key. */
export function mayBeStoredPart(packed: Uint8Array): boolean {
  return packed.length > 8 && packed[8] === termKey[0];
}

/** The shard that a part is for. */
export interface ShardPart {
  /** Empty: the id is no plain number or string. */
  readonly key: string;
  /** As in `storedPart`. Undefined: the map is the service's own. */
  readonly term: number | undefined;
  /** As in `replicatedPart`. */
  readonly replicas?: string;
}

/** How the definition of a record begins, and its first keys. They follow the byte of the version. */
const [record, idKey, termKey, replicasField] = [
  Buffer.from('d47240', 'hex'),
  Buffer.from('\xa2id', 'latin1'),
  Buffer.from('\xa4term', 'latin1'),
  Buffer.from('\xa8replicas', 'latin1'),
];

/**
 * Reads the first fields of a packed part, `id`, `term` and `replicas`. The others may be large, and the agent decodes nothing that a peer
 * has sent for a job. Undefined: the part has no shard.
 */
export function shardPartOf(packed: Uint8Array): ShardPart | undefined {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.length);
  const has = (what: Buffer, at: number): boolean => what.equals(bytes.subarray(at, at + what.length));
  if (!has(record, 1) || !has(idKey, 5)) return undefined;
  try {
    let at = 5;
    for (let keys = bytes.readUInt8(4) & 0x0f; keys > 0; keys -= 1) at = scalarAt(bytes, at).end;
    const { value: id, end } = scalarAt(bytes, at);
    const term = has(termKey, 8) ? scalarAt(bytes, end) : undefined;
    const part = { key: shardKey(id), term: term && Number(term.value) };
    if (!has(replicasField, term ? 8 + termKey.length : 8)) return part;
    return { ...part, replicas: String(scalarAt(bytes, term?.end ?? end).value) };
  } catch {
    return { key: '', term: undefined };
  }
}

/** @throws RangeError if there is no number or string of MessagePack */
function scalarAt(bytes: Buffer, at: number): { readonly value: number | string; readonly end: number } {
  const tag = bytes.readUInt8(at);
  const from = at + 1;
  const text = (start: number, length: number) => ({
    value: bytes.toString('utf8', start, start + length),
    end: start + length,
  });
  if (tag < 0x40 || tag >= 0xe0) return { value: bytes.readInt8(at), end: from };
  if (tag >= 0xa0 && tag <= 0xbf) return text(from, tag & 0x1f);
  if (tag === 0xd9 || tag === 0xda) return text(from + tag - 0xd8, bytes.readUIntBE(from, tag - 0xd8));
  if (tag === 0xcb) return { value: bytes.readDoubleBE(from), end: from + 8 };
  const size = 2 ** (tag & 3);
  if (tag >= 0xcc && tag <= 0xce) return { value: bytes.readUIntBE(from, size), end: from + size };
  if (tag >= 0xd0 && tag <= 0xd2) return { value: bytes.readIntBE(from, size), end: from + size };
  throw new RangeError(`The byte ${tag} begins no number or string.`);
}
