import { rmSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { memoryLogs } from '@muster/log';
import { newFolder } from '@muster/rigs/servers';
import { expect, it, onTestFinished } from 'vitest';
import { FileCopies } from './copies.ts';
import { LogSnapshots } from './log-snapshots.ts';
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
