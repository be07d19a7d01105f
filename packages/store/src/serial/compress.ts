// Compresses and decompresses stored objects with zstd, brotli or gzip.

import { asBuffer, badOptions } from '@muster/base';
import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { argumentOf, headerBytes, Tag, tagOf, withHeader } from './form.ts';

/** The algorithms with which a store can compress values. */
export type Algorithm = 'zstd' | 'brotli' | 'gzip';

/** Which values a store compresses, and with which algorithm. */
export interface CompressOptions {
  /** Objects above this number of bytes are compressed if that saves at least a tenth. */
  readonly above: number;
  /** Default: the best one that this version of Node supports: zstd, brotli or gzip. Readers must support it too. */
  readonly with?: Algorithm | undefined;
}

type Options = Record<string, unknown>;
type Compress = (bytes: Uint8Array, options: Options, done: (error: Error | null, result: Buffer) => void) => void;

interface Method {
  readonly code: number;
  readonly compress: Compress | undefined;
  readonly expand: Compress | undefined;
  readonly options: Options;
}

/** Node supports Zstandard since 22.15. */
const late = zlib as unknown as { readonly zstdCompress?: Compress; readonly zstdDecompress?: Compress };
/** Speed is more important than size here. */
const quality = { params: { [zlib.constants.BROTLI_PARAM_QUALITY]: 4 } };
const methods: ReadonlyMap<Algorithm, Method> = new Map<Algorithm, Method>([
  ['zstd', { code: 3, compress: late.zstdCompress, expand: late.zstdDecompress, options: {} }],
  ['brotli', { code: 2, compress: zlib.brotliCompress, expand: zlib.brotliDecompress, options: quality }],
  ['gzip', { code: 1, compress: zlib.gzip, expand: zlib.gunzip, options: { level: 1 } }],
]);
const maxExpandedBytes = 2 ** 30;

/** @throws ClusterError `bad_options` */
export function checkCompress({ above, with: name }: CompressOptions): void {
  if (!(above >= 0)) throw badOptions(`compress.above must be a non-negative number of bytes; got ${above}.`);
  if (name === undefined || methods.get(name)?.compress) return;
  const known = [...methods].filter(([, { compress }]) => compress).map(([each]) => each);
  throw badOptions(`compress.with must be one of ${known.join(', ')} on this version of Node; got "${name}".`);
}

/** Compresses the object if requested and useful. Runs outside the event loop. */
export async function compressed(object: Uint8Array, options: CompressOptions | undefined): Promise<Uint8Array> {
  if (options === undefined || object.length <= options.above) return object;
  const method = methods.get(options.with ?? best()) as Required<Method>;
  const body = await promisify(method.compress as Compress)(object, method.options);
  if (body.length > object.length * 0.9) return object;
  const whole = withHeader(Tag.compressed, method.code, 8 + body.length);
  whole.writeBigUInt64LE(BigInt(object.length), headerBytes);
  whole.set(body, headerBytes + 8);
  return whole;
}

/** Decompresses the object if necessary. @throws Error if that is not possible. */
export async function expanded(bytes: Uint8Array): Promise<Uint8Array> {
  if (tagOf(bytes) !== Tag.compressed) return bytes;
  const code = argumentOf(bytes);
  const [name, method] = [...methods].find(([, each]) => each.code === code) ?? [];
  if (method === undefined) throw new TypeError(`it was compressed in a way (${code}) that is not known here`);
  if (method.expand === undefined) throw new TypeError(`it was compressed with ${name}, which this Node does not have`);
  const length = Number(asBuffer(bytes).readBigUInt64LE(headerBytes));
  if (length > maxExpandedBytes) throw new TypeError(`it declares ${length} bytes`);
  // One byte more than the stated length, so that longer data is an error instead of truncated.
  const options = { maxOutputLength: length + 1 };
  const object = await promisify(method.expand)(bytes.subarray(headerBytes + 8), options);
  if (object.length !== length) throw new TypeError(`it has ${object.length} bytes, but declares ${length}`);
  return object;
}

function best(): Algorithm {
  return [...methods].find(([, { compress }]) => compress)?.[0] ?? 'gzip';
}
