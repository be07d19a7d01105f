import type { Cluster } from 'muster';
import { ownBuild as own } from '@muster/rexi';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { Counted } from './counted.ts';
import { tell } from './evidence.ts';
import type { Lab } from './lab.ts';
import { ownBuild, releasedBuild } from './released-build.ts';
import { Rolling } from './rolling.ts';
import { until } from './wait.ts';

/** What `muster nodes` tells of each node's version. */
async function versionsIn(nodes: readonly string[], secretFile: string): Promise<Record<string, string>> {
  const words = [operator, 'nodes', '--nodes', nodes.join(), '--secret', secretFile, '--json'];
  const { stdout } = await promisify(execFile)(process.execPath, words);
  const told = JSON.parse(stdout) as {
    readonly nodes: readonly { readonly node: string; readonly version: string }[];
  };
  return Object.fromEntries(told.nodes.map((one) => [one.node, one.version]));
}

const operator = fileURLToPath(new URL('../../lib/cli/bin/muster.js', import.meta.url));

/** Milliseconds that those who use the cluster wait. */
interface Pace {
  /** A service, between two programs. */
  readonly rest: number;
  /** A caller of an actor, between two messages, and a producer between two jobs. */
  readonly between: number;
}

/** Adds a job after each pause. `stop` waits for all of them, and returns a line for each that has a wrong result or has run twice. */
function produce(cluster: Cluster, between: number): { stop(): Promise<string[]> } {
  const queue = cluster.queue('work', { timeout: 120_000 });
  const end = new AbortController();
  const ids: string[] = [];
  const adding = (async () => {
    while (!end.signal.aborted) {
      ids.push((await queue.add('echo', ids.length)).id);
      await pause(between);
    }
  })();
  // `stop` reports it.
  adding.catch(() => undefined);
  const check = async (id: string, n: number): Promise<string[]> => {
    const result = await queue.result(id, { timeout: 120_000 });
    const runs = (await queue.get(id))?.attempts.length;
    return result === n && runs === 1 ? [] : [`job ${n} has returned ${String(result)} after ${runs} attempts`];
  };
  return {
    async stop() {
      end.abort();
      await adding;
      expect(ids.length).toBeGreaterThan(4);
      return (await Promise.all(ids.map(check))).flat();
    },
  };
}

/** Upgrades two nodes of the last release one after the other, and takes both back, while services of both builds, actors and a queue work. */
export async function expectUpgradeAndBack(lab: Lab, { rest, between }: Pace): Promise<void> {
  const old = await releasedBuild();
  const rolling = await Rolling.start(lab, { first: old, services: [old, ownBuild], rest });
  const cluster = await lab.cluster(rolling.addresses);
  const counted = new Counted(cluster, 4, between);
  const producer = produce(cluster, 5 * between);
  await rolling.replace('a', ownBuild);
  expect(await versionsIn(rolling.addresses, lab.secretFile)).toEqual({ a: own.version, b: '0.6.0' });
  await rolling.replace('b', ownBuild);
  await rolling.replace('a', old);
  await rolling.replace('b', old);
  await until('more than 100 messages are acknowledged', () => counted.acknowledged > 100);
  const jobs = await producer.stop();
  const messages = await counted.stop();
  const { wrong, tallies } = await rolling.stop();
  expect([...wrong, ...messages.wrong, ...jobs]).toEqual([]);
  tell('callers of actors', { acknowledged: messages.acknowledged, failed: messages.failed });
  for (const { retried, longest } of tallies) tell('a service', { longest: Math.round(longest), ...retried });
}
