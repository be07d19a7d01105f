import { lacksPostgres } from '@muster/rigs/postgres';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import { lacksRelease, lastRelease, releasedBuild } from '../harness/released-build.ts';
import { root } from '../harness/root.ts';

async function expectToPass(...args: string[]): Promise<void> {
  const chaos = spawnNode([join(root, 'lib/testkit/bin/muster-chaos.js'), '--beside', '1', ...args], {});
  onTestFinished(() => void chaos.signal('SIGTERM'));
  const { code } = await chaos.ended;
  expect(code, chaos.output + chaos.errors).toBe(0);
}

describe.skipIf(lacksPostgres())('An ordinary week loses and repeats nothing', { timeout: 1_200_000 }, () => {
  it('on LMDB', () => expectToPass('--scenario', 'week'));

  it('on PostgreSQL', () => expectToPass('--scenario', 'week-postgres'));

  it.skipIf(lacksRelease(lastRelease))('if it starts with nodes of the last release', async () => {
    await expectToPass('--scenario', 'week', '--from', join((await releasedBuild()).muster, '../../../..'));
  });
});
