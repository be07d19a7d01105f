import { tooOld } from '../peer.ts';
import type { Peer } from '../seams.ts';
import { ValueCodec } from './value-codec.ts';
import { hasAttachments } from './wire.ts';

class Key {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

let codec: ValueCodec | undefined;

/** It passes references on as they are. */
function keyCodec(): ValueCodec {
  return (codec ??= new ValueCodec({
    refs: { decode: (text) => new Key(text), encode: (value) => (value instanceof Key ? value.text : undefined) },
  }).large());
}

/** The packed value in a form that the peer reads. @throws ClusterError `version_mismatch` if there is none */
export function readableBy(peer: Peer | undefined, packed: Uint8Array): Uint8Array {
  if (!hasAttachments(packed) || peer?.supports('attachments') !== false) return packed;
  const plain = withoutAttachments(packed);
  if (plain === undefined) throw tooOld(peer, 'takes no blobs or streams');
  return plain;
}

/** The same for the arguments of a batch, which are a list of packed values. */
export function batchReadableBy(peer: Peer | undefined, packed: Uint8Array): Uint8Array {
  if (peer?.supports('attachments') !== false) return packed;
  const items = keyCodec().unpack(packed) as readonly Uint8Array[];
  return items.some(hasAttachments) ? keyCodec().pack(items.map((item) => readableBy(peer, item))) : packed;
}

/** The packed value as a build of 0.6 reads it: each Uint8Array is a Buffer. Undefined: it has a blob or a stream. */
export function withoutAttachments(packed: Uint8Array): Uint8Array | undefined {
  if (!hasAttachments(packed)) return packed;
  try {
    return keyCodec().pack(keyCodec().unpack(packed));
  } catch {
    return undefined;
  }
}
