import assert from 'node:assert/strict';
import { encodeMessage, type Message } from '@muster/rexi';
import { LongRun, seededEntropy } from '@muster/rexi/testing';
import { describe, it } from 'vitest';
import { MemoryConnector } from './connectors/memory.ts';
import { IdSource } from './id-source.ts';
import { referencesIn, storeCodec } from './serial/store-codec.ts';
import { Batch, readMessages } from './server/channel-codec.ts';
import { RingReader, RingWriter, ringsOf } from './server/ring.ts';
import { Store } from './store.ts';
import { accessTo } from '../test/shared-bytes.ts';

class Ref {
  key = '';
}

const encoded = (message: Message): Buffer => Buffer.concat(encodeMessage(message));

describe('Over a long life', { timeout: 60_000 }, () => {
  it('a store returns what was put, from its cache and after the cache has dropped it', () =>
    LongRun.run(async (life) => {
      await using store = new Store({ name: 'long-life', connector: new MemoryConnector(), cacheBytes: 100_000 });
      const kept: [key: string, value: unknown][] = [];
      for (let n = 0; n < 10_000; n++) {
        const value = life.int(10) === 0 ? life.bytes() : life.value();
        kept.push([(await store.put(Buffer.isBuffer(value) ? Buffer.from(value) : value)).key, value]);
        const [key, expected] = kept.at(-1 - life.int(Math.min(kept.length, 2 ** life.int(14))))!;
        const read = await store.get(key);
        assert.deepStrictEqual(read, expected);
        if (Buffer.isBuffer(read)) read.fill(0);
      }
    }));

  it('each object lists its own references, and no others', () =>
    LongRun.run((life) => {
      const refOf = (key: string): Ref => Object.assign(new Ref(), { key });
      const codec = storeCodec({ encode: (value) => (value instanceof Ref ? value.key : undefined), decode: refOf });
      for (let n = 0; n < 10_000; n++) {
        const keys = life.list(life.int(3), () => life.key());
        const value = [life.value(), ...keys.map(refOf)];
        const object = codec.encode(value);
        life.check(() =>
          assert.deepStrictEqual([codec.decode(object, false), referencesIn(object)], [value, [...new Set(keys)]]),
        );
      }
    }));

  it('the messages of an object server arrive through reused and shared memory, and keep their values', () =>
    LongRun.run((life) => {
      const all = Buffer.alloc(400_000);
      const { client, server } = ringsOf({ size: all.length, ...accessTo(all), close: () => undefined });
      const [batch, ring] = [new Batch(), new RingReader(server.reads)];
      batch.share(new RingWriter(client.writes));
      for (let id = 0; id < 5_000; id++) {
        const sent = life.list(life.int(9), (): Message => {
          const value = life.bytes(20);
          return life.int(2) === 0
            ? { type: 'request', id, name: 'put', value }
            : { type: 'response', id, ok: true, value };
        });
        for (const message of sent) batch.add(message);
        const frames = batch.take().map((parts) => Buffer.concat(parts));
        batch.reuse();
        const arrived = (read: Message): void => {
          const expected = encoded(sent.shift()!);
          life.check(() => assert.ok(encoded(read).equals(expected), 'Another message has arrived.'));
        };
        for (const frame of frames) {
          readMessages(frame, arrived, { ring: () => ring, place: () => undefined }, true);
          frame.fill(0);
        }
        assert.equal(sent.length, 0);
      }
    }));

  it('no id comes twice', () => {
    const source = new IdSource(seededEntropy(1));
    assert.equal(new Set(Array.from({ length: 20_000 }, () => source.next())).size, 20_000);
  });
});
