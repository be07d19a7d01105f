import type { LongRun } from '@muster/rexi/testing';

const lengths = '00 01 3f 40 7f 80 ff 0000 ffff 7fff 0100 00000000 ffffffff 7fffffff 80000000 ffffff7f 00010000';
const tokens = 'd47240 d47241 d47300 d40000 d4ffff c1 c4 c7 d9 dc de cb cf a100 81a100 efbbbf eda080 c080';
const keys = '__proto__ \0__proto__ \0\ufeff constructor toString __keys__ object map error utf16'.split(' ');
const syntax = ['null', '[]', '{}', '-1', '1e9', '0.5', '"', '%', '%ff', ', ', '\n', '&#', ';', 'true', '999999999'];

/** Bytes that have a meaning in some format. */
const words = [
  ...`${lengths} ${tokens}`.split(' ').map((hex) => Buffer.from(hex, 'hex')),
  ...[...keys, ...syntax].map((text) => Buffer.from(text)),
  ...keys.map((key) => Buffer.of(0xa0 + Buffer.byteLength(key), ...Buffer.from(key))),
];

const maxBytes = 16_384;

/** Changes a copy of the input in one to four places. `corpus`: where to take pieces from. */
export function mutate(input: Buffer, corpus: readonly Buffer[], life: LongRun): Buffer {
  let bytes = input;
  for (let left = 1 << life.int(3); left > 0; left -= 1) bytes = changed(bytes, life.pick(corpus), life);
  return bytes.subarray(0, maxBytes);
}

function changed(bytes: Buffer, other: Buffer, life: LongRun): Buffer {
  const at = life.int(bytes.length + 1);
  const span = 1 + life.int(1 << life.int(7));
  const put = (removed: number, piece: Uint8Array): Buffer =>
    Buffer.concat([bytes.subarray(0, at), piece, bytes.subarray(at + removed)]);
  const word = life.pick(words);
  switch (life.int(10)) {
    case 0:
      return put(1, Buffer.of((bytes[at] ?? 0) ^ (1 << life.int(8))));
    case 1:
      return put(1, Buffer.of((bytes[at] ?? 0) + life.int(9) - 4));
    case 2:
      return put(life.int(2), Buffer.of(life.int(256)));
    case 3:
      return put(word.length, word);
    case 4:
      return put(life.int(2) * span, word);
    case 5:
      return put(span, Buffer.of());
    case 6:
      return put(Infinity, other.subarray(life.int(2) === 0 ? other.length : life.int(other.length)));
    case 7: {
      const piece = bytes.subarray(at, at + span);
      return put(0, Buffer.alloc(piece.length << life.int(8), piece.length > 0 ? piece : 0));
    }
    default: {
      const piece = other.subarray(life.int(other.length)).subarray(0, span);
      return put(life.int(2) * piece.length, piece);
    }
  }
}
