import { ownBuild as own } from '@muster/rexi';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, describe, expect, it } from 'vitest';
import { Counted } from '../harness/counted.ts';
import { tell } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { ownBuild, released, releasedBuild, lacksRelease } from '../harness/released-build.ts';
import { Rolling } from '../harness/rolling.ts';

/** What `muster nodes` tells of each node's version. The first release says none. */
async function versionsIn(nodes: readonly string[], secretFile: string): Promise<Record<string, string | undefined>> {
  const words = [operator, 'nodes', '--nodes', nodes.join(), '--secret', secretFile, '--json'];
  const { stdout } = await promisify(execFile)(process.execPath, words);
  const told = JSON.parse(stdout) as {
    readonly nodes: readonly { readonly node: string; readonly version?: string }[];
  };
  return Object.fromEntries(told.nodes.map((one) => [one.node, one.version]));
}

const operator = fileURLToPath(new URL('../../packages/muster/dist/bin/muster.js', import.meta.url));

const [release = ''] = released.slice(-1);
const isMissing = lacksRelease(release);

// All releases, and more of everything: test/long/upgrade.long.ts.
describe.skipIf(isMissing)(`A cluster of ${release} and this build`, () => {
  const lab = new Lab({ spares: 0 });
  afterAll(() => lab.close());

  it('answers services of both builds as the release did, while a node is upgraded and goes back', async () => {
    const old = await releasedBuild(release);
    const rolling = await Rolling.start(lab, { release, first: old, services: [old, ownBuild], rest: 200 });
    const counted = new Counted(await lab.cluster(rolling.addresses), 4);
    await rolling.replace('a', ownBuild);
    expect(await versionsIn(rolling.addresses, lab.secretFile)).toEqual({ a: own.version, b: undefined });
    await rolling.replace('a', old);
    const messages = await counted.stop();
    const { wrong, tallies } = await rolling.stop();
    expect([...wrong, ...messages.wrong]).toEqual([]);
    expect(messages.acknowledged).toBeGreaterThan(100);
    tell('callers of actors', { acknowledged: messages.acknowledged, failed: messages.failed });
    for (const { retried, longest } of tallies) tell('a service', { longest: Math.round(longest), ...retried });
  }, 180_000);
});
