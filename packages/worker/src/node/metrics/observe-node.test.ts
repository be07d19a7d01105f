import type { HistogramValue, MetricName } from '@muster/metrics';
import type { Constants, Identity, Link, Message, Role } from '@muster/rexi';
import { Channel, constants as tableOf, memoryNetwork, newIdentity } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import type { MemoryNode } from '../../../../../tools/testkit/src/scripted/memory-node.ts';
import { memoryNode } from '../../../../../tools/testkit/src/scripted/memory-node.ts';

const secret = Buffer.from('a secret of some length');
const nothing = new Uint8Array();
const clock = virtualClock(10_000);
const entropy = seededEntropy('metrics');
const network = memoryNetwork({ clock, entropy });
const constants: Constants = tableOf();
let node: MemoryNode;
let id = 0;

beforeEach(async () => {
  node = await memoryNode({
    id: `w${(id += 1)}`,
    clock,
    entropy,
    transport: network,
    secret,
    scripts: { hang: { steps: [{ do: 'hang' }] }, slow: { lane: 'narrow', steps: [{ do: 'hang' }] } },
    lanes: { narrow: { concurrency: 1 } },
  });
});

interface Peer {
  readonly identity: Identity;
  readonly link: Link;
  readonly channel: Channel;
}

async function dial(role: Role, of?: Identity): Promise<Peer> {
  const identity = of === undefined ? newIdentity(role, 'c', entropy) : { ...of, role };
  const dialling = network.dial(node.address, { identity, secret, timeout: 5_000 });
  await clock.pass(50);
  const link = await dialling;
  const message = (heard: Message): void => {
    if (heard.type === 'heartbeat' && role === 'coordinator')
      channel.send({ type: 'renew', session: 1, stamp: heard.stamp });
  };
  const channel: Channel = new Channel(link, { clock, constants, handler: { message, ended: () => undefined } });
  if (role === 'guardian') channel.send({ type: 'guard', number: 1 });
  return { identity, link, channel };
}

/** A service with running jobs, and its guardian. */
async function service(job = 'hang', count = 1): Promise<{ own: Peer; guardian: Peer }> {
  const own = await dial('coordinator');
  own.channel.send({ type: 'session-open', session: 1 });
  const guardian = await dial('guardian', own.identity);
  const parts = Array.from({ length: count }, (_, at) => ({ counter: at + 1, shard: nothing }));
  own.channel.send({ type: 'cast', job, timeLeft: 0, priority: 128, args: nothing, parts });
  await clock.pass(1_000);
  return { own, guardian };
}

function values(name: MetricName): Record<string, number | HistogramValue> {
  const { samples = [] } = node.agent.jobs.metrics.registry.collect().find((family) => family.name === name) ?? {};
  return Object.fromEntries(samples.map(({ labels, value }) => [Object.values(labels).join(' '), value]));
}

describe('a node shows', () => {
  it('its jobs by lane and state, and its sessions by their links', async () => {
    await service('slow', 3);
    const { guardian } = await service();
    guardian.link.abort('its process was killed');
    await clock.pass(100);
    expect(values('muster_jobs')).toMatchObject({
      'default running': 1,
      'default waiting': 0,
      'narrow running': 1,
      'narrow waiting': 2,
      'narrow parked': 0,
    });
    expect(values('muster_lane_slots')).toEqual({ default: 64, narrow: 1 });
    expect(values('muster_lane_up')).toEqual({ default: 1, narrow: 1 });
    expect(values('muster_sessions')).toEqual({ linked: 1, unguarded: 1, unlinked: 0 });
  });
});

describe('how long the clean-up took after the end of a service', () => {
  const took = (cause: string): number => {
    const { count, sum } = values('muster_cleanup_duration_seconds')[cause] as HistogramValue;
    expect(count).toBe(1);
    return sum;
  };

  it('counts from the report of its guardian', async () => {
    const { guardian } = await service();
    guardian.channel.send({ type: 'fence' });
    await clock.pass(2_000);
    expect(took('fence')).toBeLessThan(0.5);
  });

  it('counts from the moment in which its machine has closed both links', async () => {
    const { own, guardian } = await service();
    for (const { link } of [own, guardian]) link.close(1_000, 'its container has ended');
    await clock.pass(3_000);
    expect(took('links')).toBeGreaterThanOrEqual(constants.closedGrace / 1_000);
    expect(took('links')).toBeLessThan(1.5);
  });

  it('counts from its last sign of life if its machine was lost', async () => {
    const { own, guardian } = await service();
    for (const { link } of [own, guardian]) link.pause();
    await clock.pass(8_000);
    expect(took('lease')).toBeGreaterThanOrEqual((constants.lease - constants.killGrace) / 1_000);
    expect(took('lease')).toBeLessThan(5.5);
  });
});
