// The caller's side of `writeTo`: puts the bytes that the last stage sends into a draft, and publishes that once it is complete.
import { appendFile, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { badOptions, ClusterError, messageOf } from '@muster/base';
import { flush } from '@muster/base/files';
import { checkedTarget, Draft } from './draft.ts';
import type { FileBytes, Output, Saved } from './messages.ts';
import { outputOf, pathOfPartition, type WriteOptions } from './output.ts';

/** What `writeTo` has written. */
export interface Written {
  readonly rows: number;
  readonly bytes: number;
  /** Their absolute paths. */
  readonly files: readonly string[];
}

/** Runs the statement. It throws unless it has yielded all bytes. */
type Run = (output: Output) => AsyncIterable<Saved | FileBytes>;

export async function writeTo(path: string, options: WriteOptions, run: Run, signal?: AbortSignal): Promise<Written> {
  const output = outputOf(path, options);
  const isFolder = output.partitionBy.length > 0;
  let draft: Draft | undefined;
  try {
    const target = await checkedTarget({ path, isFolder, replace: options.replace ?? false });
    let files: Saved['files'] = [];
    let paths: string[] = [];
    const pathsAt = (root: string): string[] =>
      files.map(({ keys }) => (isFolder ? join(root, ...pathOfPartition(output, keys)) : root));
    for await (const reply of run(output)) {
      draft ??= await Draft.of(target);
      if (reply.is === 'file') await appendFile(paths[reply.file] as string, reply.bytes);
      else {
        files = reply.files;
        paths = pathsAt(draft.path);
        await createEmpty(draft.path, paths);
      }
    }
    await flushAll((draft as Draft).path, paths);
    if (signal?.aborted) throw new ClusterError('cancelled', 'The statement was cancelled.', { cause: signal.reason });
    await draft?.publish();
    const sumOf = (field: 'rows' | 'bytes'): number => files.reduce((sum, file) => sum + file[field], 0);
    return { rows: sumOf('rows'), bytes: sumOf('bytes'), files: pathsAt(target.path) };
  } catch (error) {
    throw error instanceof ClusterError ? error : errorOfDisk(error, path);
  } finally {
    await draft?.[Symbol.asyncDispose]();
  }
}

/** A node that takes over sends all files again. Where names ignore case, two partitions may get one name, and that fails. */
async function createEmpty(root: string, paths: readonly string[]): Promise<void> {
  await rm(root, { recursive: true, force: true });
  for (const path of paths) {
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, '', { flag: 'wx' });
  }
}

async function flushAll(root: string, files: readonly string[]): Promise<void> {
  const all = new Set<string>();
  for (const file of files) for (let path = file; path.startsWith(root); path = dirname(path)) all.add(path);
  const left = all.values();
  // A file system commits concurrent flushes together.
  await Promise.all(
    Array.from({ length: 4 }, async () => {
      for (const path of left) await flush(path);
    }),
  );
}

function errorOfDisk(cause: unknown, path: string): unknown {
  const { code, syscall } = cause as NodeJS.ErrnoException;
  if (syscall === undefined) return cause;
  const text = `Cannot write ${path}: ${messageOf(cause)}.`;
  return /^(ENOSPC|EDQUOT|EFBIG)$/.test(code ?? '')
    ? new ClusterError('limit', `${text} Make room, or choose another disk.`, { cause, detail: 'disk' })
    : badOptions(`${text} Choose a path that this process can write.`, { cause });
}
