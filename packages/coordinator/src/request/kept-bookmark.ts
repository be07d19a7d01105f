// The forms in which callers keep a bookmark: data that survives JSON, and a page token.
import { ClusterError, isObject, shown, survivesJson } from '@muster/base';
import type { ValueCodec } from '@muster/rexi';
import { createCipheriv, createHmac, timingSafeEqual } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { MergeBy } from '../contract/options.ts';
import type { Bookmark, Position } from '../contract/results.ts';
import { fingerprintOf, namesOf } from './row-order.ts';

/** The members of a coordinator that bookmarks use. */
export interface BookmarkContext {
  readonly readingCodec: ValueCodec;
  /** 64 bytes that only those with the cluster's secret know, for each secret. New tokens use the first. */
  pageKeys(): readonly Buffer[];
  /** Advice on how to make tokens last, if they do not. */
  readonly pageAdvice?: string | undefined;
  /** Whether the key of other copies is in a database that has not answered yet. */
  readonly awaitsPageKey?: boolean;
}

interface Opened extends Pick<Bookmark, 'parts'> {
  /** The fingerprint of its merge. Undefined: it fits any order. */
  readonly order: string | undefined;
  readonly isUnique: boolean;
}

/**
 * Returns a position in a form that survives JSON. If JSON would change it, its data is a packed text, and `after` and
 * `range` are not enumerable. Unlike a `toJSON`, that survives copies. Earlier releases refuse such a copy, because it
 * has no `after`.
 */
export function keepable(position: Position, codec: ValueCodec): Position {
  const { shard, ...rest } = position;
  if (survivesJson(rest)) return position;
  const kept = { shard, packed: codec.pack(rest, 'the bookmark').toString('base64url') };
  for (const [name, value] of Object.entries(rest)) Object.defineProperty(kept, name, { value });
  return kept as object as Position;
}

/** The bookmark in a checked `startAfter`. @throws ClusterError `bad_options` if it was changed, or is from another order */
export function bookmarkIn<T>(
  given: Bookmark | string | null | undefined,
  job: string,
  keeper: BookmarkContext,
  merge?: MergeBy<T>,
): Bookmark | undefined {
  if (given === undefined || given === null) return undefined;
  const { parts, order, isUnique }: Opened =
    typeof given === 'string'
      ? openToken(given, job, keeper)
      : {
          parts: given.parts.map((part) => unpacked(part, job, keeper.readingCodec)),
          order: given.unique,
          isUnique: given.unique !== undefined,
        };
  if (order === undefined || (!isUnique && merge === undefined)) return { parts };
  if (merge !== undefined && order === fingerprintOf(merge)) {
    if (!isUnique) return { parts };
    if (merge.unique === true && parts.length === 1) return { parts, unique: order };
  }
  const text = `startAfter is from a merge in another order; pass the same by, direction, nulls, compare and unique for every page, or start again without it.`;
  throw new ClusterError('bad_options', text, { job, detail: 'token' });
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

/** The versions of page tokens. Earlier releases refuse `unique`, whose position they would take for one shard's. */
const versions = { perShard: 1, unique: 2 };
const tagBytes = 16;

/**
 * Encodes a bookmark as a page token: a version, a tag, and the encrypted positions. The tag authenticates them and the
 * job, and is also the cipher's start value (SIV). `fields`: all that is kept of each row. The first position ends with
 * the fingerprint of the order, which earlier releases ignore.
 */
export function tokenOf<T>(
  { parts, unique }: Bookmark,
  fields: readonly string[] | undefined,
  job: string,
  keeper: BookmarkContext,
  merge?: MergeBy<T>,
): string {
  const version = unique === undefined ? versions.perShard : versions.unique;
  const keys = unique === undefined || merge === undefined ? [] : namesOf(merge);
  const kept = (row: unknown): unknown => {
    if (keys.length === 0 || Array.isArray(row)) return fields ? picked(row, fields, job) : row;
    return { ...picked(row, keys, job), ...(fields && picked(row, fields, job)) };
  };
  const list = parts.map(({ shard, range, after }) => [shard, range, kept(after)]);
  // One shard can be read in either direction from its position.
  if (merge !== undefined && (unique !== undefined || list.length > 1)) list[0]?.push(fingerprintOf(merge));
  const plain = deflateRawSync(keeper.readingCodec.pack(list, 'the bookmark'));
  const key = keeper.pageKeys()[0] as Buffer;
  const tag = tagOf(key, version, job, plain);
  return Buffer.concat([Buffer.of(version), tag, crypted(key, tag, plain)]).toString('base64url');
}

function picked(row: unknown, fields: readonly string[], job: string): object {
  const isList = Array.isArray(fields) && fields.length > 0;
  const lacking = isList ? fields.filter((field) => !isObject(row) || !Object.hasOwn(row, field)) : [fields];
  if (lacking.length === 0)
    return Object.fromEntries(Object.entries(row as object).filter(([name]) => fields.includes(name)));
  const text = `pageToken needs a list of fields that every row has, e.g. ['time', 'id']; got ${shown(lacking[0])}.`;
  throw new ClusterError('bad_options', text, { job });
}

function openToken(token: string, job: string, keeper: BookmarkContext): Opened {
  const bytes = Buffer.from(token, 'base64url');
  const version = Object.values(versions).find((known) => known === bytes[0]);
  // The decoder skips what it does not know, so several texts have the same bytes.
  if (version === undefined || bytes.length <= 1 + tagBytes || bytes.toString('base64url') !== token)
    throw badToken(token, job);
  const tag = bytes.subarray(1, 1 + tagBytes);
  const [plain] = keeper.pageKeys().flatMap((key) => {
    const opened = crypted(key, tag, bytes.subarray(1 + tagBytes));
    return timingSafeEqual(tag, tagOf(key, version, job, opened)) ? [opened] : [];
  });
  if (plain === undefined && keeper.awaitsPageKey === true) {
    const text = 'startAfter cannot be read until the key of page tokens has come from the database. Try again.';
    throw new ClusterError('unavailable', text, { job, detail: 'token' });
  }
  if (plain === undefined) throw badToken(token, job, keeper.pageAdvice);
  const list = keeper.readingCodec.unpack(inflateRawSync(plain)) as [
    Position['shard'],
    Position['range'],
    unknown,
    string?,
  ][];
  const parts = list.map(([shard, range, after]) => ({ shard, ...(range && { range }), after }));
  return { parts, order: list[0]?.[3], isUnique: version === versions.unique };
}

function tagOf(key: Buffer, version: number, job: string, plain: Buffer): Buffer {
  const mac = createHmac('sha256', key.subarray(0, 32)).update(JSON.stringify([version, job]));
  return mac.update(plain).digest().subarray(0, tagBytes);
}

/** Encrypts and decrypts. */
function crypted(key: Buffer, tag: Buffer, bytes: Buffer): Buffer {
  return createCipheriv('aes-256-ctr', key.subarray(32), tag).update(bytes);
}

function badToken(token: string, job: string, advice?: string): ClusterError {
  const text = `startAfter is no page token of "${job}": it was changed, or is from another job or a cluster with another secret; got ${shown(token)}. Start again without it.`;
  return new ClusterError('bad_options', advice === undefined ? text : `${text} ${advice}`, { job, detail: 'token' });
}
