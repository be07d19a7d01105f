import { ClusterError } from '@muster/base';
import { closing } from '@muster/rigs/cleanup';
import { describe, expect, it, vi } from 'vitest';
import { natsServer } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { producerTimes } from '../brokers.ts';
import { encodeFrame } from '../frame.ts';
import { Nats } from './connection.ts';
import { takeAbandoned } from './staged-values.ts';
import { TopicLayout } from './topic-layout.ts';
import { Producers } from './producers.ts';

/** One producer has ended the topic. The record of "one" is gone, as after a sign of life that a full account has refused. */
async function topicWithLostRecord(name?: string, config?: string) {
  const nats = await closing(Nats.open({ servers: [(await natsServer(config)).url], report: () => {} }, true));
  vi.spyOn(nats.connection, 'version', 'get').mockReturnValue('2.9.10');
  const layout = new TopicLayout(nats, {});
  const producers = new Producers(layout, 't');
  await producers.add('one', name);
  await producers.add('two', name);
  await producers.end('two');
  await layout.forget('t', 'one');
  return { layout, producers };
}

describe.skipIf(lacks('nats-server'))('On NATS, a producer whose record a refused write has deleted', () => {
  it('keeps its topic open until it ends it', async () => {
    const { layout, producers } = await topicWithLostRecord();
    expect([await producers.areOver(), await producers.count()]).toEqual([false, 1]);
    await producers.note('one', undefined);
    expect(await producers.count()).toBe(1);
    await producers.end('one');
    expect(await layout.records('t', '*')).toEqual(['=over']);
  });

  it('keeps its drafts', async () => {
    const { layout } = await topicWithLostRecord();
    const event = { body: Buffer.from('key'), isKey: true, metadata: undefined, id: undefined };
    await layout.record('t', 'one.1', encodeFrame({ producer: 'one', first: 1, isEnd: false, events: [event] }));
    expect(await takeAbandoned(layout, 't')).toEqual([]);
  });

  it('is succeeded by one with its name', async () => {
    const { producers } = await topicWithLostRecord('orders');
    expect(await producers.areOver()).toBe(true);
  });

  it('is succeeded without a name when a reader has missed it for a whole life, however old it is', async () => {
    const { layout, producers } = await topicWithLostRecord();
    const begin = (await layout.serverTime()) + 10 * producerTimes.life;
    const overAt = (ms: number): Promise<boolean> => {
      vi.spyOn(layout, 'serverTime').mockResolvedValue(begin + ms);
      return producers.areOver();
    };
    const { life, grace } = producerTimes;
    const found = [await overAt(0), await overAt(grace), await overAt(life - grace + 1), await overAt(life + 1)];
    expect(found).toEqual([false, false, false, true]);
  });
});

describe.skipIf(lacks('nats-server'))('While a NATS account has room for a small write, but not for a record,', () => {
  // A cluster keeps the old record.
  it.each(['lost', 'kept'])('a producer whose old record is %s is not succeeded', async (state) => {
    const account = 'accounts { A { jetstream { max_file: 9000 }, users: [{ user: a, password: p }] } }';
    const { layout, producers } = await topicWithLostRecord(undefined, `${account}\nno_auth_user: a`);
    if (state === 'kept') {
      await producers.note('one', undefined);
      await producers.add('three', undefined);
      await producers.end('three');
    }
    const serverTime = layout.serverTime.bind(layout);
    const overAt = (ms: number): Promise<boolean> => {
      vi.spyOn(layout, 'serverTime').mockImplementation(async (room) => (await serverTime(room)) + ms);
      return producers.areOver();
    };
    const found = [await overAt(0)];
    await serverTime();
    const { storage = 0 } = (await layout.asked((manager) => manager.getAccountInfo())) ?? {};
    await layout.record('other', 'large', new Uint8Array(8_900 - storage));
    const { life, grace } = producerTimes;
    found.push(await overAt(life), await overAt(life + grace));
    await layout.forget('other', 'large');
    found.push(await overAt(2 * life));
    // It has a whole life to write a lost record again.
    if (state === 'lost') found.push(await overAt(2 * life + grace));
    expect(found).not.toContain(true);
  });
});

describe.skipIf(lacks('nats-server'))('On NATS, a producer that has been silent for long', () => {
  const { life, grace } = producerTimes;

  /** Its successor has come after the silence. `overAt` looks so many ms after that; without a time, the account is full. */
  async function lateSuccessor() {
    const account = 'accounts { A { jetstream { max_file: 9000 }, users: [{ user: a, password: p }] } }';
    const { layout, producers } = await topicWithLostRecord(undefined, `${account}\nno_auth_user: a`);
    await producers.note('one', undefined);
    await producers.add('three', undefined);
    await producers.end('three');
    const [recorded, serverTime] = [layout.recorded.bind(layout), layout.serverTime.bind(layout)];
    vi.spyOn(layout, 'recorded').mockImplementation(async (topic, name) => {
      const record = await recorded(topic, name);
      if (record === undefined || name !== 'one') return record;
      return Object.create(record, { time: { value: new Date(record.time.getTime() - 2 * life) } }) as typeof record;
    });
    const overAt = (ms?: number): Promise<boolean> => {
      vi.spyOn(layout, 'serverTime').mockImplementation(async (room) => {
        if (ms === undefined) throw new ClusterError('overloaded', 'It is full.');
        return (await serverTime(room)) + ms;
      });
      return producers.areOver();
    };
    return { layout, overAt };
  }

  it('gets its grace from the first look of a reader, since the server may have been away after its successor came', async () => {
    const { overAt } = await lateSuccessor();
    expect([await overAt(life), await overAt(life + grace)]).toEqual([false, true]);
  });

  it('gets its grace again after the account was full', async () => {
    const { overAt } = await lateSuccessor();
    const found = [await overAt(0), await overAt(), await overAt(grace), await overAt(2 * grace)];
    expect(found).toEqual([false, false, false, true]);
  });

  it('is succeeded although the account has little more room than a sign of life takes', async () => {
    const { layout, overAt } = await lateSuccessor();
    const { storage = 0 } = (await layout.asked((manager) => manager.getAccountInfo())) ?? {};
    await layout.record('other', 'large', new Uint8Array(8_500 - storage));
    expect([await overAt(0), await overAt(grace)]).toEqual([false, true]);
  });
});

describe.skipIf(lacks('nats-server'))('On NATS, a named producer that has left', () => {
  it('keeps its topic open while its successor registers', async () => {
    const { layout, producers } = await topicWithLostRecord();
    await producers.end('one');
    await producers.add('old', 'orders');
    await producers.note('old', 'orders', true);
    await producers.note('new', 'orders');
    const recorded = layout.recorded.bind(layout);
    // The last step of its registration comes right after a reader has looked.
    vi.spyOn(layout, 'recorded').mockImplementation(async (topic, name) => {
      const found = await recorded(topic, name);
      if (name === '=latest.of._orders') await layout.record(topic, name, 'new');
      return found;
    });
    expect([await producers.areOver(), await producers.areOver()]).toEqual([false, false]);
  });
});
