import { rounds } from '@muster/rexi/testing';
import { Differ } from '@muster/testkit';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it.each([
  // More programs on a cluster: test/long/differ.long.ts.
  ['on a cluster', rounds(4, 12), false],
  // The first ten have no reduction.
  ['on a cluster in one process', rounds(20, 15), true],
])('Ordinary programs come to the same %s as in plain JavaScript, and leave nothing over', async (_, count, memory) => {
  await using differ = new Differ({ memory });
  for (let seed = 1; seed <= count; seed += 1) {
    // To reduce a program takes minutes: `npm run differ -- --seed N` does it, with --memory for one process.
    expect(await differ.compare(differ.programOf(seed)), `seed ${seed}`).toBeUndefined();
  }
});

it('muster-differ runs a program on processes of its own, and ends with them', { tags: 'long' }, async () => {
  const command = fileURLToPath(new URL('../../lib/testkit/bin/muster-differ.js', import.meta.url));
  // A command that does not end is killed, which rejects.
  const { stdout } = await promisify(execFile)(process.execPath, [command, '--seeds', '1'], { timeout: 90_000 });
  expect(stdout).toContain('1 programs from seed 1 on, 0 failed');
});
