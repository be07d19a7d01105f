import { format, resolveConfig } from 'prettier';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { tell } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { ownBuild, released, releasedBuild, lacksRelease } from '../harness/released-build.ts';
import { Rolling } from '../harness/rolling.ts';
import { Service } from '../harness/service.ts';
import { expectUpgradeAndBack } from '../harness/upgrade.ts';
import { until } from '../harness/wait.ts';

/** Milliseconds after which no job of a killed service runs at a node that lives. */
const bound = 6_000;

describe.each(released)('The release %s', (release) => {
  const isMissing = lacksRelease(release);
  let lab: Lab;
  beforeEach(() => {
    lab = new Lab({ timeouts: 'real' });
  });
  afterEach(() => lab.close());

  it.skipIf(isMissing)('answers its programs as it did', async () => {
    const build = await releasedBuild(release);
    const options = { command: build.worker, jobs: build.jobs(release) };
    const nodes = (await lab.nodes(['a', 'b'], options)).map(({ address }) => address);
    const service = await Service.start(lab, { build, release, nodes });
    await service.round();
    const { answers } = await service.stop();
    const only = Object.entries(answers).map(([name, given]) => {
      expect(Object.keys(given), `${name} has one answer`).toHaveLength(1);
      return [name, JSON.parse(Object.keys(given)[0] ?? '') as unknown];
    });
    const file = fileURLToPath(new URL(`../released/${release}/answers.json`, import.meta.url));
    const text = JSON.stringify(Object.fromEntries(only));
    // With `--update` it is written anew.
    await expect(await format(text, { ...(await resolveConfig(file)), filepath: file })).toMatchFileSnapshot(file);
  });

  it.skipIf(isMissing)('works with this build in one cluster, forwards and back, while links break', async () => {
    const old = await releasedBuild(release);
    const rolling = await Rolling.start(lab, { release, first: old, services: [old, ownBuild, old, ownBuild] });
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
    const old = await releasedBuild(release);
    for (const [node, build] of [
      [old, ownBuild],
      [ownBuild, old],
    ] as const) {
      const options = { command: node.worker, jobs: node.jobs(release) };
      const workers = await lab.nodes(['a', 'b'], options);
      const nodes = workers.map(({ address }) => address);
      const service = await Service.start(lab, { build, release, nodes });
      await service.round();
      service.signal('SIGKILL');
      await until('no job of it runs', () => workers.every(({ running }) => running.length === 0), bound);
      for (const worker of workers) worker.signal('SIGTERM');
      await Promise.all(workers.map((worker) => worker.gone('a node', 45_000)));
    }
  });
});

const [newest = ''] = released.slice(-1);

it.skipIf(lacksRelease(newest))('Busy actors lose no message while a node is upgraded and goes back', async () => {
  const lab = new Lab({ spares: 0, timeouts: 'real' });
  onTestFinished(() => lab.close(), 120_000);
  await expectUpgradeAndBack(lab, newest, { rest: 200, between: 5 });
});
