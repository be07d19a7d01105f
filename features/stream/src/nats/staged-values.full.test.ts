import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { natsServer } from '@muster/rigs/nats-servers';
import { lacks } from '@muster/rigs/servers';
import { encodeFrame, keysIn } from '../frame.ts';
import { Nats } from './connection.ts';
import { draftTtl, takeAbandoned } from './staged-values.ts';
import { jetStream } from './index.ts';
import { TopicLayout, spent } from './topic-layout.ts';

async function topic(budget?: number) {
  const server = await natsServer();
  const options = { servers: [server.url], report: () => {}, budget };
  const [events, nats] = [await jetStream(options), await Nats.open(options, true)];
  onTestFinished(async () => {
    vi.useRealTimers();
    vi.restoreAllMocks();
    await Promise.all([events.close(), nats.close()]);
  });
  const [layout, opened] = [new TopicLayout(nats, {}), new Set<string>()];
  return {
    layout,
    nats,
    events,
    /** Records the draft of an object whose key is the producer's name. Returns what publishes its event. */
    async draft(producer: string): Promise<() => Promise<unknown>> {
      if (!opened.has(producer)) await events.open('t', { groups: ['a'], producer });
      opened.add(producer);
      const event = { body: Buffer.from(producer), isKey: true, metadata: undefined, id: undefined };
      const bytes = encodeFrame({ producer, first: 1, isEnd: false, events: [event] });
      await events.draft?.('t', [{ number: 0, bytes }], { producer });
      return () => events.publish('t', [{ bytes, number: 1, hasObject: true, draft: 0 }], { producer });
    },
    /** Writes records until the stream of producers refuses one. */
    async fill(): Promise<void> {
      const filling = async (): Promise<never> => {
        for (let n = 0; ; n += 1) await layout.record('other', `${n}`);
      };
      await expect(filling()).rejects.toMatchObject({ code: 'overloaded' });
    },
    /** The server comes back without its data. */
    async wipe(): Promise<void> {
      await server.kill();
      server.wipe();
      await server.revive();
      await vi.waitFor(() => Promise.all([layout.haveProducers(), events.open('other', {})]), 30_000);
    },
    leave: (producer: string) => events.leave?.('t', producer),
    /** The keys of the objects that a reader would remove now. */
    removable: async (): Promise<string[]> => (await takeAbandoned(layout, 't')).flatMap(({ bytes }) => keysIn(bytes)),
    stored: async () => (await layout.info('t'))?.state.messages,
  };
}

const anHourLater = (): void => void vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + draftTtl + 1_000 });

describe.skipIf(lacks('nats-server'))('On NATS, a producer that a reader takes for dead', () => {
  it.each(['is removing', 'has removed'])('publishes no event whose value that reader %s', async (state) => {
    const { layout, draft, removable, stored } = await topic();
    const publish = await draft('one');
    anHourLater();
    expect(await removable()).toEqual(['one']);
    if (state === 'has removed') await layout.forget('t', 'one.0');
    await expect(publish()).rejects.toMatchObject({ code: 'fenced' });
    expect(await stored()).toBe(0);
  });

  it('fails if the reader takes its value while the event is on its way', async () => {
    const { layout, draft, removable } = await topic();
    const publish = await draft('one');
    anHourLater();
    vi.spyOn(TopicLayout.prototype, 'publish').mockImplementationOnce(async (...given) => {
      expect(await removable()).toEqual(['one']);
      return layout.publish(...given);
    });
    await expect(publish()).rejects.toMatchObject({ code: 'fenced' });
  });

  it('keeps its value if the event is accepted just after the reader has looked for it', async () => {
    const { layout, draft, removable, stored } = await topic();
    const publish = await draft('one');
    anHourLater();
    vi.spyOn(layout, 'keysOfEvents').mockImplementationOnce(() => publish().then(() => new Set()));
    expect([await removable(), await stored()]).toEqual([[], 1]);
  });

  it('has its value removed by another reader if the first one dies', async () => {
    const { draft, leave, removable } = await topic();
    await draft('one');
    await leave('one');
    expect([await removable(), await removable()]).toEqual([['one'], ['one']]);
  });

  it('has its value removed also if the stream of producers is full, and publishes no event for it', async () => {
    const { draft, fill, removable } = await topic(3_000);
    const publish = await draft('one');
    await fill();
    anHourLater();
    expect(await removable()).toEqual(['one']);
    await expect(publish()).rejects.toMatchObject({ code: 'fenced' });
  });

  it('keeps its draft while the account is full, and the values of deleted events are still removed', async () => {
    const { layout, nats, draft, removable } = await topic();
    await Promise.all([draft('one'), draft('two')]);
    await layout.record('t', `${spent}.1`, (await layout.recorded('t', 'two.0'))?.data);
    anHourLater();
    vi.spyOn(layout, 'recordOnce').mockRejectedValueOnce(nats.failure('full', 'resource limits exceeded for account'));
    expect(await removable()).toEqual(['two']);
    expect(await layout.records('t', 'one.*')).toEqual(['one.0']);
  });

  it('fails also after a later marking, which does not replace the record that tells of marks', async () => {
    const { layout, draft, removable } = await topic();
    const publish = await draft('one');
    anHourLater();
    await removable();
    const first = await layout.recorded('t', '=marking.of.drafts');
    expect(await removable()).toEqual(['one']);
    expect(await layout.recorded('t', '=marking.of.drafts')).toMatchObject({ seq: first?.seq });
    await expect(publish()).rejects.toMatchObject({ code: 'fenced' });
  });

  it('does not make the events of other producers fail', async () => {
    const { draft, leave, removable, stored } = await topic();
    const [, publish] = [await draft('one'), await draft('two')];
    await leave('one');
    expect(await removable()).toEqual(['one']);
    await publish();
    expect(await stored()).toBe(1);
  });
});

describe.skipIf(lacks('nats-server'))('After NATS has lost its data, a producer', () => {
  it('is not taken for dead while it stores a value', async () => {
    const { draft, wipe, removable } = await topic();
    await draft('one');
    await wipe();
    await draft('one');
    expect(await removable()).toEqual([]);
  });

  it('publishes the event of a value that it has stored before', async () => {
    const { draft, wipe, stored } = await topic();
    const publish = await draft('one');
    await wipe();
    await publish();
    expect(await stored()).toBe(1);
  });
});

describe.skipIf(lacks('nats-server'))('On NATS, more drafts than the budget takes', () => {
  it('are refused with what to do, and leave the room to others', async () => {
    const { layout, events, draft } = await topic(10_000);
    await events.open('t', { producer: 'many' });
    const drafts = Array.from({ length: 100 }, (_, number) => ({ number, bytes: Buffer.from('key') }));
    await expect(events.draft?.('t', drafts, { producer: 'many' })).rejects.toMatchObject({
      code: 'overloaded',
      message: expect.stringContaining('100 stored values of "t": send fewer at a time') as string,
    });
    await draft('other');
    expect(await layout.records('t', '*.*')).toEqual(['other.0']);
  });
});
