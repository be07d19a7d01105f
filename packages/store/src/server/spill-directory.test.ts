import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { pattern, same } from '../testing/pattern.ts';
import { newFolder } from '@muster/rigs/servers';
import { openSpill } from '../connectors/spill-directory.ts';

const root = newFolder('spill');
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Sizes of everything below the directory, as a user's script finds them. */
function sizes(): number[] {
  const names = readdirSync(root, { recursive: true }) as string[];
  return names.map((name) => statSync(join(root, name))).flatMap((found) => (found.isFile() ? [found.size] : []));
}

it('A spilled object is one file, which the next server of the same name removes', async () => {
  const config = { kind: 'file', name: 'spill', directory: root };
  const killed = await openSpill(config);
  await killed.begin?.('objects');
  const key = await killed.put(pattern(1_000));
  expect(same(await killed.get(key), pattern(1_000))).toBe(true);
  expect(sizes()).toEqual([1_000]);
  const next = await openSpill(config);
  await next.begin?.('objects');
  expect(sizes()).toEqual([]);
  await next.close();
});
