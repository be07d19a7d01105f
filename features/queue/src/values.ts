// Serializes the values of queued jobs. Rejects references to objects that would not live as long as the job.
import { ClusterError } from '@muster/base';
import { ValueCodec, withConversion } from '@muster/rexi';
import { isHoldToken, looksLikeObjectKey, refHook, type Resolver } from '@muster/store';
import { maxValueBytes } from './protocol.ts';

let codec: ValueCodec | undefined;

/**
 * Packs the arguments, the progress or the result of a queued job.
 * @throws ClusterError `not_serializable`, also for a reference whose object would be gone before the job is
 */
export function packValue(value: unknown, root: string): Uint8Array {
  return withConversion(true, () => (codec ??= lastingCodec()).pack(value, root));
}

function lastingCodec(): ValueCodec {
  // Nothing is unpacked here, so no reference is resolved.
  const hook = refHook(undefined as unknown as Resolver);
  const encode = (value: object): string | undefined => {
    const key = isHoldToken(value) ? undefined : hook.encode(value);
    if (isHoldToken(value) || (key !== undefined && looksLikeObjectKey(key))) throw shortLivedReference();
    return key;
  };
  return new ValueCodec({ refs: { ...hook, encode }, limits: { bytes: maxValueBytes } });
}

function shortLivedReference(): ClusterError {
  return new ClusterError(
    'not_serializable',
    'A queue cannot keep an object that ends with its node, session or owner; pass the value itself, or a reference to it in a store that lasts (openStore).',
  );
}
