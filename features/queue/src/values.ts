// Serializes the values of queued jobs. Rejects references to objects that would not live as long as the job.
import { ClusterError, orUndefined } from '@muster/base';
import { Attachments, hasAttachments, ValueCodec, withAttachments, withConversion } from '@muster/rexi';
import { isHoldToken, looksLikeObjectKey, refHook, type Resolver } from '@muster/store';
import { inlineBytes, maxValueBytes, type FailedJob } from './protocol.ts';

let codec: ValueCodec | undefined;

/**
 * Packs the arguments, the progress or the result of a queued job.
 * @throws ClusterError `not_serializable`, also for a reference whose object would be gone before the job is
 */
export function packValue(value: unknown, root: string): Uint8Array {
  return withConversion(true, () => (codec ??= lastingCodec()).pack(value, root));
}

/**
 * Packs the arguments of a job. If they have blobs or streams, it resolves when their bytes are a part of the packed value.
 * @throws ClusterError `not_serializable`, also for a stream that breaks or is too long
 */
export function packArgs(args: unknown): Uint8Array | Promise<Uint8Array> {
  // Release 0.6 reads this form.
  return orUndefined(() => packValue(args, 'args')) ?? packWhole(() => packValue(args, 'args'), maxValueBytes);
}

async function packWhole(pack: () => Uint8Array, maxBytes: number): Promise<Uint8Array> {
  const attachments = new Attachments('whole');
  return attachments.fill(
    withConversion(true, () => withAttachments(attachments, pack)),
    maxBytes,
  );
}

/** The field `lastModified` of a packed `File`, which comes just before its bytes. */
const fileTime = /\xaclastModified[\xcb\xcf\xd3].{8}(?=\xa5bytes\xc6)/gs;

/** What decides whether packed arguments are the same. The time of a `File` does not, since by default it is that of its making. */
export function comparable(args: Uint8Array | string): Uint8Array | string {
  if (typeof args === 'string' || !hasAttachments(args)) return args;
  return Buffer.from(Buffer.from(args).toString('latin1').replace(fileTime, ''), 'latin1');
}

/** Like `packFailure`, for arguments that may have blobs or streams. */
export async function packWholeFailure(failure: Omit<FailedJob, 'args'>, args: Uint8Array): Promise<Uint8Array> {
  const pack = (): Uint8Array => packFailure(failure, args);
  return hasAttachments(args) ? packWhole(pack, maxValueBytes + inlineBytes) : pack();
}

/** Builds the packed argument of a job that `onFailed` names. References in `args` pass through unresolved. */
export function packFailure(failure: Omit<FailedJob, 'args'>, args: Uint8Array | undefined): Uint8Array {
  const keys = new Map<object, string>();
  const decode = (key: string): object => {
    const reference = new UnresolvedReference();
    keys.set(reference, key);
    return reference;
  };
  const refs = { decode, encode: (value: object) => keys.get(value) };
  const passing = new ValueCodec({ refs, limits: { bytes: maxValueBytes + inlineBytes } });
  try {
    return passing.pack({ ...failure, args: args && passing.unpack(args) });
  } catch {
    // The job may have failed because its arguments cannot be read.
    return passing.pack({ ...failure, args: undefined });
  }
}

// oxlint-disable-next-line no-extraneous-class -- the codec asks its hook only about instances of classes
class UnresolvedReference {}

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
