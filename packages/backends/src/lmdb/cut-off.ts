/*
 * The layout of LMDB's files on 64-bit machines, in bytes. A page begins with a head; in the first two, a meta record follows, and
 * half a page behind the first is a copy of the last one that was flushed.
 */
const head = { flags: 18, pointerBytes: 20, size: 24 };
const meta = { pageSize: 24, roots: [64, 112], lastPage: 120, transaction: 128, size: 136 };
const node = { flags: 4, keyBytes: 6, size: 8 };
const [branchPage, leafPage, largeValue] = [1, 2, 1];
const noPage = 2n ** 64n - 1n;

/** Where the meta record begins in a file of this layout. */
export const metaAt: number = head.size;

/** Gives so many bytes of the file, with zeros for those that it lacks. */
type Read = (at: number, bytes: number) => Promise<Buffer>;

/** Whether a database uses a page behind the end of its file. The size alone does not tell: LMDB may never write free pages. */
export async function isCutOff(read: Read, size: number): Promise<boolean> {
  const metaOf = (start: number): Promise<Buffer> => read(start + metaAt, meta.size);
  const first = await metaOf(0);
  const pageSize = first.readUInt32LE(meta.pageSize);
  const pages = Math.floor(size / pageSize);
  if (pageSize < 512 || pages < 2) return true;
  const [second, flushed] = await Promise.all([metaOf(pageSize), metaOf(pageSize / 2)]);
  const newest = transactionOf(first) > transactionOf(second) ? first : second;
  // After a power cut, LMDB goes back to what was flushed.
  const used = transactionOf(flushed) > 0n ? flushed : newest;
  if (used.readBigUInt64LE(meta.lastPage) < pages) return false;
  const numbers = new Set(meta.roots.map((at) => used.readBigUInt64LE(at)).filter((root) => root !== noPage));
  for (const number of numbers) {
    if (number >= pages) return true;
    const { children, end } = linksIn(await read(Number(number) * pageSize, pageSize));
    if (end > pages) return true;
    for (const child of children) numbers.add(child);
  }
  return false;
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
