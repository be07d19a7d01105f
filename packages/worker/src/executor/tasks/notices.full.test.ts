import { virtualClock } from '@muster/base/testing';
import { ClusterError, ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { NoticeRelay } from '../../pool/notice-relay.ts';
import { InvalidMessage } from '../../wire/inbox.ts';
import type { Notice } from '../../wire/notice.ts';
import {
  checkNotice,
  maxBytesPerLine,
  maxLines,
  packLine,
  packProgress,
  maxProgressBytes,
  sizeOf,
} from '../../wire/notice.ts';
import { Notices } from './notices.ts';

const codec = new ValueCodec();
const line = (text: string): Uint8Array => packLine(codec, text);
const messages = ({ lines }: Notice): string[] =>
  lines.map((packed) => (codec.unpack(packed) as { message: string }).message);

class Rig {
  readonly sent: Notice[] = [];
  readonly notices: Notices;
  #ends: (() => void)[] = [];

  constructor() {
    this.notices = new Notices({
      codec,
      send: (notice) => this.sent.push(notice),
      atEnd: (run) => this.#ends.push(run),
    });
  }

  endTurn(): void {
    for (const run of this.#ends.splice(0)) run();
  }

  get last(): Notice {
    return this.sent.at(-1) as Notice;
  }
}

/** A rig with one unconfirmed notice. */
function busy(): Rig {
  const rig = new Rig();
  rig.notices.ping();
  rig.endTurn();
  return rig;
}

describe('Notices of a job', () => {
  it('are sent together at the end of the tick', () => {
    const { notices, sent, endTurn } = bound(new Rig());
    notices.ping();
    notices.progress(codec.pack(1));
    notices.log(line('a'));
    expect(sent).toEqual([]);
    endTurn();
    expect(sent).toEqual([{ ping: true, value: codec.pack(1), lines: [line('a')] }]);
  });

  it('wait for a confirmation, then the newest progress, one ping and all lines are sent', () => {
    const rig = busy();
    for (let i = 0; i < 100; i += 1) {
      rig.notices.ping();
      rig.notices.progress(codec.pack(i));
    }
    for (const text of ['a', 'b']) rig.notices.log(line(text));
    rig.endTurn();
    expect(rig.sent).toHaveLength(1);
    rig.notices.confirm(true);
    rig.endTurn();
    expect(rig.sent).toHaveLength(2);
    expect(rig.last).toEqual({ ping: true, value: codec.pack(99), lines: [line('a'), line('b')] });
  });

  it('are not repeated after a confirmation', () => {
    const rig = busy();
    rig.notices.confirm(true);
    rig.endTurn();
    expect(rig.sent).toHaveLength(1);
  });

  it('keep the first lines up to the limit, and report the number of dropped ones', () => {
    const rig = busy();
    for (let i = 0; i < maxLines + 3; i += 1) rig.notices.log(line(`line ${i}`));
    rig.notices.confirm(true);
    rig.endTurn();
    const heard = messages(rig.last);
    expect(heard).toHaveLength(maxLines + 1);
    expect(heard.slice(-2)).toEqual([`line ${maxLines - 1}`, '3 lines dropped']);
    expect(codec.unpack(rig.last.lines.at(-1) as Uint8Array)).toMatchObject({ fields: { dropped: 3 } });
  });

  it('use no more memory than a few long lines and one progress', () => {
    const rig = busy();
    for (let i = 0; i < 10_000; i += 1) {
      rig.notices.log(line('x'.repeat(60_000)));
      rig.notices.progress(codec.pack(i));
    }
    rig.notices.confirm(true);
    rig.endTurn();
    expect(messages(rig.last).at(-1)).toBe('9996 lines dropped');
    expect(sizeOf(rig.last)).toBeLessThan(257 * 1024);
  });

  it('that were refused are sent again before newer ones, except for an older progress', () => {
    const rig = new Rig();
    rig.notices.progress(codec.pack('old'));
    rig.notices.log(line('a'));
    rig.endTurn();
    rig.notices.progress(codec.pack('new'));
    rig.notices.log(line('b'));
    rig.notices.confirm(false);
    rig.endTurn();
    expect(rig.last).toEqual({ ping: false, value: codec.pack('new'), lines: [line('a'), line('b')] });
  });

  it('that are refused repeatedly use no more memory', () => {
    const rig = busy();
    for (let i = 0; i < 5; i += 1) {
      for (let n = 0; n < 1_000; n += 1) rig.notices.log(line('many'));
      rig.notices.confirm(false);
      rig.endTurn();
      expect(rig.last.lines.length).toBeLessThanOrEqual(maxLines + 1);
    }
  });

  it('are sent before the end without waiting, and never after it', () => {
    const rig = busy();
    rig.notices.progress(codec.pack('last'));
    rig.notices.close();
    expect(rig.last.value).toEqual(codec.pack('last'));
    rig.notices.ping();
    rig.notices.confirm(true);
    rig.endTurn();
    expect(rig.sent).toHaveLength(2);
  });
});

describe('Notices of a job that does not yield', () => {
  /** The executor's side and the agent's, and a receiver that confirms when the test says so. */
  function relayed() {
    const clock = virtualClock(0);
    const heard: Notice[] = [];
    const relay = new NoticeRelay({
      send: (_task, notice) => heard.push(notice),
      noted: (_task, taken) => notices.confirm(taken),
    });
    const send = (notice: Notice, more?: object): void => {
      if (!relay.add({ type: 'notice', task: 1, ...notice, ...more })) heard.push(notice);
    };
    const notices = new Notices({
      codec,
      send: (notice, dropped) => send(notice, { dropped }),
      atEnd: () => undefined,
      early: { clock, isOpen: () => true, send: (notice, dropped) => send(notice, { early: true, dropped }) },
    });
    return { clock, heard, relay, notices };
  }

  it('leave when they are made, and wait for confirmations in the agent', () => {
    const { heard, relay, notices } = relayed();
    for (const step of [1, 2, 3]) {
      notices.log(line(`step ${step}`));
      notices.progress(codec.pack(step));
    }
    expect(heard).toHaveLength(1);
    relay.confirm(1, true);
    expect(heard.flatMap(messages)).toEqual(['step 1', 'step 2', 'step 3']);
    expect(heard.at(-1)?.value).toEqual(codec.pack(3));
  });

  it('keep their order in a flood, and every line arrives or is counted', () => {
    const { clock, heard, relay, notices } = relayed();
    for (let n = 0; n < 100_000; n += 1) {
      notices.log(line(String(n)));
      if (n % 20 === 0) clock.advance(1);
    }
    notices.close();
    relay.close(1);
    const all = heard.flatMap(messages);
    const numbers = all.map(Number).filter(Number.isInteger);
    const dropped = all.filter((text) => text.endsWith('dropped')).map((text) => Number.parseInt(text));
    expect(numbers).toEqual(numbers.toSorted((a, b) => a - b));
    expect(numbers.length).toBeLessThan(5 * maxLines);
    expect(dropped.reduce((sum, count) => sum + count, numbers.length)).toBe(100_000);
  });
});

describe('Notices of an aborted job', () => {
  it('are dropped, whether they wait for the end of the tick or come later', () => {
    const rig = new Rig();
    rig.notices.log(line('on its way'));
    rig.notices.abort();
    rig.endTurn();
    rig.notices.ping();
    rig.notices.confirm(false);
    rig.endTurn();
    expect(rig.sent).toEqual([]);
  });

  it('that were unconfirmed are not repeated after a refusal', () => {
    const rig = busy();
    rig.notices.abort();
    rig.notices.confirm(false);
    rig.endTurn();
    expect(rig.sent).toHaveLength(1);
  });
});

describe('The maximum size', () => {
  it('of a progress is 2 MiB; a larger one is refused with the limit', () => {
    expect(packProgress(codec, 'x'.repeat(maxProgressBytes - 6)).packed).toHaveLength(maxProgressBytes);
    const tooMuch = (): unknown => packProgress(codec, 'x'.repeat(maxProgressBytes));
    expect(tooMuch).toThrow(ClusterError);
    expect(tooMuch).toThrow(/2097158 bytes, but at most 2097152 are allowed/);
  });

  it.each([
    ['message', packLine(codec, '€'.repeat(100_000))],
    ['message that is larger than any value', packLine(codec, 'x'.repeat(20_000_000), { a: 1 })],
    ['field', packLine(codec, 'hello', { text: 'x'.repeat(100_000) })],
  ])('of a line is 64 KiB; one with a longer %s is truncated, with its original size', (_what, packed) => {
    expect(packed.length).toBeLessThanOrEqual(maxBytesPerLine);
    const { message, fields } = codec.unpack(packed) as { message: string; fields: { clipped: number } };
    expect(message.endsWith('…')).toBe(true);
    expect(fields.clipped).toBeGreaterThan(maxBytesPerLine);
  });
});

describe('An executor that sends', () => {
  const none = new Uint8Array(0);
  it.each([
    ['a progress beyond its limit', { ping: false, lines: [], value: new Uint8Array(maxProgressBytes + 1) }],
    ['a notice without anything in it', { ping: false, lines: [], value: none }],
    ['a line beyond its limit', { ping: false, lines: [new Uint8Array(maxBytesPerLine + 1)], value: none }],
  ])('%s is detected', (_what, notice) => {
    expect(() => checkNotice(notice)).toThrow(InvalidMessage);
  });

  it.each([
    ['a progress', { ping: false, lines: [], value: Uint8Array.of(1, 2, 3) }],
    ['a line', { ping: false, lines: [Uint8Array.of(0x10, 0xc1)], value: none }],
  ])('%s that cannot be decoded is detected', (_what, notice) => {
    expect(() => checkNotice(notice)).toThrow(/The value was rejected/);
  });
});

function bound(rig: Rig): { notices: Notices; sent: Notice[]; endTurn: () => void } {
  return { notices: rig.notices, sent: rig.sent, endTurn: () => rig.endTurn() };
}

it.each([
  ['items', Array.from({ length: 1_100_000 }, () => 0)],
  ['bytes', new Uint8Array(20_000_000)],
])('A line whose fields have more %s than any value keeps its message', (_, field) => {
  expect(codec.unpack(packLine(codec, 'hello', { field }))).toEqual({ message: 'hello…', fields: { clipped: true } });
});
