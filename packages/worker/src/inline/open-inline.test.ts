import { testFolder } from '@muster/rigs/cleanup';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import { ScriptedExecutors } from '../../../../tools/testkit/src/scripted/scripted-executors.ts';
import { openInline } from './open-inline.ts';

it('several nodes in one process find out together whether an uncaught error belongs to one of their jobs', async () => {
  const dir = testFolder('muster-inline-');
  const jobs = join(dir, 'jobs.mjs');
  await writeFile(jobs, 'export async function quick() {}');
  const before = process.listeners('uncaughtException');
  const listeners = (): number => process.listeners('uncaughtException').length - before.length;
  const clock = virtualClock();
  const ignored = (): void => undefined;
  const open = (): Promise<{ close(): Promise<void> }> =>
    openInline(new ScriptedExecutors({ clock, scripts: { quick: { isolation: 'inline', steps: [] } } }), {
      ...{ jobs, node: 'n', dataDir: dir, clock },
      ...{ held: ignored, ignored, warn: ignored },
    });
  const nodes = [await open(), await open()];
  expect(listeners()).toBe(1);
  await nodes[0]?.close();
  expect(listeners()).toBe(1);
  await nodes[1]?.close();
  expect(listeners()).toBe(0);
});
