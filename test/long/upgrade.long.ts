import { format, resolveConfig } from 'prettier';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { tell } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { lacksRelease, lastRelease, ownBuild, releasedBuild } from '../harness/released-build.ts';
import { Rolling } from '../harness/rolling.ts';
import { expectUpgradeAndBack } from '../harness/upgrade.ts';

/** Milliseconds after which no job of a killed service runs at a node that lives. */
const bound = 6_000;

const isMissing = lacksRelease(lastRelease);

describe('The last release', () => {
  let lab: Lab;
  beforeEach(() => {
    lab = new Lab({ timeouts: 'real' });
  });
  afterEach(() => lab.close());

  it.skipIf(isMissing)('answers its programs as it did', async () => {
    const build = await releasedBuild();
    const rolling = await Rolling.start(lab, { first: build, services: [build] });
    await rolling.round();
    const { answers = {} } = (await rolling.stop()).tallies[0] ?? {};
    const only = Object.entries(answers).map(([name, given]) => {
      expect(Object.keys(given), `${name} has one answer`).toHaveLength(1);
      return [name, JSON.parse(Object.keys(given)[0] ?? '') as unknown];
    });
    const file = fileURLToPath(new URL(`../released/${lastRelease}/answers.json`, import.meta.url));
    const text = JSON.stringify(Object.fromEntries(only));
    // With `--update` it is written anew.
    await expect(await format(text, { ...(await resolveConfig(file)), filepath: file })).toMatchFileSnapshot(file);
  });

  it.skipIf(isMissing)('works with this build in one cluster, forwards and back, while links break', async () => {
    const old = await releasedBuild();
    const rolling = await Rolling.start(lab, { first: old, services: [old, ownBuild, old, ownBuild] });
    for (const build of [ownBuild, old]) {
      for (const id of ['a', 'b'] as const) {
        await rolling.replace(id, build);
        await rolling.cut();
      }
    }
    const { wrong, tallies } = await rolling.stop();
    for (const { retried, longest } of tallies) tell('a service', { longest: Math.round(longest), ...retried });
    expect(wrong).toEqual([]);
  });

  it.skipIf(isMissing)('leaves no job behind when a service is killed, whichever build its node has', async () => {
    const old = await releasedBuild();
    for (const [node, build] of [
      [old, ownBuild],
      [ownBuild, old],
    ] as const) {
      const { nodes: workers, services } = await Rolling.start(lab, { first: node, services: [build] });
      await services[0]?.round();
      services[0]?.signal('SIGKILL');
      // The nodes themselves go on working off the queue.
      const left = () => workers.flatMap(({ running }) => running).filter(({ job }) => job !== 'work.work-off');
      await expect.poll(left, { timeout: bound }).toEqual([]);
      for (const worker of workers) worker.signal('SIGTERM');
      await Promise.all(workers.map((worker) => worker.gone('a node', 45_000)));
    }
  });
});

it.skipIf(isMissing)('Busy actors lose no message while nodes are upgraded and go back', async () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  onTestFinished(() => lab.close(), 120_000);
  await expectUpgradeAndBack(lab, { rest: 200, between: 5 });
});
