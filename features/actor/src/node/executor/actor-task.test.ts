import { ValueCodec, valueLimits } from '@muster/rexi';
import type { VirtualClock } from '@muster/rexi/testing';
import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { actor } from '../define/actor.ts';
import {
  entryKinds,
  packEntry,
  packPage,
  pieceBytes,
  readEntry,
  type JournalEntry,
} from '../agent/journal/journal-entry.ts';
import { SnapshotWriter } from '../agent/snapshots/snapshot-writer.ts';
import { overdue } from '../define/commands.ts';
import { loadJobs } from '../../../../../packages/muster/src/node/load-jobs.ts';
import { Runtime } from '../../../../../packages/worker/src/executor/runtime.ts';
import { TickScheduler } from '../../../../../packages/worker/src/executor/tick-scheduler.ts';
import type { FromExecutor } from '../../../../../packages/worker/src/wire/messages.ts';

const codec = new ValueCodec();
const nothing = new Uint8Array(0);
/** The number of the actor's own task. */
const life = 1;

/** The runtime of an executor with one actor. The test sends the agent's messages. */
class Bench {
  readonly clock: VirtualClock = virtualClock();
  readonly said: FromExecutor[] = [];
  readonly #runtime: Runtime;

  constructor(kind: object) {
    this.#runtime = new Runtime({
      node: 'n',
      dataDir: '/nowhere',
      clock: this.clock,
      tick: new TickScheduler(this.clock),
      jobs: loadJobs({ a: kind }),
      quiet: { check: () => undefined },
      lazyValues: undefined,
      send: (message) => void this.said.push(message),
      congested: () => false,
    });
  }

  tell(job: string, task: number, args?: unknown): Promise<void> {
    return this.tellPacked(job, task, codec.pack(args));
  }

  async tellPacked(job: string, task: number, args: Uint8Array): Promise<void> {
    const common = { type: 'run', alone: false, timeLeft: -1, ref: 'r', shard: nothing } as const;
    const to = task === life ? {} : { actor: life };
    this.#runtime.handle({ ...common, job, task, args, ...to });
    await this.clock.settle();
  }

  /** Starts a durable actor with an empty log. */
  async begin(): Promise<void> {
    await this.tell('a', life, { key: 'k' });
    for (const payload of [packPage(1, [packEntry(entryKinds.life)]), nothing]) await this.answer(payload);
  }

  /** The agent answers the last request. */
  async answer(payload: Uint8Array): Promise<void> {
    const asked = this.said.findLast((message) => message.type === 'request' && message.request > 0);
    if (asked?.type === 'request') this.#runtime.handle({ type: 'answer', request: asked.request, ok: true, payload });
    await this.clock.settle();
  }

  /** What was written to the log of a durable actor as parts of snapshots. */
  get parts(): JournalEntry[] {
    return this.said.flatMap((message) =>
      message.type === 'request' && message.operation === 'append' ? (readEntry(message.payload) ?? []) : [],
    );
  }

  /** The agent ends the actor. */
  async end(reason: string): Promise<void> {
    this.#runtime.handle({ type: 'abort', task: life, reason });
    await this.clock.settle();
  }

  /** The snapshots that were sent. */
  get snapshots(): unknown[] {
    return this.said.flatMap((message) =>
      message.type === 'request' && message.operation === 'snapshot' ? [codec.unpack(message.payload)] : [],
    );
  }

  /** Whether the process accepts no new jobs. */
  get isSpoiled(): boolean {
    return this.said.some((message) => message.type === 'fit' && message.verdict === 'spoiled');
  }

  /** The messages about a task as text. */
  of(task: number): string[] {
    return this.said.flatMap((message) => {
      if (!('task' in message) || message.task !== task) return [];
      if (message.type === 'request' && message.operation === 'watching') return [];
      if (message.type === 'reply') return `reply ${JSON.stringify(codec.unpack(message.value))}`;
      return message.type === 'failed' ? `failed ${message.code} ${message.detail}` : message.type;
    });
  }
}

describe('State that an earlier build wrote without the names of its fields', () => {
  /** `{ changes: [{ field62: 'new' }, { savedBy: 'Ann' }] }` */
  const damaged = Buffer.from('104092d4724091a76669656c643632a36e6577d4724191a773617665644279a3416e6e', 'hex');
  const counter = actor({
    durable: true,
    init: () => ({ count: 0 }),
    apply: (state, by: number) => void (state.count += by),
    snapshot: (state) => state,
    restore: (_key, state) => state,
    handlers: { count: (state) => state.count },
  });
  const events = packEntry(entryKinds.events, codec.pack([2, 3]));
  const snapshot = [
    packEntry(entryKinds.snapshotBegin),
    packEntry(entryKinds.snapshotPiece, damaged),
    packEntry(entryKinds.snapshotEnd),
  ];
  const failureOf = ({ said }: Bench): unknown => said.find((message) => message.type === 'failed')?.message;

  async function replayed(first: number, entries: readonly Uint8Array[]): Promise<Bench> {
    const bench = new Bench(counter);
    await bench.tell('a', life, { key: 'k' });
    for (const payload of [packPage(first, entries), nothing]) await bench.answer(payload);
    return bench;
  }

  it('is named as the cause if an actor cannot start from its snapshot', async () => {
    const options = { init: () => 0, snapshot: () => 0, restore: () => 0, handlers: { count: () => 0 } };
    const bench = new Bench(actor(options));
    await bench.tell('a', life, { key: 'k', snapshot: damaged });
    expect(failureOf(bench)).toMatch(/earlier build .* names of some fields\. Remove the snapshot/);
  });

  it('does not stop a durable actor whose log still has all events', async () => {
    const bench = await replayed(1, [packEntry(entryKinds.life), events, ...snapshot, events]);
    await bench.tell('a.count', 2);
    expect(bench.of(2)).toContain('reply 10');
  });

  it('is named as the cause if the log begins with such a snapshot, or has such events', async () => {
    expect(failureOf(await replayed(3, snapshot))).toMatch(
      /snapshot in the log .* earlier build .* events before it were removed/,
    );
    const entries = [packEntry(entryKinds.life), packEntry(entryKinds.events, damaged)];
    expect(failureOf(await replayed(1, entries))).toMatch(/events in the log .* earlier build .* another key/);
  });
});

let release = (): void => undefined;

/** Records its events in order. */
const diary = actor({
  init: (_key, ctx) => {
    const lines: string[] = [];
    ctx.after(10, () => lines.push('timer'));
    return lines;
  },
  args: { write: z.object({ line: z.string().toUpperCase() }) },
  handlers: {
    async write(lines, { line }) {
      return lines.push(line);
    },
    async read(lines) {
      return lines;
    },
    async wait(lines) {
      await new Promise<void>((resolve) => (release = resolve));
      lines.push('waited');
    },
  },
  trapExit: async (lines, { kind, key, reason }) => {
    await Promise.resolve();
    lines.push(`${kind}/${key}: ${reason}`);
    if (reason === 'crashed') throw new Error('not without it');
  },
  terminate: (lines, reason) => lines.push(reason),
});

describe('an actor in its executor', () => {
  it('gets the validated arguments of a handler, and no invalid ones', async () => {
    const b = new Bench(diary);
    await b.tell('a', life, { key: 'k' });
    await b.tell('a.write', 2, { line: 'one' });
    await b.tell('a.write', 3, { line: 1 });
    await b.tell('a.read', 4);
    expect([b.of(life), b.of(2)]).toEqual([['taken'], ['taken', 'reply 1']]);
    expect(b.of(3)).toEqual([expect.stringMatching(/^failed invalid_args \$\.line: .*string/)]);
    expect(b.of(4)).toEqual(['taken', 'reply ["ONE"]']);
  });

  it('runs its timers by the clock, and learns about the ends of other actors between two messages', async () => {
    const b = new Bench(diary);
    await b.tell('a', life, { key: 'k' });
    await b.tell('a.wait', 2);
    await b.clock.pass(9);
    await b.tell('a.$trap', 3, { kind: 'b', key: '1', reason: 'moved' });
    await b.clock.pass(1);
    await b.tell('a.read', 4);
    expect([b.of(2), b.of(3), b.of(4)]).toEqual([['taken'], [], []]);
    release();
    await b.clock.settle();
    expect(b.of(4)).toEqual(['taken', 'reply ["waited","b/1: moved","timer"]']);
  });

  it('reports its own work to the agent if its time is limited', async () => {
    const b = new Bench(actor({ ...diary.options, limits: { wall: 1_000 } } as never));
    await b.tell('a', life, { key: 'k' });
    await b.tell('a.read', 2);
    expect(b.of(life)).toEqual(['taken']);
    await b.tell('a.$trap', 3, { kind: 'b', key: '1', reason: 'moved' });
    await b.clock.pass(10);
    const own = b.said.flatMap((message) =>
      message.type === 'request' && message.operation === 'own' ? message.payload.length : [],
    );
    expect(own).toEqual([1, 0, 1, 0]);
  });

  it('reports errors of its trapExit, but not its result', async () => {
    const b = new Bench(diary);
    await b.tell('a', life, { key: 'k' });
    await b.tell('a.$trap', 2, { kind: 'b', key: '1', reason: 'moved' });
    await b.tell('a.$trap', 3, { kind: 'b', key: '1', reason: 'crashed' });
    expect([b.of(2), b.of(3)]).toEqual([
      ['taken', 'reply undefined'],
      ['taken', 'failed job_failed Error'],
    ]);
  });
});

describe('an actor that ends in a shared process', () => {
  /** What its hooks wait for, in the order of the calls, and why it was terminated. */
  class Slow {
    readonly waiting: (() => void)[] = [];
    readonly ended: string[] = [];
    readonly kind: object = actor({
      isolation: 'shared',
      stopMs: 200,
      snapshotMs: 10,
      init: async (key) => {
        if (key === 'slow') await this.#wait();
        return { count: 0 };
      },
      handlers: { add: async (state) => (state.count += 1) },
      concurrent: ['add'],
      snapshot: async ({ count }) => {
        await this.#wait();
        return count;
      },
      restore: (_key, count: number) => ({ count }),
      terminate: (_state, reason) => void this.ended.push(reason),
    });

    #wait(): Promise<void> {
      return new Promise((resolve) => void this.waiting.push(resolve));
    }
  }

  it('ends at once while it starts, and the result of its init is terminated', async () => {
    const slow = new Slow();
    const b = new Bench(slow.kind);
    await b.tell('a', life, { key: 'slow' });
    await b.end('moved');
    expect([b.of(life), slow.ended]).toEqual([['stopped'], []]);
    slow.waiting[0]?.();
    await b.clock.pass(1_000);
    expect([b.of(life), slow.ended, b.isSpoiled]).toEqual([['stopped'], ['moved'], false]);
  });

  it('does not affect existing jobs if its init never ends, but the process accepts no new ones', async () => {
    const b = new Bench(new Slow().kind);
    await b.tell('a', life, { key: 'slow' });
    await b.end('moved');
    await b.clock.pass(199);
    expect(b.isSpoiled).toBe(false);
    await b.clock.pass(1);
    expect(b.isSpoiled).toBe(true);
  });

  it('is abandoned after its time, logs that, and does nothing more', async () => {
    const slow = new Slow();
    const b = new Bench(slow.kind);
    await b.tell('a', life, { key: 'quick' });
    await b.end('closing');
    expect(b.of(life)).toEqual(['taken', 'heard']);
    await b.end(overdue);
    slow.waiting[0]?.();
    await b.clock.settle();
    expect([b.of(life), b.isSpoiled, slow.ended]).toEqual([['taken', 'heard', 'notice', 'stopped'], true, []]);
  });

  it('keeps its last state, even if an older snapshot takes longer', async () => {
    const slow = new Slow();
    const b = new Bench(slow.kind);
    await b.tell('a', life, { key: 'quick' });
    await b.clock.pass(10);
    await b.tell('a.add', 2);
    await b.end('closing');
    const [older, last] = slow.waiting;
    last?.();
    await b.clock.settle();
    older?.();
    await b.clock.settle();
    expect([b.of(2), b.snapshots]).toEqual([['taken', 'reply 1'], [1]]);
  });
});

describe('a snapshot that is larger than a value', () => {
  it.each([valueLimits.bytes - 24, 20_000_000])('is taken and restored with %d bytes', async (size) => {
    const kind = actor({
      init: () => size,
      snapshot: (bytes) => new Uint8Array(bytes),
      restore: (_key, { length }: Uint8Array) => length + 1,
      handlers: { size: (bytes) => bytes },
    });
    const [first, second] = [new Bench(kind), new Bench(kind)];
    await first.tell('a', life, { key: 'k' });
    await first.end('idle');
    const [snapshot] = first.said.flatMap((message) =>
      message.type === 'request' && message.operation === 'snapshot' ? [message.payload] : [],
    );
    const snapshots = { of: () => ({ read: async () => snapshot, write: async () => {} }), close: async () => {} };
    const keeping = new SnapshotWriter({ snapshots, note: () => {}, clock: first.clock, name: 'a/k', key: 'k' });
    await second.tellPacked('a', life, await keeping.args(true));
    await second.tell('a.size', 2);
    expect(second.of(2)).toContain(`reply ${size + 1}`);
  });
});

describe('a durable actor', () => {
  const kind = actor({
    durable: true,
    throws: 'reply',
    init: () => ({ sum: 0 }),
    apply: (state, { add }: { add: number }) => {
      if (add < 0) throw new Error('apply has thrown');
      state.sum += add;
    },
    handlers: {
      async add(state, by: number, ctx) {
        ctx.record({ add: by }, { add: by });
        return state.sum;
      },
      async unfit(state, _args, ctx) {
        ctx.record({ add: (() => 1) as never });
        return state.sum;
      },
    },
  });

  it('sends recorded events before its reply, and has applied them by then', async () => {
    const bench = new Bench(kind);
    await bench.begin();
    await bench.tell('a.add', 2, 5);
    expect(bench.of(2)).toEqual(['taken', 'request', 'reply 10']);
    await bench.tell('a.unfit', 3);
    expect(bench.of(3)).toEqual(['taken', 'failed job_failed ClusterError']);
    await bench.tell('a.add', 4, 1);
    expect(bench.of(4).at(-1)).toBe('reply 12');
  });

  it('writes a snapshot in pieces, however large it is, and answers messages meanwhile', async () => {
    const size = 20_000_000; // More than a value may have.
    const memory = actor({
      durable: true,
      snapshotMs: 10,
      init: () => ({ size: 0, count: 0 }),
      apply: (state, add: number) => {
        state.size += add;
        state.count += 1;
      },
      handlers: {
        async add(state, by: number, ctx) {
          ctx.record(by);
          return state.count;
        },
      },
      snapshot: (state) => new Uint8Array(state.size),
      restore: (_key, { length }: Uint8Array) => ({ size: length, count: 0 }),
    });
    const bench = new Bench(memory);
    await bench.begin();
    await bench.tell('a.add', 2, size);
    await bench.clock.pass(10);
    for (let task = 3; bench.parts.at(-1)?.kind !== entryKinds.snapshotEnd; task += 1) {
      await bench.tell('a.add', task, 1);
      expect(bench.of(task).at(-1)).toBe(`reply ${task - 1}`);
      await bench.answer(nothing);
    }
    const pieces = bench.parts.filter(({ kind }) => kind === entryKinds.snapshotPiece).map(({ bytes }) => bytes);
    expect(Math.max(...pieces.map(({ length }) => length))).toBe(pieceBytes);
    expect(new ValueCodec({ limits: { ...valueLimits, bytes: 2 * size } }).unpack(Buffer.concat(pieces))).toHaveLength(
      size,
    );
  });

  it('crashes if its apply throws, because its state may be half changed', async () => {
    const bench = new Bench(kind);
    await bench.begin();
    await bench.tell('a.add', 2, -1);
    expect([bench.of(2).at(-1), bench.of(life).at(-1)]).toEqual(['failed executor_lost ', 'failed job_failed Error']);
  });

  it('refuses to record outside of messages, with a reason', async () => {
    const plain = actor({
      init: () => 0,
      throws: 'reply',
      handlers: { one: async (_state, _args, ctx) => ctx.record(...([1] as never[])) },
    });
    const bench = new Bench(plain);
    await bench.tell('a', life, { key: 'k' });
    await bench.tell('a.one', 2);
    const failed = bench.said.find((message) => message.type === 'failed');
    expect(failed).toMatchObject({ message: expect.stringContaining('it is not durable') as string });
    expect(() =>
      loadJobs({ a: actor({ apply: () => undefined, init: () => 0, handlers: { async one() {} } }) }),
    ).toThrow('apply requires "durable: true"');
  });
});
