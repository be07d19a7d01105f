import { mkdtempSync, promises, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { FileCopies } from './file-copies.ts';

const texts = ['first', '', 'x'.repeat(1_000_000), 'lüst'];

/** The originals are gone when it returns. */
function copied() {
  const dir = mkdtempSync(join(tmpdir(), 'muster-copies-'));
  const files = texts.map((text, at) => ({ path: join(dir, String(at)), size: Buffer.byteLength(text) }));
  for (const [at, { path }] of files.entries()) writeFileSync(path, texts[at] as string);
  const copies = new FileCopies(files);
  for (const { path } of files) rmSync(path);
  onTestFinished(() => copies.close().finally(() => rmSync(dir, { recursive: true, force: true })));
  const read = (): string[] => files.map((file) => Buffer.from(copies.of(file)).toString());
  const memory = copies.of(files[0] as (typeof files)[number]).buffer;
  return { dir, copies, read, memory };
}

it('Copies on the disk have no name, take no memory, and can be read before, during and after the move', async () => {
  const { dir, copies, read, memory } = copied();
  const moved = copies.moveToDisk(join(dir, 'copies'));
  expect(read()).toEqual(texts);
  await moved;
  expect(readdirSync(dir)).toEqual([]);
  expect(memory.byteLength).toBe(0);
  expect(read()).toEqual(texts);
});

it('Copies stay in memory if their file cannot be written', async () => {
  const { dir, copies, read } = copied();
  await copies.moveToDisk(join(dir, 'missing', 'copies'));
  expect(read()).toEqual(texts);
});

it('Copies stay in memory if their disk has little room', async () => {
  const { dir, copies, memory } = copied();
  const small = Object.assign(await promises.statfs(dir), { bavail: 2_500, bsize: 4_096 });
  vi.spyOn(promises, 'statfs').mockResolvedValue(small);
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  await copies.moveToDisk(join(dir, 'copies'));
  expect(memory.byteLength).toBeGreaterThan(0);
});

it('A file that is shorter than expected is refused', () => {
  const { dir } = copied();
  const path = join(dir, 'short');
  writeFileSync(path, 'abc');
  expect(() => new FileCopies([{ path, size: 4 }])).toThrow('a file has 3 of 4 bytes');
});
