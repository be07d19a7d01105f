import type { Link, Message } from '@muster/rexi';
import { Channel, constants, memoryNetwork, newIdentity } from '@muster/rexi';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { MemoryNode, MemoryNodeOptions } from '../../../../tools/testkit/src/scripted/memory-node.ts';
import { memoryNode } from '../../../../tools/testkit/src/scripted/memory-node.ts';
import type { Draining, HandOver } from '../contract/hand-over.ts';

const secret = Buffer.from('a secret of some length');

interface Scene {
  readonly node: MemoryNode;
  readonly clock: ReturnType<typeof virtualClock>;
  /** A coordinator with session 1 at the node, and the messages that it receives. */
  coordinator(): Promise<{ readonly channel: Channel; readonly link: Link; readonly heard: Message[] }>;
}

async function scene(options: Partial<MemoryNodeOptions> = {}): Promise<Scene> {
  const clock = virtualClock(10_000);
  const entropy = seededEntropy('drain');
  const transport = memoryNetwork({ clock, entropy });
  const scripts = {
    hang: { steps: [{ do: 'hang' }] },
    nap: {
      steps: [
        { do: 'wait', ms: 700 },
        { do: 'end', value: 1 },
      ],
    },
  };
  const node = await memoryNode({
    id: 'w1',
    clock,
    entropy,
    transport,
    secret,
    ...{ scripts },
    ...options,
  } as MemoryNodeOptions);
  return {
    node,
    clock,
    async coordinator() {
      const identity = newIdentity('coordinator', 'c', entropy);
      const dialling = transport.dial(node.address, { identity, secret, timeout: 5_000 });
      await clock.pass(50);
      const link = await dialling;
      const heard: Message[] = [];
      const channel: Channel = new Channel(link, {
        clock,
        constants: constants(),
        handler: {
          message: (message) => {
            if (message.type !== 'heartbeat') heard.push(message);
            else channel.send({ type: 'renew', session: 1, stamp: message.stamp });
          },
          ended: () => undefined,
        },
      });
      channel.send({ type: 'session-open', session: 1 });
      await clock.pass(10);
      return { channel, link, heard };
    },
  };
}

const cast = (job: string, counter: number): Message => ({
  type: 'cast',
  job,
  timeLeft: 0,
  priority: 128,
  args: Buffer.of(),
  parts: [{ counter, shard: Buffer.of() }],
});

/** A part that hands over on request, and its log. */
class Parcel implements HandOver {
  readonly name = 'parcels';
  readonly asked: Draining[] = [];
  over: () => void = () => undefined;
  fail: (error: Error) => void = () => undefined;
  log: string[] = [];

  handOver(drain: Draining): Promise<void> {
    this.asked.push(drain);
    void drain.quiet.then(() => this.log.push('quiet'));
    drain.deadline.addEventListener('abort', () => this.log.push('deadline'));
    return new Promise((resolve, reject) => Object.assign(this, { over: resolve, fail: reject }));
  }
}

/** Whether the promise has settled. */
async function isOver(promise: Promise<unknown>, clock: Scene['clock']): Promise<boolean> {
  let over = false;
  void promise.then(() => (over = true));
  await clock.settle();
  return over;
}

describe('a node that drains', () => {
  it('ends when its jobs have ended and every part has handed over', async () => {
    const parcel = new Parcel();
    const { node, clock, coordinator } = await scene({ handOvers: [parcel] });
    const { channel, heard } = await coordinator();
    channel.send(cast('nap', 1));
    await clock.pass(100);
    const drained = node.agent.drain(10_000);
    expect([parcel.asked.length, parcel.log]).toEqual([1, []]);
    await clock.pass(1_000);
    expect(heard.map(({ type }) => type)).toEqual(['session-accepted', 'go-away', 'reply']);
    expect([parcel.log, await isOver(drained, clock)]).toEqual([['quiet'], false]);
    parcel.over();
    expect(await isOver(drained, clock)).toBe(true);
  });

  it('kills running jobs at the deadline, and no longer waits for the parts', async () => {
    const parcel = new Parcel();
    const { node, clock, coordinator } = await scene({ handOvers: [parcel] });
    const { channel, heard } = await coordinator();
    channel.send(cast('hang', 1));
    await clock.pass(100);
    const drained = node.agent.drain(2_000);
    await clock.pass(1_900);
    expect([parcel.log, await isOver(drained, clock)]).toEqual([[], false]);
    await clock.pass(1_000);
    expect(parcel.log).toEqual(['deadline', 'quiet']);
    expect(heard.at(-1)).toMatchObject({ type: 'exit', counter: 1, code: 'maintenance' });
    expect(await isOver(drained, clock)).toBe(true);
  });

  it('ends earlier if it is told to again with less time, without announcing it twice', async () => {
    const parcel = new Parcel();
    const { node, clock, coordinator } = await scene({ handOvers: [parcel] });
    const { channel, heard } = await coordinator();
    channel.send(cast('hang', 1));
    await clock.pass(100);
    const drained = node.agent.drain(30_000);
    await clock.pass(100);
    void node.agent.drain(500);
    await clock.pass(1_000);
    expect(await isOver(drained, clock)).toBe(true);
    expect(parcel.asked).toHaveLength(1);
    const told = heard.flatMap((one) =>
      one.type === 'go-away' || one.type === 'drain-time' ? [[one.type, one.left]] : [],
    );
    expect(told).toEqual([
      ['go-away', 30_000],
      ['drain-time', 500],
    ]);
  });

  it('continues if a part fails to hand over, and logs which', async () => {
    const said: unknown[] = [];
    const parcel = new Parcel();
    const log: MemoryNodeOptions['log'] = {
      level: 'info',
      has: () => true,
      write: (level, message, facts) => void said.push([level, message, facts]),
    };
    const { node, clock } = await scene({ handOvers: [parcel], log });
    const drained = node.agent.drain(10_000);
    parcel.fail(new Error('nobody takes them'));
    expect(await isOver(drained, clock)).toBe(true);
    expect(said).toContainEqual([
      'warn',
      'a part of the node was not handed over',
      { what: 'parcels', why: 'Error: nobody takes them' },
    ]);
  });

  it('tells a coordinator that connects now, which then uses other nodes', async () => {
    const { node, clock, coordinator } = await scene();
    const first = await coordinator();
    first.channel.send(cast('hang', 1));
    await clock.pass(100);
    void node.agent.drain(10_000);
    const late = await coordinator();
    expect(late.heard.map(({ type }) => type)).toEqual(['session-accepted', 'go-away']);
  });
});
