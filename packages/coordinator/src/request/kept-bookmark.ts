// The forms in which callers keep a bookmark: data that survives JSON, and a page token.
import { ClusterError, isObject, shown, survivesJson } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { createCipheriv, createHmac, timingSafeEqual } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { Bookmark, Position } from '../contract/results.ts';

/** What bookmarks need of their coordinator. */
export interface BookmarkKeeper {
  readonly readingCodec: ValueCodec;
  /** 64 bytes that only those with the cluster's secret know. */
  pageKey(): Buffer;
}

/**
 * If JSON would change the position, its data is a packed text, and `after` and `range` are not enumerable. Unlike a `toJSON`, that
 * survives copies. Earlier releases refuse such a copy, because it has no `after`.
 */
export function keepable(position: Position, codec: ValueCodec): Position {
  const { shard, ...rest } = position;
  if (survivesJson(rest)) return position;
  const kept = { shard, packed: codec.pack(rest, 'the bookmark').toString('base64url') };
  for (const [name, value] of Object.entries(rest)) Object.defineProperty(kept, name, { value });
  return kept as object as Position;
}

/** The bookmark in a checked `startAfter`. @throws ClusterError `bad_options` if it was changed */
export function bookmarkIn(
  given: Bookmark | string | null | undefined,
  job: string,
  keeper: BookmarkKeeper,
): Bookmark | undefined {
  if (given === undefined || given === null) return undefined;
  if (typeof given === 'string') return openToken(given, job, keeper);
  return { parts: given.parts.map((part) => unpacked(part, job, keeper.readingCodec)) };
}

function unpacked(
  position: Partial<Position> & { readonly packed?: string },
  job: string,
  codec: ValueCodec,
): Position {
  const { shard, packed = '' } = position;
  if ('after' in position) return { shard, ...(position.range && { range: position.range }), after: position.after };
  const text = `startAfter has a damaged position for shard ${shown(shard)}; pass the bookmark as you got it, or start again without it.`;
  let rest: unknown;
  try {
    rest = codec.unpack(Buffer.from(packed, 'base64url'));
  } catch (cause) {
    throw new ClusterError('bad_options', text, { job, cause });
  }
  const { range, after } = (rest ?? {}) as Partial<Position>;
  if (!isObject(rest) || !('after' in rest) || (range !== undefined && !Array.isArray(range)))
    throw new ClusterError('bad_options', text, { job });
  return { shard, ...(range && { range }), after };
}

const tokenVersion = 1;
const tagBytes = 16;

/**
 * A version, a tag, and the encrypted positions. The tag authenticates them and the job, and is also the cipher's start value (SIV).
 * `fields`: all that is kept of each row.
 */
export function tokenOf(
  { parts }: Bookmark,
  fields: readonly string[] | undefined,
  job: string,
  keeper: BookmarkKeeper,
): string {
  const list = parts.map(({ shard, range, after }) => [shard, range, fields ? picked(after, fields, job) : after]);
  const plain = deflateRawSync(keeper.readingCodec.pack(list, 'the bookmark'));
  const key = keeper.pageKey();
  const tag = tagOf(key, job, plain);
  return Buffer.concat([Buffer.of(tokenVersion), tag, crypted(key, tag, plain)]).toString('base64url');
}

function picked(row: unknown, fields: readonly string[], job: string): unknown {
  const isList = Array.isArray(fields) && fields.length > 0;
  const lacking = isList ? fields.filter((field) => !isObject(row) || !Object.hasOwn(row, field)) : [fields];
  if (lacking.length === 0)
    return Object.fromEntries(Object.entries(row as object).filter(([name]) => fields.includes(name)));
  const text = `pageToken needs a list of fields that every row has, e.g. ['time', 'id']; got ${shown(lacking[0])}.`;
  throw new ClusterError('bad_options', text, { job });
}

function openToken(token: string, job: string, keeper: BookmarkKeeper): Bookmark {
  const bytes = Buffer.from(token, 'base64url');
  // The decoder skips what it does not know, so several texts have the same bytes.
  if (bytes[0] !== tokenVersion || bytes.length <= 1 + tagBytes || bytes.toString('base64url') !== token)
    throw badToken(token, job);
  const key = keeper.pageKey();
  const tag = bytes.subarray(1, 1 + tagBytes);
  const plain = crypted(key, tag, bytes.subarray(1 + tagBytes));
  if (!timingSafeEqual(tag, tagOf(key, job, plain))) throw badToken(token, job);
  const list = keeper.readingCodec.unpack(inflateRawSync(plain)) as [Position['shard'], Position['range'], unknown][];
  return { parts: list.map(([shard, range, after]) => ({ shard, ...(range && { range }), after })) };
}

function tagOf(key: Buffer, job: string, plain: Buffer): Buffer {
  const mac = createHmac('sha256', key.subarray(0, 32)).update(JSON.stringify([tokenVersion, job]));
  return mac.update(plain).digest().subarray(0, tagBytes);
}

/** Encrypts and decrypts. */
function crypted(key: Buffer, tag: Buffer, bytes: Buffer): Buffer {
  return createCipheriv('aes-256-ctr', key.subarray(32), tag).update(bytes);
}

function badToken(token: string, job: string): ClusterError {
  const text = `startAfter is no page token of "${job}": it was changed, or is from another job or a cluster with another secret; got ${shown(token)}. Start again without it.`;
  return new ClusterError('bad_options', text, { job, detail: 'token' });
}
