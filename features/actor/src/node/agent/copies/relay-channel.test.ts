import { virtualClock } from '@muster/base/testing';
import { randomBytes } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import type { RelayCall } from './relay-channel.ts';
import { RelayChannel } from './relay-channel.ts';
import type { RelayMessage } from './relay.ts';

function channelAt(address: string, hasNumbers: boolean = true) {
  const messages: RelayMessage[] = [];
  const collectors: (() => void)[] = [];
  const heard: RelayCall[] = [];
  const broke = vi.fn();
  const channel = new RelayChannel({
    address,
    clock: virtualClock(),
    sequence: { send: (message) => messages.push(message), hasNumbers: () => hasNumbers },
    beforeSending: (collect) => collectors.push(collect),
    others: () => ['b'],
    heard: (_from, call) => heard.push(call),
    broke,
  });
  /** Brings its messages to another channel. Returns their bytes. */
  const carryTo = (other: RelayChannel): number => {
    for (const collect of collectors.splice(0)) collect();
    for (const { head, body = Buffer.alloc(0) } of messages) other.received(head as never, body);
    return messages
      .splice(0)
      .reduce((sum, { head, body }) => sum + JSON.stringify(head).length + (body?.length ?? 0), 0);
  };
  return { channel, messages, heard, broke, carryTo };
}

describe('The channel between copies', () => {
  it('ends the messages of this node at a reset, and tells the others at once', () => {
    const { channel, broke, messages } = channelAt('a');
    channel.reset('why');
    expect(broke.mock.calls).toEqual([[undefined, 'why', false]]);
    expect(messages).toEqual([{ to: 'b', head: { is: 'break', from: 'a', id: 0 } }]);
  });

  it.each([1_000, 40_000])(
    'carries %i bytes once for 500 subscribers, also in several messages, and gives each its own',
    (size) => {
      const [a, b] = [channelAt('a'), channelAt('b')];
      const batch = randomBytes(size);
      let bytes = 0;
      for (let id = 1; id <= 500; id += 1) {
        a.channel.send('b', { id, say: 'rows', args: [1, batch] });
        if (id % 100 > 0) continue;
        bytes += a.carryTo(b.channel);
        const received = b.heard.splice(0).map(({ args }) => args[1] as Buffer);
        // A reader that changes its rows must not change those of the next.
        expect(received.filter((rows) => rows.equals(batch) && rows.fill(0))).toHaveLength(100);
      }
      expect(bytes).toBeLessThan(size + 2_500);
    },
  );

  it('sends each call in a message of its own to a copy of 0.5', () => {
    const { channel, messages } = channelAt('a', false);
    for (const id of [1, 2]) channel.send('b', { id, say: 'rows', args: [1, Uint8Array.of(7)] });
    const head = { is: 'word', from: 'a', say: 'rows', json: '[1,{"$bytes":1}]', bytes: 1 };
    expect(messages).toEqual([1, 2].map((id) => ({ to: 'b', head: { ...head, id }, body: Buffer.of(7) })));
  });

  it('brings the same calls with bundles as without, over a long and mixed life', () => {
    const large = [1_200_000, 2_500_000].map((size) => randomBytes(size));
    const small = [0, 1, 50, 900, ...Array<number>(15).fill(30)].map((size) => randomBytes(size));
    const batches = [...small, ...large];
    const [plain, bundled] = [false, true].map((hasNumbers) => {
      const [a, b] = [channelAt('a', hasNumbers), channelAt('b')];
      for (let id = 1; id <= 400; id += 1) {
        const [one, other] = [(id * id) % 23, id % 29].map((at) => small[at] ?? null);
        a.channel.send('b', {
          id,
          say: id % 5 === 0 ? 'reply' : 'rows',
          args: [id % 66 === 0 ? large[id % 4 === 0 ? 0 : 1] : one, { other }],
        });
        if (id % 7 === 0 || id === 400) a.carryTo(b.channel);
        if (id % 91 === 0) a.channel.forget('b');
      }
      const name = (bytes: unknown): number => batches.findIndex((batch) => bytes && batch.equals(bytes as Buffer));
      return b.heard.map(({ id, say, args }) => [id, say, name(args[0]), name((args[1] as { other: unknown }).other)]);
    });
    expect(plain).toHaveLength(400);
    expect(bundled).toEqual(plain);
  });
});
