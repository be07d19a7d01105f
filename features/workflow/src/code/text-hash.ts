/** The hash of a checkpoint's text. Earlier releases have stored it, and their services compare it, so it must stay as it is. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The sources of all checkpoints of a file. A change of one must not concern the others. */
const sources = new Map<string, Set<string>>();

/** The file that called the function `by`. Empty: unknown. */
export function callerFile(by: (...args: never[]) => unknown): string {
  const at: { stack?: string } = {};
  Error.captureStackTrace(at, by);
  const [, place = ''] = /^\s*at (?:.*\()?(.*?):\d+:\d+\)?$/m.exec(at.stack ?? '') ?? [];
  const [path = ''] = place.replace(/^(async )/, '').split('?');
  return path.startsWith('file:') ? fileURLToPath(path) : path;
}

export function rememberSource(file: string, source: string): void {
  const known = sources.get(file) ?? new Set();
  sources.set(file, known.add(source));
}

/**
 * A hash of the checkpoint's own function, of its file without the other checkpoints, and of the files which that imports by relative
 * paths.
 */
export function textHash(file: string, source: string): string {
  const hash = createHash('sha256').update(source);
  for (const text of texts(file, new Set())) hash.update(text);
  return hash.digest('base64url').slice(0, 16);
}

const imports = /\b(?:from|import)\s*\(?\s*(['"])(\.[^'"]+)\1/g;

function* texts(file: string, met: Set<string>): Generator<string> {
  if (file === '' || met.has(file)) return;
  met.add(file);
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch {
    return;
  }
  let rest = text;
  for (const source of sources.get(file) ?? []) rest = rest.replace(source, '');
  yield rest.replaceAll(/\s+/g, ' ');
  for (const [, , path = ''] of text.matchAll(imports)) yield* texts(resolve(dirname(file), path), met);
}
