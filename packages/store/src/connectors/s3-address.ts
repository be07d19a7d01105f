import { ClusterError, shown } from '@muster/base';

/**
 * The URL prefix for the keys of a bucket's objects. `bucket` and `prefix` are used literally, even if they contain
 * special characters.
 * @throws ClusterError `bad_options` if that is not possible in a URL
 */
export function addressOf(endpoint: string, bucket: string, prefix: string): string {
  const { origin, pathname, search, hash, username } = new URL(endpoint);
  if (search || hash || username) {
    const sentence = 'endpoint must be an address without a user, "?" and "#", such as https://s3.amazonaws.com.';
    throw new ClusterError('bad_options', sentence, { detail: 'endpoint' });
  }
  checkPath('bucket', `${bucket}/`);
  checkPath('prefix', prefix);
  return `${origin}${pathname.replace(/\/$/, '')}/${escaped(bucket)}/${escaped(prefix)}`;
}

/**
 * URL parsers always resolve `.` and `..`, even if they are escaped, so they would lead to another folder or bucket.
 */
function checkPath(name: string, path: string): void {
  const folders = path.split('/').slice(0, -1);
  if (!folders.includes('.') && !folders.includes('..') && !/\p{Surrogate}/u.test(path)) return;
  const sentence = `${name} must be valid Unicode without the folders "." and ".."; got ${shown(path)}.`;
  throw new ClusterError('bad_options', sentence, { detail: name });
}

/** Escapes a path like S3 expects in signatures: everything except letters, digits, `-`, `.`, `_`, `~` and `/`. */
function escaped(path: string): string {
  return encodeURIComponent(path)
    .replaceAll('%2F', '/')
    .replaceAll(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}
