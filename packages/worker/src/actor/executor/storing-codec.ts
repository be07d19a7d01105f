import type { ValueCodec } from '@muster/rexi';
import { looksLikeObjectKey } from '@muster/store';
import type { HostedTask } from '../../executor/host.ts';

export type Packer = Pick<ValueCodec, 'pack'>;

/** The kinds of actors that this process has warned of. */
const warned: WeakSet<object> = new WeakSet();

/** Packs what an actor stores. It warns of the references that a queue refuses, since released programs may store them. */
export function storingCodec({ host, job }: HostedTask, codec: ValueCodec): Packer {
  return {
    pack(value, root) {
      const plain = codec.packPlain(value);
      if (plain !== undefined) return plain;
      const snapshot = codec.snapshot(value, root);
      if (!warned.has(job) && snapshot.refs.some(looksLikeObjectKey)) {
        warned.add(job);
        const who = job.actor?.rules.isOwn === true ? 'A workflow' : `The actor "${job.actor?.kind}"`;
        const text = `${who} stores a reference to an object that ends with its node, session or owner, so it will be gone after a restart. Store the value itself, or a reference to it in a store that lasts (openStore).`;
        host.send({ type: 'warning', text, once: text });
      }
      return codec.packSnapshot(snapshot);
    },
  };
}
