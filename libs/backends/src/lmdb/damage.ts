/**
 * Detects a truncated or zeroed LMDB file by walking the pages of its trees, without opening it through the library.
 */
import { orUndefined } from '@muster/base';

/*
 * The layout of LMDB's files on 64-bit machines, in bytes. A page begins with a head; in the first two, a meta record follows, and
 * half a page behind the first is a copy of the last one that was flushed.
 */
const head = { flags: 18, pointerBytes: 20, size: 24 };
const meta = { pageSize: 24, depths: [30, 78], roots: [64, 112], lastPage: 120, transaction: 128, size: 136 };
const node = { flags: 4, keyBytes: 6, size: 8 };
const [branchPage, leafPage, largeValue] = [1, 2, 1];
const noPage = 2n ** 64n - 1n;
/** How far the search for zeroed pages goes, so that a large database opens as fast as a small one. */
const [checkedBytes, checkedBranches] = [2 ** 20, 256];

/** Where the meta record begins in a file of this layout. */
export const metaAt: number = head.size;

/** Reads a range of the file. Bytes beyond its end are zeros. */
type Read = (at: number, bytes: number) => Promise<Buffer>;

/**
 * Whether a database lacks a page that it uses: one behind the end of its file, or one of its first that has only zeros. Neither the
 * size nor zeros alone tell, because LMDB may never write free pages.
 */
export async function lacksPages(read: Read, size: number): Promise<boolean> {
  const first = await read(metaAt, meta.size);
  const pageSize = first.readUInt32LE(meta.pageSize);
  const pages = Math.floor(size / pageSize);
  if (pageSize < 512 || pageSize > 65_536 || pages < 2) return true;
  const readMetas = (): Promise<Buffer[]> =>
    Promise.all([0, pageSize, pageSize / 2].map((start) => read(start + metaAt, meta.size)));
  const metas = await readMetas();
  const [one, other, flushed] = metas as [Buffer, Buffer, Buffer];
  // LMDB would take the other record, and forget a transaction.
  if (one.readUInt32LE(0) !== other.readUInt32LE(0)) return true;
  const newest = transactionOf(one) > transactionOf(other) ? one : other;
  // After a power cut, LMDB goes back to what was flushed.
  const used = transactionOf(flushed) > 0n ? flushed : newest;
  const pageAt = (number: bigint): Promise<Buffer> => read(Number(number) * pageSize, pageSize);
  if (used.readBigUInt64LE(meta.lastPage) >= pages && (await isCutOff(used, pageAt, pages))) return true;
  const start = await read(0, checkedBytes);
  const isBlank = (number: bigint): boolean =>
    number < checkedBytes / pageSize && start.readUInt16LE(Number(number) * pageSize + head.flags) === 0;
  for (const record of new Set([newest, used])) if (!(await usesBlank(record, pageAt, isBlank))) return false;
  // Another process that commits meanwhile puts other things into these pages.
  return Buffer.concat(await readMetas()).equals(Buffer.concat(metas));
}

type PageAt = (number: bigint) => Promise<Buffer>;

async function isCutOff(record: Buffer, pageAt: PageAt, pages: number): Promise<boolean> {
  const numbers = new Set(meta.roots.map((at) => record.readBigUInt64LE(at)).filter((root) => root !== noPage));
  for (const number of numbers) {
    if (number >= pages) return true;
    const { children, end } = linksIn(await pageAt(number));
    if (end > pages) return true;
    for (const child of children) numbers.add(child);
  }
  return false;
}

/** Reads the roots and the first branches, which name the leaves. */
async function usesBlank(record: Buffer, pageAt: PageAt, isBlank: (number: bigint) => boolean): Promise<boolean> {
  const toRead = meta.roots
    .map((at, tree) => ({ number: record.readBigUInt64LE(at), depth: record.readUInt16LE(meta.depths[tree] ?? 0) }))
    .filter(({ number }) => number !== noPage);
  for (const { number, depth } of toRead) {
    const page = await pageAt(number);
    const kind = page.readUInt16LE(head.flags);
    if (kind === 0) return true;
    const children = depth > 1 && kind & branchPage ? childrenOf(page) : [];
    if (children === undefined || children.some(isBlank)) return true;
    if (depth > 2)
      for (const child of children.slice(0, checkedBranches - toRead.length))
        toRead.push({ number: child, depth: depth - 1 });
  }
  return false;
}

/** Undefined: it points beyond itself, so it is no page of a tree. */
function childrenOf(page: Buffer): bigint[] | undefined {
  return orUndefined(() => linksIn(page).children);
}

function transactionOf(record: Buffer): bigint {
  return record.readBigUInt64LE(meta.transaction);
}

/** The pages below a page of a tree, and the page before which its large values end. */
function linksIn(page: Buffer): { children: bigint[]; end: number } {
  const kind = page.readUInt16LE(head.flags);
  const children: bigint[] = [];
  let end = 0;
  const pointerBytes = kind & (branchPage | leafPage) ? page.readUInt16LE(head.pointerBytes) : 0;
  for (let pointer = 0; pointer < pointerBytes; pointer += 2) {
    const at = head.size + page.readUInt16LE(head.size + pointer);
    if (kind & branchPage) children.push(BigInt(page.readUIntLE(at, 6)));
    else if (page.readUInt16LE(at + node.flags) & largeValue) {
      const start = page.readUIntLE(at + node.size + page.readUInt16LE(at + node.keyBytes), 6);
      end = Math.max(end, start + Math.ceil((head.size + page.readUInt32LE(at)) / page.length));
    }
  }
  return { children, end };
}
