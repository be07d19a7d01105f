/**
 * The file of `muster actors export`: lines of JSON. Its last line has the SHA-256 of all before it, so that a file which was cut off or changed is refused.
 *
 *     {"format":"muster actors","version":1}
 *     {"actor":"account/ada"}
 *     "Bnsibm9kZSI6…"                          one entry of its log, in base64
 *     {"sha256":"…"}
 */
import { ClusterError, orUndefined } from '@muster/base';
import { badUsage } from '@muster/base/cli';
import { createHash } from 'node:crypto';
import { open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { flushHandle, isPipe, os } from '@muster/base/os';
import { Spool } from './spool.ts';

export interface ActorLog {
  /** `kind/key`. */
  readonly actor: string;
  /** Valid until the next log is asked for. */
  readonly entries: Iterable<Uint8Array>;
}

const [format, version] = ['muster actors', 1];
/** Characters that are written at a time. */
const chunkLength = 1 << 20;

/**
 * Writes a backup, and resolves with the number of actors. An earlier file stays until this one is complete and
 * flushed.
 */
export async function writeBackup(path: string, logs: AsyncIterable<ActorLog>): Promise<number> {
  const draft = `${path}.partial`;
  const file = await open(draft, 'wx', 0o600).catch((cause: NodeJS.ErrnoException) => {
    const todo = cause.code === 'EEXIST' ? ' Another export runs, or was killed; then remove that file.' : '';
    throw badUsage(`${draft} cannot be made: ${cause.code}.${todo}`);
  });
  const hash = createHash('sha256');
  let [text, count] = [`${JSON.stringify({ format, version })}\n`, 0];
  try {
    for await (const { actor, entries } of logs) {
      text += `${JSON.stringify({ actor })}\n`;
      count += 1;
      for (const entry of entries) {
        text += `"${Buffer.from(entry).toString('base64')}"\n`;
        if (text.length < chunkLength) continue;
        hash.update(text);
        await file.writeFile(text);
        text = '';
      }
    }
    await file.writeFile(`${text}${JSON.stringify({ sha256: hash.update(text).digest('hex') })}\n`);
    await flushHandle(file);
    await rename(draft, path);
    await os.files.flush(dirname(path));
    return count;
  } catch (cause) {
    await rm(draft, { force: true });
    if (!(cause instanceof Error && 'syscall' in cause)) throw cause;
    throw new ClusterError('unavailable', `${path} cannot be written: ${cause.message}`, { cause });
  } finally {
    await file.close();
  }
}

/**
 * Reads a file of `muster actors export`. It detects damage only at the end, so read it once before you use it.
 * @throws ClusterError `bad_options`, `version_mismatch`
 */
export async function* readBackup(path: string): AsyncGenerator<ActorLog> {
  if (isPipe(path)) throw badUsage(`${path} is a pipe, and a backup is read several times. Write it to a file first.`);
  const file = await open(path).catch((cause: NodeJS.ErrnoException) => {
    throw badUsage(`${path} cannot be read: ${cause.code}.`);
  });
  // Under Yarn's Plug'n'Play, a handle is not disposable itself.
  await using _closing = { [Symbol.asyncDispose]: () => file.close() };
  const damaged = badUsage(`${path} is cut off or damaged. Use another backup.`);
  if ((await file.stat()).isDirectory()) throw badUsage(`${path} is a directory, not a file of muster actors export.`);
  const hash = createHash('sha256');
  using entries = new Spool();
  let log: ActorLog | undefined;
  let state: 'new' | 'open' | 'whole' = 'new';
  for await (const line of linesOf(file.createReadStream({ autoClose: false, encoding: 'utf8' }))) {
    const value = orUndefined((): unknown => JSON.parse(line));
    if (state === 'new') checkHead(path, value);
    else if (state === 'whole') throw damaged;
    else if (typeof value === 'string' && log !== undefined) entries.push(Buffer.from(value, 'base64'));
    else {
      const { actor, sha256 } = Object(value) as { readonly actor?: unknown; readonly sha256?: unknown };
      const isActor = typeof actor === 'string' && actor.indexOf('/') > 0;
      if (!isActor && sha256 !== hash.copy().digest('hex')) throw damaged;
      if (log !== undefined) yield log;
      entries.clear();
      if (isActor) log = { actor, entries };
      else state = 'whole';
    }
    if (state === 'new') state = 'open';
    hash.update(`${line}\n`);
  }
  if (state !== 'whole') throw damaged;
}

/**
 * Splits text at newlines. Newer versions of Node's `readLines` also split at U+2028 and U+2029, which JSON leaves
 * unescaped.
 */
async function* linesOf(chunks: AsyncIterable<string>): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of chunks) {
    const [first, ...others] = chunk.split('\n');
    const lines = [rest + (first as string), ...others];
    rest = lines.pop() as string;
    for (const line of lines) yield line.endsWith('\r') ? line.slice(0, -1) : line;
  }
  if (rest !== '') yield rest;
}

function checkHead(path: string, value: unknown): void {
  const head = Object(value) as { readonly format?: unknown; readonly version?: unknown };
  if (head.format !== format) throw badUsage(`${path} is not a file of muster actors export.`);
  if (head.version !== version)
    throw new ClusterError('version_mismatch', `A later version of Muster has written ${path}. Upgrade this one.`);
}
