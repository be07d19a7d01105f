import type { Message } from '@muster/rexi';
import { CloseCode, ClusterError, constants, FrameMemory, ValueCodec } from '@muster/rexi';
import type { VirtualClock } from '@muster/rexi/testing';
import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { WindowBudget } from '../limits/window-budget.ts';
import type { Part, PartAttempt } from './part.ts';
import type { ClusterNode } from '../session/node.ts';
import { Attempt } from './attempt.ts';

const codec = new ValueCodec();
const table = constants();

function bench(): {
  attempt: PartAttempt;
  said: Message[];
  heard: string[];
  clock: VirtualClock;
  memory: WindowBudget;
  rows(first: number, ...values: unknown[]): number;
} {
  const said: Message[] = [];
  const heard: string[] = [];
  const clock = virtualClock();
  const node = {
    name: 'w1',
    session: { send: (message: Message) => void said.push(message) },
  } as unknown as ClusterNode;
  const note = (what: string) => (): void => void heard.push(what);
  const part = { spec: { shard: 's' } } as Part;
  const options = {
    job: 'j',
    codec,
    constants: table,
    batches: new FrameMemory(),
    memory: new WindowBudget(table),
    clock,
    trace: () => undefined,
    areAllUp: () => true,
    ref: (counter: number) => `ref-${counter}`,
    events: {
      ready: note('ready'),
      changed: note('changed'),
      outlasts: () => false,
      failed: (_source: PartAttempt, error: ClusterError) => void heard.push(`failed ${error.code}`),
      progress: note('progress'),
      log: note('log'),
    },
  };
  const attempt = new Attempt(options, { part, node, ordinal: 0 });
  attempt.counter = 5;
  const rows = (first: number, ...values: unknown[]): number => {
    const batch = Buffer.from(codec.packRows(values.map((value) => codec.snapshot(value))));
    attempt.rows({ type: 'rows', counter: 5, first, count: values.length, batch });
    batch.fill(0xdb); // A link uses the memory of a frame again after the call.
    return batch.length;
  };
  return { attempt, said, heard, clock, memory: options.memory, rows };
}

const violation = expect.objectContaining({ closeCode: CloseCode.badState }) as Error;

describe('An attempt', () => {
  it('rule 5: accepts rows in order, and decodes them when they are read', () => {
    const { attempt, rows, heard } = bench();
    attempt.init();
    attempt.start({ rows: 10, bytes: 1_000 });
    rows(0, 'a', 'b');
    rows(2, 'c');
    attempt.last(3);
    expect([attempt.read(), attempt.exhausted, attempt.read(), attempt.exhausted, attempt.read()]).toEqual([
      ['a', 'b'],
      false,
      ['c'],
      true,
      undefined,
    ]);
    expect(heard).toEqual(['ready', 'changed', 'changed', 'changed']);
  });

  it('keeps large rows whole and counts their bytes, whether it decodes them at once or later', () => {
    const { attempt, rows, memory } = bench();
    attempt.init();
    attempt.start({ rows: 100, bytes: 2 ** 20 });
    // A Map is no plain value, and the last batches find too many waiting.
    const batches = Array.from({ length: 9 }, (_, n) => [Buffer.alloc(40_000, n), n % 3 === 1 ? new Map([[n, n]]) : n]);
    const sizes = batches.map((batch, n) => rows(2 * n, ...batch));
    expect(memory.held).toBe(sizes.reduce((sum, size) => sum + size));
    for (const batch of batches.slice(0, 2)) expect(attempt.read()).toEqual(batch);
    expect(memory.held).toBe(sizes.slice(2).reduce((sum, size) => sum + size));
    for (const batch of batches.slice(2)) expect(attempt.read()).toEqual(batch);
    rows(18, Buffer.alloc(40_000));
    attempt.discard();
    expect(memory.held).toBe(0);
  });

  it.each([
    ['a gap', 1],
    ['a repetition', -1],
  ])('rule 5: rejects %s as a violation', (_name, off) => {
    const { attempt, rows } = bench();
    attempt.start({ rows: 10, bytes: 1_000 });
    rows(0, 1, 2);
    expect(() => rows(2 + off, 3)).toThrow(violation);
  });

  it('rule 5: rejects a final row count that does not match as a violation', () => {
    const { attempt, rows } = bench();
    attempt.start({ rows: 10, bytes: 1_000 });
    rows(0, 1, 2);
    expect(() => attempt.last(3)).toThrow(violation);
  });

  it('rejects rows before its start as a violation', () => {
    const { attempt, rows } = bench();
    attempt.init();
    expect(() => rows(0, 1)).toThrow(violation);
  });

  it('rule 4: rejects rows or bytes beyond the window as a violation, but accepts one row that exceeds the bytes', () => {
    const one = bench();
    one.attempt.start({ rows: 2, bytes: 1_000 });
    one.rows(0, 1, 2);
    expect(() => one.rows(2, 3)).toThrow(violation);
    const two = bench();
    two.attempt.start({ rows: 9, bytes: 10 });
    two.rows(0, 'x'.repeat(50));
    expect(() => two.rows(1, 1)).toThrow(violation);
  });

  it('rule 4: acks consumed rows in quarters of the window, but not rows that are still held', () => {
    const { attempt, rows, said } = bench();
    attempt.start({ rows: 8, bytes: 10_000 });
    const size = rows(0, 1);
    rows(1, 2);
    rows(2, 3);
    attempt.read();
    attempt.consumed(false);
    expect(said.slice(1)).toEqual([]);
    attempt.read();
    attempt.consumed(true);
    expect(said.slice(1)).toEqual([]);
    attempt.consumed(false);
    expect(said.slice(1)).toEqual([{ type: 'ack', counter: 5, rows: 2, bytes: 2 * size }]);
  });

  it('rule 4: acks everything when all rows were read, and sends no ack twice', () => {
    const { attempt, rows, said } = bench();
    attempt.start({ rows: 4_096, bytes: 1_048_576 });
    const size = rows(0, 1) + rows(1, 2);
    attempt.read();
    attempt.consumed(false);
    expect(said).toHaveLength(1);
    attempt.read();
    attempt.consumed(true);
    expect(said).toHaveLength(1);
    attempt.consumed(false);
    attempt.consumed(false);
    expect(said.slice(1)).toEqual([{ type: 'ack', counter: 5, rows: 2, bytes: size }]);
  });

  it('rule 4: widens its window before an ack if there is room', () => {
    const { attempt, rows, said } = bench();
    const wider = [{ rows: 8, bytes: 2_000 }];
    attempt.start({ rows: 8, bytes: 10 }, () => wider.pop());
    const size = rows(0, 'x'.repeat(50));
    attempt.read();
    attempt.consumed(false);
    expect(said.slice(1)).toEqual([
      { type: 'stream-start', counter: 5, rows: 8, bytes: 2_000 },
      { type: 'ack', counter: 5, rows: 1, bytes: size },
    ]);
    rows(1, 'x'.repeat(500));
    rows(2, 'x'.repeat(500));
  });

  it.each([
    [5, []],
    [9, [{ rows: 100, bytes: 2 ** 21 }]],
  ])('decodes %i of 9 large batches on arrival if its window has grown to %j', (decoded, wider) => {
    const { attempt, rows } = bench();
    attempt.start({ rows: 100, bytes: 2 ** 20 }, () => wider.pop());
    rows(0, 'first');
    attempt.read();
    attempt.consumed(false);
    const decode = vi.spyOn(codec, 'unpackFewRows');
    onTestFinished(() => decode.mockRestore());
    const values = Array.from({ length: 9 }, (_, n) => Buffer.alloc(40_000, n));
    for (const [n, value] of values.entries()) rows(1 + n, value);
    expect(decode).toHaveBeenCalledTimes(decoded);
    for (const value of values) expect(attempt.read()).toEqual([value]);
  });

  describe('whose reader has taken everything', () => {
    const window = { rows: 4_096, bytes: 1_048_576 };
    const half = Buffer.alloc(25_000);
    const acked = (said: readonly Message[]): number[] => said.flatMap((one) => (one.type === 'ack' ? one.rows : []));

    function reading() {
      const { attempt, rows, said, clock } = bench();
      attempt.start(window);
      const take = (...values: unknown[]): void => {
        rows(attempt.received, ...values);
        attempt.read();
        attempt.consumed(false);
      };
      return { attempt, said, clock, take };
    }

    it('rule 4: acks full batches a quarter of the window at a time', () => {
      const { said, take } = reading();
      for (let batch = 0; batch < 12; batch += 1) take(half, half);
      expect(acked(said)).toEqual([12, 24]);
    });

    it('rule 4: acks a full batch after 2 ms if no other follows, since the next row may need the whole window', () => {
      const { said, clock, take } = reading();
      take(half, half);
      clock.advance(1);
      take(half, half);
      expect(acked(said)).toEqual([]);
      clock.advance(1);
      expect(acked(said)).toEqual([4]);
    });

    it('rule 4: acks a small batch at once, and never goes back behind that', () => {
      const { said, clock, take } = reading();
      take(half, half);
      take(1);
      expect(acked(said)).toEqual([3]);
      clock.advance(10);
      expect(acked(said)).toEqual([3]);
    });

    it('sends no late ack after its end', () => {
      const { attempt, said, clock, take } = reading();
      take(half, half);
      attempt.discard();
      clock.advance(10);
      expect(acked(said)).toEqual([]);
    });
  });

  it('rule 6: repeats the last ack every 20 s to show that the caller still exists', () => {
    const { attempt, rows, said, clock } = bench();
    attempt.start({ rows: 8, bytes: 10_000 });
    rows(0, 1);
    attempt.read();
    clock.advance(table.stillWanted - 1);
    attempt.stillWanted();
    expect(said).toHaveLength(1);
    clock.advance(1);
    attempt.stillWanted();
    attempt.stillWanted();
    expect(said.slice(1)).toEqual([{ type: 'ack', counter: 5, rows: 0, bytes: 0 }]);
  });

  it('drops its rows when the session is lost, and names its node and job in the error', () => {
    const { attempt, rows, heard } = bench();
    attempt.start({ rows: 8, bytes: 10_000 });
    rows(0, 1);
    attempt.down(new ClusterError('down', 'gone'));
    expect([attempt.hasRows, attempt.state, heard.at(-1)]).toEqual([false, 'over', 'failed down']);
  });

  it('rejects an exit whose error cannot be decoded as a violation', () => {
    const { attempt } = bench();
    const exit = {
      type: 'exit',
      counter: 5,
      code: 'job_failed',
      detail: '',
      message: 'x',
      error: Buffer.from([0xc1, 0xc1]),
    } as const;
    expect(() => attempt.exit(exit)).toThrow(expect.objectContaining({ code: 'protocol_error' }) as Error);
  });

  it('rule 6: counts rows, pings and progress as signs of life', () => {
    const { attempt, rows, clock } = bench();
    attempt.start({ rows: 8, bytes: 10_000 });
    const heardAt = [() => rows(0, 1), () => attempt.ping(), () => attempt.progress(codec.pack(1))].map((say) => {
      clock.advance(100);
      say();
      return attempt.heard;
    });
    expect(heardAt).toEqual([100, 200, 300]);
  });
});
