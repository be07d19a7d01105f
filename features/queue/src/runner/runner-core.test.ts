import { describe, expect, it } from 'vitest';
import type { Outcome, Start, WorkAnswer, WorkMessage } from '../protocol.ts';
import { inlineBytes, messageBytes } from '../protocol.ts';
import type { RunnerEffect } from './runner-core.ts';
import { RunnerCore } from './runner-core.ts';

const lease = 10_000;
const confirmMs = 1_000;
const done: Outcome = { is: 'completed', result: new Uint8Array(1) };

function startOf(fence: number): Start {
  const about = { key: undefined, attempt: 1, attempts: 3, addedAt: 0, timeout: undefined, alone: false };
  return { ...about, id: `job-${fence}`, job: 'add', args: new Uint8Array(0), fence, asks: false };
}

/** A core whose time passes only when a test says so, with all that it has done. */
class Bench {
  readonly core = new RunnerCore({ runner: 'r', node: 'a', confirmMs });
  readonly effects: (RunnerEffect & { readonly at: number })[] = [];
  now = 0;

  /** It runs these jobs under a lease from time 0, and its next message is parked. */
  constructor(...fences: number[]) {
    this.core.serve(['add']);
    this.step();
    if (fences.length > 0) this.answer({ lease, start: fences.map(startOf) });
  }

  get messages(): WorkMessage[] {
    return this.effects.flatMap((effect) => (effect.do === 'send' ? effect.message : []));
  }

  get last(): WorkMessage {
    return this.messages.at(-1) as WorkMessage;
  }

  /** Each as `[time, fence]`. */
  did(what: 'start' | 'kill' | 'abandon'): number[][] {
    return this.effects.flatMap((effect) => {
      if (effect.do !== what) return [];
      return [[effect.at, effect.do === 'start' ? effect.start.fence : effect.fence]];
    });
  }

  step(): void {
    for (const effect of this.core.step(this.now)) this.effects.push({ ...effect, at: this.now });
  }

  answer(answer: Partial<WorkAnswer> = {}, serial: number = this.last.serial): void {
    this.core.answered(serial, { lease: undefined, start: [], begin: [], kill: [], ...answer }, this.now);
    this.step();
  }

  fail(serial: number = this.last.serial): void {
    this.core.failed(serial, 'down', this.now);
    this.step();
  }

  end(outcome: Outcome, ...fences: number[]): void {
    for (const fence of fences) this.core.ended(fence, outcome, this.now);
    this.step();
  }

  leave(at: number, isOrphan = false): void {
    this.core.leave(at, isOrphan);
    this.step();
  }

  /** Steps only when the core asks for it. */
  passTo(time: number): void {
    for (let steps = 0; this.core.wakeAt <= time; steps += 1) {
      if (steps > 100) throw new Error('The core never rests.');
      this.now = Math.max(this.now, this.core.wakeAt);
      this.step();
    }
    this.now = time;
  }
}

const fencesOf = ({ ended }: WorkMessage): number[] => ended.map(({ fence }) => fence);

describe('the lease of a runner', () => {
  it('counts from when its message was sent, not from the answer', () => {
    const bench = new Bench();
    bench.now = 4_000;
    bench.answer({ lease, start: [startOf(1)] });
    bench.passTo(20_000);
    expect(bench.did('kill')).toEqual([[lease, 1]]);
  });

  it('is renewed only by an answer that has one', () => {
    const bench = new Bench(1);
    bench.now = 1_000;
    bench.answer();
    bench.now = 2_000;
    bench.answer({ lease });
    bench.answer();
    bench.passTo(20_000);
    expect(bench.did('kill')).toEqual([[1_000 + lease, 1]]);
  });

  it('lets nothing start from an answer that comes after it, and the queue learns that', () => {
    const bench = new Bench();
    bench.now = lease;
    bench.answer({ lease, start: [startOf(1)] });
    expect(bench.did('start')).toEqual([]);
    expect(bench.last).toMatchObject({ settled: 1, holds: [] });
  });

  it('ends the sessions of a job whose kill is not confirmed in time', () => {
    const bench = new Bench(1, 2);
    bench.passTo(lease);
    bench.end({ is: 'interrupted' }, 1);
    bench.passTo(30_000);
    expect(bench.did('abandon')).toEqual([[lease + confirmMs, 2]]);
  });

  it('does so at once if the runner has slept through that time, though a renewal waits for it', () => {
    const bench = new Bench(1);
    bench.now = lease + confirmMs;
    bench.answer({ lease: 3 * lease });
    expect([bench.did('kill'), bench.did('abandon')]).toEqual([[[bench.now, 1]], [[bench.now, 1]]]);
  });

  it('also bounds a job that was cancelled before, and does not die', () => {
    const bench = new Bench(1);
    bench.answer({ kill: [1] });
    expect(bench.last).toMatchObject({ holds: [1], killing: [1] });
    bench.passTo(30_000);
    expect([bench.did('kill'), bench.did('abandon')]).toEqual([[[0, 1]], [[lease + confirmMs, 1]]]);
  });
});

describe('the messages of a runner', () => {
  it('gather ends while one with ends is unanswered, which is therefore never parked', () => {
    const bench = new Bench(1, 2, 3, 4, 5);
    bench.end(done, 1, 2);
    const first = bench.last;
    bench.end(done, 3);
    bench.end(done, 4);
    expect(bench.last).toBe(first);
    expect([fencesOf(first), first.holds, first.wait]).toEqual([[1, 2], [3, 4, 5], false]);
    bench.answer();
    expect([fencesOf(bench.last), bench.last.holds]).toEqual([[3, 4], [5]]);
  });

  it('do not settle one that was superseded, and its jobs start', () => {
    const bench = new Bench(1);
    bench.end(done, 1);
    expect(bench.last).toMatchObject({ serial: 3, settled: 1, wait: true });
    bench.answer({ lease, start: [startOf(2)] }, 2);
    bench.end(done, 2);
    expect(bench.last).toMatchObject({ serial: 4, settled: 2, holds: [1], ended: [{ fence: 2 }] });
  });

  it('repeat ends until they are confirmed, with growing pauses', () => {
    const bench = new Bench(1);
    bench.end(done, 1);
    bench.fail(2);
    bench.fail(3);
    expect(bench.messages).toHaveLength(3);
    expect(bench.core.trouble).toEqual({ since: 0, why: 'down' });
    bench.passTo(100);
    expect(bench.last).toMatchObject({ serial: 4, settled: 3, ended: [{ fence: 1 }], wait: false });
    bench.answer();
    expect([bench.last.ended, bench.last.holds, bench.core.trouble]).toEqual([[], [], undefined]);
  });

  it('are bounded by bytes, and hold the ends that must wait', () => {
    const fences = Array.from({ length: 100 }, (_, at) => at + 1);
    const bench = new Bench(...fences);
    bench.end({ is: 'completed', result: new Uint8Array(inlineBytes) }, ...fences);
    const { ended, holds, killing } = bench.last;
    expect([ended.length, holds.length]).toEqual([messageBytes / inlineBytes, 100 - ended.length]);
    expect(killing).toEqual(holds);
  });

  it('leave large results to messages of their own, one at a time and until they are confirmed', () => {
    const bench = new Bench(1, 2);
    const delivered = (): number[] => bench.effects.flatMap((each) => (each.do === 'deliver' ? each.ended.fence : []));
    bench.end({ is: 'completed', result: new Uint8Array(inlineBytes + 1) }, 1, 2);
    bench.core.delivered(false, 0);
    bench.passTo(1_000);
    bench.core.delivered(true, 1_000);
    bench.answer();
    expect([delivered(), bench.last.holds, bench.last.ended]).toEqual([[1, 1, 2], [2], []]);
  });

  it('carry the newest progress five times a second', () => {
    const bench = new Bench(1);
    for (let ms = 0; ms < 500; ms += 10) {
      bench.passTo(ms);
      bench.core.progressed(1, Uint8Array.of(ms / 10));
      bench.step();
    }
    bench.passTo(1_000);
    expect(bench.messages.flatMap(({ progress }) => progress.map(([, , [value]]) => value))).toEqual([0, 19, 39, 49]);
  });

  it('ask for no jobs for a moment after the node has refused one', () => {
    const bench = new Bench(1);
    bench.end({ is: 'refused', ms: 500 }, 1);
    expect(bench.last.jobs).toEqual([]);
    bench.passTo(500);
    expect(bench.last.jobs).toEqual(['add']);
  });

  it('name dead runners until the queue has answered', () => {
    const bench = new Bench();
    bench.core.bury(['earlier']);
    bench.step();
    bench.fail();
    bench.passTo(100);
    expect(bench.last.dead).toEqual(['earlier']);
    bench.answer({}, 1);
    bench.answer();
    expect(bench.last.dead).toBeUndefined();
  });
});

describe('a runner that leaves', () => {
  it('takes nothing, lets jobs finish, kills the rest, and has left when the queue knows', () => {
    const bench = new Bench(1, 2);
    bench.leave(5_000);
    expect(bench.last.jobs).toEqual([]);
    bench.answer({ lease, start: [startOf(3)] }, 2);
    bench.answer({}, 3);
    bench.end(done, 1);
    bench.answer({}, 4);
    bench.answer({}, 5);
    bench.passTo(9_000);
    expect([bench.did('start').length, bench.did('kill'), bench.did('abandon')]).toEqual([2, [[5_000, 2]], []]);
    bench.end({ is: 'interrupted' }, 2);
    bench.answer({}, 6);
    bench.answer({}, 7);
    expect([bench.core.hasLeft, bench.last.wait]).toEqual([false, false]);
    bench.answer();
    expect([bench.core.hasLeft, bench.core.wakeAt]).toEqual([true, Infinity]);
  });

  it('does not wait for a parked message when its last end is confirmed', () => {
    const bench = new Bench(1);
    bench.end(done, 1);
    bench.answer({}, 2);
    bench.leave(0);
    bench.answer({}, 3);
    expect(bench.last).toMatchObject({ serial: 5, wait: false });
  });

  it('ends the sessions of its jobs in time if its agent is gone', () => {
    const bench = new Bench(1);
    bench.leave(0, true);
    bench.passTo(5_000);
    expect(bench.did('abandon')).toEqual([[confirmMs, 1]]);
  });
});

describe('A runner with short jobs', () => {
  /** It has completed four at once, and runs 5 and 6, with 7 and 8 ahead. */
  function busy(): Bench {
    const bench = new Bench(1, 2, 3, 4);
    bench.end(done, 1, 2, 3, 4);
    expect(bench.last.ahead).toBe(4);
    bench.answer({ lease, places: 2, start: [5, 6, 7, 8].map(startOf) });
    return bench;
  }
  const started = (bench: Bench): unknown[] => bench.did('start').flatMap(([, fence = 0]) => (fence > 4 ? fence : []));

  it('prefetches jobs, and starts one whenever a slot is free, without waiting for the queue', () => {
    const bench = busy();
    expect(started(bench)).toEqual([5, 6]);
    bench.end(done, 6);
    expect([started(bench), bench.last.holds.toSorted((a, b) => a - b)]).toEqual([
      [5, 6, 7],
      [5, 7, 8],
    ]);
  });

  it('gives them back after 100 ms, and then asks for none', () => {
    const bench = busy();
    expect(bench.core.wakeAt).toBe(100);
    bench.now = 100;
    bench.step();
    expect(bench.last).toMatchObject({ holds: [5, 6], ahead: 0 });
    bench.end(done, 5, 6);
    expect(started(bench)).toEqual([5, 6]);
  });

  it('lets no job of a late answer pass those that it has given back', () => {
    const bench = busy();
    bench.end(done, 5);
    bench.passTo(100);
    bench.answer({ lease, start: [startOf(9)] });
    bench.end(done, 6);
    expect(started(bench)).toEqual([5, 6, 7]);
    expect(bench.last.holds).not.toContain(9);
  });

  it('starts none that was cancelled, and none when it leaves', () => {
    const bench = busy();
    bench.answer({ kill: [7] });
    expect(bench.last.holds).not.toContain(7);
    bench.core.leave(1_000);
    bench.end(done, 5, 6);
    expect([started(bench), bench.last.holds]).toEqual([[5, 6], []]);
  });
});
