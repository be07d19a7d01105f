import { u32 } from '@muster/rexi';
import { expect, it } from 'vitest';
import { Inbox } from './inbox.ts';
import { Outbox } from './outbox.ts';
import type { Capability, FromExecutor, ToExecutor } from './messages.ts';
import type { MessageCodec } from './message-codec.ts';
import { agentCodec, executorCodec, since, messageCodec } from './message-codec.ts';

const text = (value: string): Uint8Array => Buffer.from(value);

/** Each message as written by the first release (c64b955). Lines can be added, but never changed. */
const toExecutor: readonly (readonly [ToExecutor, string])[] = [
  [
    { type: 'init', jobs: 'file:///j.mjs', node: 'a', dataDir: '/d', imprint: '/i', anew: true },
    '00000024000000000d66696c653a2f2f2f6a2e6d6a730000000161000000022f64000000022f6901',
  ],
  [
    {
      type: 'run',
      task: 1,
      alone: true,
      inlineUpTo: 9,
      trace: { traceparent: 't' },
      actor: 2,
      timeLeft: 1.5,
      job: 'j',
      ref: 'r',
      shard: text('s'),
      args: text('args'),
    },
    '0000003d010000000000010101000000090100000001740000000000000000010000000000023ff8000000000000000000016a0000000172000000017361726773',
  ],
  [{ type: 'start', task: 1, rows: 2, bytes: 3 }, '0000001302000000000001000000000002000000000003'],
  [{ type: 'credit', task: 1, rows: 2, bytes: 3 }, '0000001303000000000001000000000002000000000003'],
  [{ type: 'abort', task: 1, reason: 'why' }, '0000000e0400000000000100000003776879'],
  [{ type: 'answer', request: 7, ok: true, payload: text('p') }, '0000000705000000070170'],
  [{ type: 'noted', task: 1, taken: true }, '000000080600000000000101'],
];

const fromExecutor: readonly (readonly [FromExecutor, string])[] = [
  [{ type: 'loaded', jobs: '[]', unkept: '' }, '0000000b00000000025b5d00000000'],
  [{ type: 'broken', message: 'm', stack: 's' }, '0000000b01000000016d0000000173'],
  [{ type: 'taken', task: 1 }, '0000000702000000000001'],
  [{ type: 'rows', task: 1, count: 2, batch: text('rows') }, '0000000f0300000000000100000002726f7773'],
  [{ type: 'rowKeys', task: 1, keys: ['k'] }, '000000100400000000000100000001000000016b'],
  [{ type: 'parked', task: 1, rows: 2, bytes: 3 }, '0000001305000000000001000000000002000000000003'],
  [{ type: 'reply', task: 1, keys: ['k'], value: text('v') }, '000000110600000000000100000001000000016b76'],
  [{ type: 'last', task: 1, keys: [], value: text('v') }, '0000000c070000000000010000000076'],
  [
    { type: 'failed', task: 1, code: 'c', detail: 'd', message: 'm', error: text('e') },
    '000000170800000000000100000001630000000164000000016d65',
  ],
  [{ type: 'stopped', task: 1 }, '0000000709000000000001'],
  [
    { type: 'notice', task: 1, ping: true, lines: [text('l')], value: text('v') },
    '000000120a0000000000010100000001000000016c76',
  ],
  [
    { type: 'request', task: 1, request: 7, operation: 'o', payload: text('p') },
    '000000110b00000000000100000007000000016f70',
  ],
  [{ type: 'printed', task: 1, lines: 4 }, '0000000b0c00000000000100000004'],
  [{ type: 'fit', verdict: 'forked', why: 'w' }, '000000070d010000000177'],
];

function written<W>(by: MessageCodec<W>, words: readonly W[]): Buffer {
  const parts: Uint8Array[] = [];
  const write = (part: Uint8Array): boolean => parts.push(part) > 0;
  const outbox = new Outbox({ cork: () => undefined, uncork: () => undefined, write }, () => undefined);
  for (const word of words) by.write(outbox, word);
  outbox.flush();
  return Buffer.concat(parts);
}

function read<W>(by: MessageCodec<W>, bytes: Buffer): W[] {
  const words: W[] = [];
  new Inbox(2 ** 20, (type, fields) => words.push(by.read(type, fields))).push(bytes);
  return words;
}

function holds<W extends object>(by: MessageCodec<W>, golden: readonly (readonly [W, string])[]): void {
  for (const [word, hex] of golden) {
    expect(read(by, Buffer.from(hex, 'hex'))).toEqual([word]);
    // Messages before the capabilities are known may contain additional data, which the first release ignores.
    const bytes = written(by, [word]).toString('hex');
    if ('jobs' in word) expect(bytes.slice(8)).toMatch(new RegExp(`^${hex.slice(8)}(00)*$`));
    else expect(bytes).toBe(hex);
  }
}

it('An agent of the first release and its executors write and read each message unchanged', () => {
  holds(agentCodec, toExecutor);
  holds(executorCodec, fromExecutor);
});

interface Hello {
  readonly type: 'hello';
  readonly mood?: number | undefined;
  readonly count: number;
  readonly value: Uint8Array;
}
interface Wave {
  readonly type: 'wave';
}

const later = 'later' as Capability;
const between = (...common: string[]): MessageCodec<Hello | Wave> =>
  messageCodec<Hello | Wave>(
    {
      hello: { fields: { mood: since(later, u32), count: u32 }, payload: 'value' },
      wave: { since: later, fields: {} },
    },
    new Set(common),
  );

it('A field and a message with a capability are only sent if both sides have it', () => {
  const words: (Hello | Wave)[] = [{ type: 'wave' }, { type: 'hello', mood: 5, count: 1, value: text('v') }];
  expect(read(between('later'), written(between('later'), words))).toEqual(words);
  expect(read(between(), written(between(), words))).toEqual([{ type: 'hello', count: 1, value: text('v') }]);
  expect(() => read(between(), written(between('later'), [{ type: 'wave' }]))).toThrow('unknown type');
});
