import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import { ClusterError } from '@muster/rexi';
import { blocksOf, giveRows, readBlock } from '../../../features/pipeline/src/columns/block.ts';
import { builderFor, formOf, type Columns } from '../../../features/pipeline/src/columns/column.ts';
import { BatchError } from '../../../features/pipeline/src/errors.ts';
import { packRecord, readRecord } from '../../../libs/log/src/backend/record.ts';
import { LogError } from '../../../libs/log/src/errors.ts';
import { packFrame, unpackFrames } from '../../../libs/log/src/stores/ahead-file.ts';
import { anyValue } from '../../../packages/rexi/test/arbitraries.ts';
import { compressed, expanded } from '../../../packages/store/src/serial/compress.ts';
import { sealed, unsealed } from '../../../packages/store/src/serial/sealed.ts';
import { storeCodec } from '../../../packages/store/src/serial/store-codec.ts';
import { decodeFrame, encodeFrame } from '../../../features/stream/src/frame.ts';
import { joined, split } from '../../../features/stream/src/server/parts.ts';
import { packPage, readPage } from '../../../features/actor/src/node/agent/journal/journal-entry.ts';
import { attempt, rejected, same, samples, type Target, type Targets } from '../target.ts';

const codec = storeCodec({ encode: () => undefined, decode: (key) => key });
const some = [Buffer.of(1, 2, 3), Buffer.of(), Buffer.from('four')];

async function objects(seed: number): Promise<Uint8Array[]> {
  const table = { a: new Float64Array(130), b: Buffer.of(1) };
  const plain = [...samples(anyValue, seed, 100), table].map((value) => codec.encode(value));
  const long = codec.encode({ text: 'long '.repeat(100) });
  const packed = (['gzip', 'brotli'] as const).map((name) => compressed(long, { above: 0, with: name }));
  return [...plain, sealed(long), ...(await Promise.all(packed))];
}

/** A store reports any error of these steps as `corrupt`. */
async function checkObject(input: Buffer): Promise<void> {
  const read = async (): Promise<unknown[]> => [codec.decode(await expanded(unsealed(input)), false)];
  const found = await read().catch(() => []);
  for (const value of found) {
    const again = attempt(ClusterError, () => codec.encode(value));
    if (again !== rejected) same(codec.decode(again, false), value, 'it is another value after another trip');
  }
}

/** A format with one encoding for each content. So a decoder that accepts other bytes has missed some damage. */
function exact<T>(
  seed: T,
  documented: Parameters<typeof attempt>[0],
  decode: (bytes: Buffer) => T,
  encode: (content: T) => Uint8Array,
): Target {
  return {
    seeds: () => [encode(seed)],
    check(input) {
      const content = attempt(documented, () => decode(input));
      if (content !== rejected) same(encode(content), input, 'it accepts bytes that nobody writes');
    },
  };
}

const events = [
  { body: some[0]!, isKey: false, metadata: some[2], id: 'first' },
  { body: some[2]!, isKey: true, metadata: undefined, id: undefined },
];

function checkStreamMessage(input: Buffer): void {
  const frame = attempt(ClusterError, () => decodeFrame(input));
  // An id that is no UTF-8 grows by its replacement characters.
  if (frame === rejected || frame.events.some(({ id }) => id?.includes('\ufffd'))) return;
  const again = encodeFrame(frame);
  assert.equal(again.length, input.length, 'it accepts a message that is cut off');
  same(decodeFrame(again), frame, 'it changes on another trip');
}

function blocks(): Uint8Array[] {
  const columns: Columns = {
    number: Float64Array.of(1, 2),
    text: ['a', '\ud800'],
    value: [{ a: 1 }, null],
    even: [Int16Array.of(1), Int16Array.of(2)],
    ragged: [Uint8Array.of(1), Uint8Array.of(2, 3)],
  };
  return Object.entries(columns).flatMap(([name, column]) =>
    blocksOf(columns, { forms: [formOf(name, column)], count: 2, blockBytes: 1_000 }).flatMap((block) => [
      giveRows(block, [0, 1, 2, 1]),
      giveRows(block, [0, 2]),
    ]),
  );
}

function checkBlock(input: Buffer): void {
  attempt(BatchError, () => {
    const block = readBlock(input, 'fuzzed');
    const indexes = [0, 1, 2].map((row) => block.indexOf(row)).filter((index) => index !== -1);
    for (const { form, cells } of block.columns.values()) {
      const elements = indexes.reduce((sum, index) => sum + cells.length(index), 0);
      assert.ok(elements <= input.length, 'cells are longer than their block');
      const builder = builderFor(form, indexes.length, elements);
      indexes.forEach((index, at) => cells.copy(index, builder, at));
    }
  });
}

export const stored: Targets = {
  'stored-value': { seeds: objects, check: checkObject },
  'log-record': exact<ReturnType<typeof readRecord>>(
    { id: Buffer.alloc(12), first: 7, last: 9, values: some },
    LogError,
    readRecord,
    ({ id, first, values }) => packRecord(id, first, values),
  ),
  'log-file': {
    seeds: () => [Buffer.concat(some.map((record, at) => packFrame({ number: at + 1, log: 'name', record })))],
    check(input) {
      // Nothing gets past a wrong checksum.
      if (input.length >= 8) input.writeUInt32BE(crc32(input.subarray(8, input.readUInt32BE(0))), 4);
      return [...unpackFrames(input)];
    },
  },
  'log-page': exact<ReturnType<typeof readPage>>(
    { first: 1, values: some },
    RangeError,
    readPage,
    ({ first, values }) => packPage(first, values),
  ),
  'stream-message': {
    seeds: () => [encodeFrame({ producer: 'p', first: 1, isEnd: false, events })],
    check: checkStreamMessage,
  },
  'stream-messages': exact<Buffer[]>(some, RangeError, split, joined),
  'batch-block': { seeds: blocks, check: checkBlock },
};
