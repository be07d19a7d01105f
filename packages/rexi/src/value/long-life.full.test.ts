import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import { LongRun } from '../testing/long-run.ts';
import { BatchWriter } from './batch-writer.ts';
import { StringCache } from './fast/string-cache.ts';
import { largeMemory } from '../large-memory.ts';
import { valueLimits } from './limits.ts';
import type { Snapshot } from './snapshot.ts';
import { naiveDecode } from '../../test/naive-decoder.ts';
import { ValueCodec } from './value-codec.ts';

const plainly = (bytes: Uint8Array): unknown => naiveDecode(bytes, valueLimits).value;

describe('Over a long life', { timeout: 60_000 }, () => {
  it('a codec writes plain values as it writes all others, and leaves earlier ones alone', () =>
    LongRun.run((life) => {
      const codec = new ValueCodec();
      for (let n = 0; n < 20_000; n++) {
        const value = life.value();
        const expected = Buffer.from(codec.packSnapshot(codec.snapshot(value)));
        const packed = codec.pack(value);
        life.check(() => assert.ok(packed.equals(expected), 'The bytes differ.'));
      }
    }));

  it('a codec packs large values into memory that is used again, as another one does without it', () =>
    LongRun.run((life) => {
      const [codec, plain] = [new ValueCodec().large(), new ValueCodec()];
      const kept: (readonly [packed: Buffer, expected: Buffer])[] = [];
      for (let n = 0; n < 600; n++) {
        const [size, mark] = [life.int(2 ** (12 + life.int(8))), `${n}${life.pick(['', 'é'])}`];
        const data = life.pick([
          () => Buffer.alloc(size, mark),
          () => ''.padEnd(size, mark),
          () => new Int32Array(size >> 2).fill(n),
          () => life.list(size >> 6, () => ({ id: life.int(size), [life.int(500) ? 'name' : life.key()]: mark })),
          () => life.list(size >> 10, () => life.value()),
        ])();
        const value = { before: life.value(), data, after: life.value() };
        const packed = codec.pack(value);
        kept.push([packed, Buffer.from(plain.packSnapshot(plain.snapshot(value)))]);
        const read = codec.unpack(packed);
        if (n % 10 === 0) life.check(() => assert.deepStrictEqual(read, value));
        for (const [bytes, expected] of kept.splice(life.int(8), life.int(4))) {
          assert.ok(bytes.equals(expected), 'The bytes differ.');
          largeMemory.release(bytes);
        }
      }
    }));

  it('a codec reads what the naive decoder reads, and its values share no memory with their bytes', () =>
    LongRun.run((life) => {
      const codec = new ValueCodec();
      for (let n = 0; n < 20_000; n++) {
        const value = life.value();
        const bytes = Buffer.from(codec.pack(value));
        assert.deepStrictEqual(plainly(bytes), value);
        const read = codec.unpack(bytes);
        bytes.fill(0);
        life.check(() => assert.deepStrictEqual(read, value));
      }
    }));

  it('snapshots make the right batch, also if their codec has forgotten their shapes meanwhile', () =>
    LongRun.run((life) => {
      const codec = new ValueCodec();
      const waiting: [unknown, Snapshot][] = [];
      for (let n = 0; n < 20_000; n++) {
        const value = life.value();
        waiting.push([value, codec.snapshot(value)]);
        if (waiting.length < 3_000 && n < 17_000) continue;
        const rows = waiting.splice(life.int(waiting.length), life.int(2 ** life.int(9)));
        const bytes = codec.packRows(rows.map(([, snapshot]) => snapshot));
        const expected = rows.map(([row]) => row);
        assert.deepStrictEqual(codec.unpackRows(bytes, rows.length), expected);
        const copy = Buffer.from(bytes);
        life.check(() => assert.ok(bytes.equals(copy), 'An earlier batch has changed.'));
      }
    }));

  it('batch writers that share their buffers write exactly the rows that they have accepted', () =>
    LongRun.run((life) => {
      const codec = new ValueCodec();
      const streams = life.list(3, () => ({ writer: new BatchWriter(valueLimits), rows: [] as unknown[] }));
      const thrower = {
        id: { name: 1 },
        get at(): never {
          throw new Error('no');
        },
      };
      let written = 0;
      for (let n = 0; n < 30_000; n++) {
        const { writer, rows } = life.pick(streams);
        const row = n > 20_000 && life.int(100) === 0 ? thrower : life.value();
        if (writer.add(row, life.int(20) === 0 ? writer.size + life.int(40) : 65_536)) rows.push(row);
        if (rows.length === 0 || life.int(n % 5_000 < 1_000 ? 100 : 5) > 0) continue;
        const [read, expected] = [codec.unpackRows(writer.batch, writer.count), rows.splice(0)];
        writer.next();
        life.check(() => assert.deepStrictEqual(read, expected));
        written += expected.length;
      }
      expect(written).toBeGreaterThan(10_000);
    }));

  it('known texts are the texts of their bytes', () =>
    LongRun.run((life) => {
      const texts = new StringCache();
      for (let n = 0; n < 50_000; n++) {
        const text = life.key();
        const bytes = Buffer.from(`<${text}>`);
        const isKnown = text.length <= 32 && bytes.length === text.length + 2;
        assert.equal(texts.read(bytes, 1, bytes.length - 1), isKnown ? text : undefined);
      }
    }));
});

it('A row keeps the names of its fields if it is written twice, after more shapes than the writer remembers', () => {
  const writer = new BatchWriter(valueLimits);
  const through = (...rows: unknown[]): unknown => {
    for (const row of rows) writer.add(row, 65_536);
    const read = plainly(writer.batch);
    writer.next();
    return read;
  };
  const place = { city: 'Bern', zip: 3000 };
  through({ buyer: { address: place, vip: 1 }, shipTo: place, extra: null });
  for (let n = 0; n < 62; n++) through({ buyer: null, shipTo: null, extra: { [`f${n}`]: 1 } });
  const rows = [
    { buyer: { address: null, vip: 1 }, shipTo: null, extra: null },
    { buyer: { address: place, guest: 1 }, shipTo: place, extra: null },
  ];
  expect(through(...rows)).toEqual(rows);
});
