// Packs the data that an actor stores, and finds references to objects that would not survive a restart ("passing"
// references).

import type { ValueCodec } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import { isObjectRef, looksLikeObjectKey } from '@muster/store';
import { pathTo } from './state-objects.ts';

export type Packer = Pick<ValueCodec, 'pack'>;

/** Packs a value, and lists its references whose objects end with their node, session or owner. */
export function packWithRefs(
  codec: ValueCodec,
  value: unknown,
  root?: string,
): { readonly packed: Buffer; readonly passing: readonly string[] } {
  const plain = codec.packPlain(value);
  if (plain !== undefined) return { packed: plain, passing: [] };
  const snapshot = codec.snapshot(value, root);
  return { packed: codec.packSnapshot(snapshot), passing: snapshot.refs.filter(looksLikeObjectKey) };
}

/**
 * A packer for the data that a durable actor stores. It refuses references to objects that would not survive a restart.
 */
export function storingCodec(codec: ValueCodec): Packer {
  return {
    pack(value, root = 'value') {
      const { packed, passing } = packWithRefs(codec, value, root);
      if (passing[0] !== undefined) throw passingRef(value, root, passing[0]);
      return packed;
    },
  };
}

export const passingRefRemedy = 'Store the value itself, or a reference to it in a store that lasts (openStore).';

export function passingRef(value: unknown, root: string, key: string): ClusterError {
  const path = pathTo(value, root, (object) => isObjectRef(object) && object.key === key) ?? root;
  const text = `${path} cannot be saved: it is a reference to an object that ends with its node, session or owner, so it would be gone after a restart. ${passingRefRemedy}`;
  return new ClusterError('not_serializable', text, { detail: path });
}
