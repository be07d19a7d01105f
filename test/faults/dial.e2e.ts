import { now } from '@muster/testkit/chaos';
import type { Proxy } from '@muster/testkit/chaos';
import { equal } from 'node:assert/strict';
import { join } from 'node:path';
import type { Cluster } from 'muster';
import type { TlsOptions } from '@muster/rexi';
import { afterEach, describe, expect, it } from 'vitest';
import { spawnNode } from '../harness/child.ts';
import type { Coordinator } from '../harness/coordinator.ts';
import { edge, place } from '../harness/edge.ts';
import type { Scene } from '../harness/evidence.ts';
import { beginBadJobs, endedBy, quiet, scatterBy, tell, untilDead } from '../harness/evidence.ts';
import { killBoth } from '../harness/kill-both.ts';
import { guardiansIn, type Lab } from '../harness/lab.ts';
import { root } from '../harness/root.ts';
import { until, within } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

const labs: Lab[] = [];
afterEach(() => Promise.all(labs.splice(0).map((lab) => lab.close())));

/** Otherwise a guardian that waits a second for a processor would find its work done. */
const onlyByFence = ['--set', 'closedGrace=600000'];

interface Death {
  /** Done while the jobs run. */
  readonly before?: (coordinator: Coordinator) => Promise<void>;
  /** Whether its guardian is killed with it. */
  readonly both?: boolean;
  /** The job that never gives its event loop back. */
  readonly busy?: 'spin' | 'hold';
}

/** Kills a service with deaf, blocked, forking and streaming jobs, and checks that nothing of them is left. */
async function killed(
  lab: Lab,
  workers: readonly Worker[],
  options: Record<string, unknown>,
  { before, both = false, busy = 'hold' }: Death = {},
): Promise<void> {
  const coordinator = lab.coordinator();
  const incarnation = await coordinator.connect({ ...lab.options([]), minNodes: workers.length, ...options });
  const beat = lab.beat();
  await beginBadJobs(scatterBy(coordinator, beat), { beat, nodes: workers.length, busy });
  await before?.(coordinator);
  if (both) await killBoth(coordinator);
  else coordinator.signal('SIGKILL');
  const scene: Scene = { workers, incarnation, beat };
  await untilDead(scene);
  const by = both ? 'closed links' : 'fence';
  expect(await endedBy(scene)).toEqual(workers.map(() => by));
  await until('the guardian has gone', () => guardiansIn(lab).length === 0);
  await quiet(lab);
}

describe('A node that dials a service', () => {
  it('has no job of a service after that was killed: its guardian has a connection of its own', async () => {
    const { lab, port, accept } = await place(labs);
    await killed(lab, await edge(lab, port, ['a', 'b'], onlyByFence), { accept }, { busy: 'spin' });
  });

  it('has none after the service and its guardian were killed at once: both links are closed', async () => {
    const { lab, port, accept } = await place(labs);
    await killed(lab, await edge(lab, port, ['a']), { accept }, { both: true });
  });

  it('has none either if all connections were reset before, and the guardian was killed', async () => {
    const { lab, port, accept } = await place(labs);
    const proxy = await lab.proxy();
    proxy.target = port;
    const [node] = await lab.nodes(['a'], { args: ['--dial', proxy.authority, ...onlyByFence] });
    if (node === undefined) throw new Error('There is no node.');
    const observer = await lab.cluster([node.address]);
    /** With that of the observer. */
    const hasGuardian = async (): Promise<boolean> => {
      const { links } = (await observer.request('a', 'stats')) as { links: { guardian?: number } };
      return links.guardian === 2;
    };
    const before = async (coordinator: Coordinator): Promise<void> => {
      proxy.cut();
      await until('the session was resumed', () => node.lines('session-resumed').length > 0);
      await until('the guardian has another connection', hasGuardian);
      process.kill(await coordinator.guardian(), 'SIGKILL');
      await until('its connection is closed', async () => !(await hasGuardian()));
      await until('the next guardian has one', hasGuardian);
    };
    await killed(lab, [node], { accept }, { before });
  });

  it('has none over TLS either, with a certificate that names no host', { tags: 'long' }, async () => {
    const { lab, port, accept } = await place(labs);
    const dir = join(lab.dir, 'certs');
    const command = join(root, 'lib/cli/bin/muster.js');
    const args = [command, 'certs', dir, '--node', 'a=edge.invalid', '--coordinator', 'coordinator'];
    const made = spawnNode(args, { env: lab.env });
    expect((await within('there are certificates', 30_000, made.ended)).code).toBe(0);
    const files = (id: string): TlsOptions => ({
      ca: join(dir, 'ca.pem'),
      cert: join(dir, `${id}.pem`),
      key: join(dir, `${id}.key`),
    });
    const { ca, cert, key } = files('a');
    const workers = await edge(
      lab,
      port,
      ['a'],
      [...onlyByFence, '--tls-ca', ca, '--tls-cert', cert, '--tls-key', key],
    );
    await killed(lab, workers, { accept, tls: files('coordinator') });
  });
});

describe('A session of a node that dials through a network', () => {
  const constants = { heartbeat: 300 };

  async function scene(): Promise<{ proxy: Proxy; cluster: Cluster; node: Worker }> {
    const { lab, port, accept } = await place(labs);
    const proxy = await lab.proxy();
    proxy.target = port;
    const [node] = await lab.nodes(['a'], { args: ['--dial', proxy.authority], set: constants });
    const cluster = await lab.cluster([], { accept, minNodes: 1, constants });
    if (node === undefined) throw new Error('There is no node.');
    return { proxy, cluster, node };
  }

  /** Reads a stream and does something in its middle. Returns the longest pause. */
  async function readAcross(cluster: Cluster, act: () => void): Promise<number> {
    let [next, last, longest] = [0, now(), 0];
    for await (const { i } of cluster.stream<{ i: number }>('count', { n: 60_000, size: 100 })) {
      equal(i, next++);
      if (i === 1_000) act();
      longest = Math.max(longest, now() - last);
      last = now();
    }
    expect(next).toBe(60_000);
    return Math.round(longest);
  }

  it.each<[string, (proxy: Proxy) => void]>([
    ['reset, and do not come back for a second', resetFor(1_000)],
    ['cut without a word', ({ wires }) => wires.forEach((wire) => wire.blackHole())],
  ])('goes on without a lost row when all connections are %s', async (_what, act) => {
    const { proxy, cluster, node } = await scene();
    const pause = await readAcross(cluster, () => act(proxy));
    tell('session resumed', { pause });
    expect(node.lines('session-opened')).toHaveLength(1);
    expect(node.lines('session-resumed').length).toBeGreaterThan(0);
    proxy.cut();
  });
});

function resetFor(ms: number): (proxy: Proxy) => void {
  return (proxy) => {
    proxy.cut();
    proxy.greet = (wire) => wire.cut();
    setTimeout(() => (proxy.greet = () => undefined), ms);
  };
}
