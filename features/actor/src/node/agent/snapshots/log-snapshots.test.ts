import { readFileSync, rmSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { memoryLogs } from '@muster/log';
import { newFolder } from '@muster/rigs/servers';
import { expect, it, onTestFinished } from 'vitest';
import { StoredActors } from '../archive/log-archive.ts';
import { moveLogs } from '../archive/move-logs.ts';
import { FileCopies } from './file-copies.ts';
import { LogSnapshots } from './log-snapshots.ts';
import { withPins } from './pinned.ts';
import { digestOf } from './snapshots.ts';

it('A file counts against the shared store only if an earlier build has written it', async () => {
  const [root, store, name] = [newFolder('snapshots'), memoryLogs(), 'counter/1'];
  onTestFinished(() => rmSync(root, { recursive: true }));
  const files = (node: string) => new FileCopies(join(root, node));
  const on = (node: string) => new LogSnapshots(async () => store, files(node)).of(name);
  const touch = () => utimesSync(join(root, 'a', `${digestOf(name)}.snapshot`), 4e9, 4e9);
  await on('a').write(Buffer.of(1));
  await on('b').write(Buffer.of(2));
  touch();
  expect(await on('a').read()).toEqual(Buffer.of(2));

  const rolledBack = files('a').file(digestOf(name));
  expect(await rolledBack.read()).toEqual(Buffer.of(1));
  await rolledBack.write(Buffer.of(3));
  touch();
  expect([await on('a').read(), await on('b').read()]).toEqual([Buffer.of(3), Buffer.of(3)]);
});

it('A snapshot of the store is kept in a file when one replaces it that another node has passed on', async () => {
  const [root, store, name] = [newFolder('snapshots'), memoryLogs(), 'counter/1'];
  onTestFinished(() => rmSync(root, { recursive: true }));
  const kept: string[] = [];
  const files = (node: string) => new FileCopies(join(root, node));
  const on = (node: string) =>
    new LogSnapshots(async () => store, files(node), { onReplaced: kept.push.bind(kept) }).of(name);
  await on('service').write(Buffer.of(100));
  await files('a').put(digestOf(name), { bytes: Buffer.of(1), at: 4e12 });
  expect([await on('a').read(), await on('a').read()]).toEqual([Buffer.of(1), Buffer.of(1)]);
  expect(kept.map((file) => readFileSync(file))).toEqual([Buffer.of(100)]);
});

it('A snapshot survives a move of its store, and an import that is repeated after an interruption', async () => {
  const [root, first, moved, imported] = [newFolder('snapshots'), memoryLogs(), memoryLogs(), memoryLogs()];
  onTestFinished(() => rmSync(root, { recursive: true }));
  const on = (store: typeof first, node: string) =>
    new LogSnapshots(async () => store, new FileCopies(join(root, node))).of('counter/1');
  const bytes = Buffer.alloc(2 ** 20, 'two entries');
  await on(first, 'a').write(bytes);
  await moveLogs([{ store: first, label: 'first' }], { store: moved, label: 'moved' });
  const [from, to] = [new StoredActors(moved), new StoredActors(imported)];
  const [name = ''] = await from.snapshots();
  const entries = await from.read(name);
  await to.write(name, entries.slice(0, 1));
  expect(await to.read(name)).toEqual([]);
  await to.write(name, entries);
  expect(bytes.equals((await on(imported, 'b').read()) ?? Buffer.of())).toBe(true);
});

it('The file of an earlier build is kept for a pinned actor when another snapshot of its name arrives', async () => {
  const [root, name] = [newFolder('snapshots'), 'counter/1'];
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [files, id] = [new FileCopies(root), digestOf(name)];
  await files.file(id).write(Buffer.of(1));
  for (const at of [2, 3]) {
    await files.setAside(id);
    await files.put(id, { bytes: Buffer.of(at), at });
  }
  expect([await files.of(name).read(), await files.of(name, 'named').read()]).toEqual([Buffer.of(3), Buffer.of(1)]);
});

it('Actors of one name that are pinned to different nodes each have their snapshot, and begin with the one under the old key', async () => {
  const [root, store, name] = [newFolder('snapshots'), memoryLogs(), 'counter/1'];
  onTestFinished(() => rmSync(root, { recursive: true }));
  const inLogs = (node: string, disk = node) =>
    new LogSnapshots(async () => store, new FileCopies(join(root, disk)), { node });
  const inDirectory = (node: string) => withPins(new FileCopies(join(root, 'shared')), node);
  for (const on of [inLogs, inDirectory]) {
    await on('c').of(name).write(Buffer.of(1));
    await on('a').of(name, 'named').write(Buffer.of(2));
    expect(await on('b').of(name, 'named').read()).toEqual(Buffer.of(1));
    await on('b').of(name, 'named').write(Buffer.of(3));
    expect(await on('a', 'new disk').of(name, 'named').read()).toEqual(Buffer.of(2));
    expect(await on('c').of(name).read()).toEqual(Buffer.of(1));
    await on('a').of(name, 'named').write(undefined);
    expect(await on('a').of(name, 'named').read()).toBeUndefined();
    expect(await on('b').of(name, 'named').read()).toEqual(Buffer.of(3));
  }
});

it('The files that 0.6 has left for pinned actors reach the store under the keys of their nodes', async () => {
  const [root, store, name] = [newFolder('snapshots'), memoryLogs(), 'counter/1'];
  onTestFinished(() => rmSync(root, { recursive: true }));
  const on = (node: string, disk: string) =>
    new LogSnapshots(async () => store, new FileCopies(join(root, disk)), { node });
  for (const node of ['a', 'b']) {
    await new FileCopies(join(root, node)).of(name, 'named').write(Buffer.from(node));
    await on(node, node).ids();
  }
  for (const node of ['a', 'b']) expect(await on(node, 'empty').of(name, 'named').read()).toEqual(Buffer.from(node));
  expect(await on('c', 'empty').of(name).read()).toBeUndefined();
});
