import assert from 'node:assert/strict';
import fc from 'fast-check';
import {
  ClusterError,
  errorHook,
  firstRows,
  guard,
  ProtocolError,
  shardPartOf,
  storedPart,
  ValueCodec,
  valueLimits,
} from '@muster/rexi';
import { anyValue } from '../../../packages/rexi/test/arbitraries.ts';
import { Malformed, naiveDecode, naiveParse } from '../../../packages/rexi/test/naive-decoder.ts';
import { readAddress } from '../../../features/actor/src/node/agent/address.ts';
import { readExit } from '../../../features/actor/src/node/define/commands.ts';
import { attempt, rejected, same, samples, type Targets } from '../target.ts';

/** One codec for the whole run, because its tables are under test too. */
const codec = new ValueCodec();
const tight = new ValueCodec({ limits: { depth: 4, items: 100, keyBytes: 8, bytes: 400 } });
const ofErrors = new ValueCodec({ refs: errorHook({ encode: () => undefined, decode: (key) => key }) });

const errors = [
  Object.assign(new TypeError('wrong', { cause: { at: 1 } }), { stack: 'here', code: 'E', status: 404 }),
  Object.assign(new AggregateError([1, 'two'], 'all'), { stack: '' }),
];

function checkValue(reader: ValueCodec, input: Buffer): void {
  const parsed = attempt(Malformed, () => naiveParse(input, reader.limits));
  const guarded = attempt(ProtocolError, () => guard(input, reader.limits));
  assert.equal(guarded === rejected, parsed === rejected, 'the guard and the naive decoder disagree');
  const plain = attempt(Malformed, () => naiveDecode(input, reader.limits));
  const value = attempt(ProtocolError, () => reader.unpack(input));
  assert.equal(value === rejected, plain === rejected, 'only one of the decoders accepts it');
  if (plain === rejected || plain.sloppy) return;
  // The naive decoder only describes errors.
  if (!input.includes('error')) same(value, plain.value, 'the decoders read different values');
  const packed = attempt(ClusterError, () => codec.pack(value));
  if (packed === rejected) return;
  same(codec.unpack(packed), value, 'it is another value after another trip');
  assert.ok(packed.equals(codec.packSnapshot(codec.snapshot(value))), 'the writers disagree');
}

function checkRows(input: Buffer): void {
  const count = input[1] === 0xdc ? (input[3] ?? 0) : (input[1] ?? 0) & 0x0f;
  const parsed = attempt(Malformed, () => naiveParse(input, valueLimits, count));
  const rows = attempt(ProtocolError, () => codec.unpackRows(input, count));
  if (parsed === rejected) return assert.equal(rows, rejected, 'only the naive decoder rejects it');
  if (input[0] === 0x10 && !parsed.sloppy) same(rows, parsed.value, 'the decoders read different rows');
  if (rows === rejected || count < 2 || parsed.sloppy) return;
  same(codec.unpackRows(firstRows(input, count - 1), count - 1), rows.slice(0, -1), 'the first rows differ');
}

const packed = (seed: number): Buffer[] =>
  [...samples(anyValue, seed, 500), ...errors].map((value) => codec.pack(value));

export const values: Targets = {
  value: { seeds: packed, check: (input) => checkValue(codec, input) },
  'value-at-limits': { seeds: packed, check: (input) => checkValue(tight, input) },
  'small-value': {
    seeds: (seed) => samples(fc.jsonValue({ maxDepth: 2 }), seed).flatMap((value) => codec.packPlain(value) ?? []),
    check: (input) => checkValue(codec, input),
  },
  rows: {
    seeds: (seed) =>
      samples(fc.array(fc.oneof(anyValue, fc.record({ id: fc.nat(), name: fc.string() }))), seed).map((rows) =>
        codec.packRows(rows.map((row) => codec.snapshot(row))),
      ),
    check: checkRows,
  },
  'shard-part': {
    seeds: (seed) =>
      samples(fc.oneof(fc.integer(), fc.string()), seed).map((id) => codec.pack(storedPart(id, [0, 1], 300))),
    check: (input) => assert.doesNotThrow(() => shardPartOf(input)),
  },
  'cluster-error': {
    seeds: () => [
      codec.pack({ name: 'JobError', code: 'job_failed', text: 'no', job: 'a', shard: 1, cause: errors[0] }),
    ],
    check(input) {
      // The error is base64 inside a ref, where changes of single bytes would get nowhere.
      const refs = { encode: () => `!${input.toString('base64')}`, decode: () => undefined };
      attempt(ProtocolError, () => ofErrors.unpack(new ValueCodec({ refs }).pack(new WeakMap())));
    },
  },
  'actor-address': {
    seeds: () =>
      [{ actor: 'a' }, { actor: '\ufeffa' }, { kind: 'k', key: 'a', reason: 'r' }].map((value) => codec.pack(value)),
    check(input) {
      attempt(ClusterError, () => readAddress(input, 'kind.handler'));
      attempt(ProtocolError, () => readExit(input));
    },
  },
};
