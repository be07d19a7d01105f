import { ownBuild as own } from '@muster/rexi';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { Counted } from './counted.ts';
import { tell } from './evidence.ts';
import type { Lab } from './lab.ts';
import { ownBuild, releasedBuild } from './released-build.ts';
import { Rolling } from './rolling.ts';
import { until } from './wait.ts';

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

/** Milliseconds that those who use the cluster wait. */
interface Pace {
  /** A service, between two programs. */
  readonly rest: number;
  /** A caller of an actor, between two messages. */
  readonly between: number;
}

/** Upgrades one of two nodes of a release and takes it back, while services of both builds and callers of actors use them. */
export async function expectUpgradeAndBack(lab: Lab, release: string, { rest, between }: Pace): Promise<void> {
  const old = await releasedBuild(release);
  const rolling = await Rolling.start(lab, { release, first: old, services: [old, ownBuild], rest });
  const counted = new Counted(await lab.cluster(rolling.addresses), 4, between);
  await rolling.replace('a', ownBuild);
  expect(await versionsIn(rolling.addresses, lab.secretFile)).toEqual({ a: own.version, b: undefined });
  await rolling.replace('a', old);
  await until('more than 100 messages are acknowledged', () => counted.acknowledged > 100);
  const messages = await counted.stop();
  const { wrong, tallies } = await rolling.stop();
  expect([...wrong, ...messages.wrong]).toEqual([]);
  tell('callers of actors', { acknowledged: messages.acknowledged, failed: messages.failed });
  for (const { retried, longest } of tallies) tell('a service', { longest: Math.round(longest), ...retried });
}
