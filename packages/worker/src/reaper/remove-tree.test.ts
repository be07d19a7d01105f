import { suiteFolder } from '@muster/rigs/cleanup';
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { removeTree } from './remove-tree.ts';

const root = suiteFolder('muster-trees-');

describe('The removal of a tree', () => {
  it('has one call under way at a time, and needs no others to remove everything', async () => {
    const dir = join(root, 'tree');
    for (const folder of ['a/b', 'ü/c']) {
      mkdirSync(join(dir, folder), { recursive: true });
      for (const file of ['1', '2', 'é']) writeFileSync(join(dir, folder, file), '');
    }
    let [running, most, isGone] = [0, 0, false];
    await removeTree(dir, async (call) => {
      most = Math.max(most, (running += 1));
      return call().finally(() => ((running -= 1), (isGone = !existsSync(dir))));
    });
    expect({ most, isGone }).toEqual({ most: 1, isGone: true });
  });

  it('removes only the link if a job has put one in the place of its directory', async () => {
    const [link, target] = [join(root, 'link'), join(root, 'target')];
    mkdirSync(join(target, 'precious'), { recursive: true });
    symlinkSync(target, link, 'junction');
    await removeTree(link);
    expect([existsSync(link), readdirSync(target)]).toEqual([false, ['precious']]);
  });
});
