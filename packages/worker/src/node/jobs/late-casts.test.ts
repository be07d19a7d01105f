import { ValueCodec } from '@muster/rexi';
import { describe, expect, it } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';

const args = new ValueCodec().pack('large');

function bench(): JobsBench {
  return new JobsBench({
    scripts: {
      tell: { steps: ({ args: given }) => [{ do: 'end', value: given ?? 'nothing' }] },
      hang: { steps: [{ do: 'hang' }] },
    },
  });
}

/** A cast of these counters without its arguments. */
const early = async (b: JobsBench, ...counters: number[]): Promise<void> =>
  b.cast('tell', counters, { args: new Uint8Array(), following: args.length });

const follow = async (b: JobsBench, counter: number): Promise<void> => {
  b.jobs.castArgs(b.session, { type: 'cast-args', counter, args });
  await b.clock.settle();
};

describe('A cast whose arguments follow', () => {
  it('runs when they are here, and later casts overtake it', async () => {
    const b = bench();
    await early(b, 1, 2);
    await b.cast('tell', 3);
    expect([1, 2, 3].map((counter) => b.ends(counter))).toEqual([[], [], ['reply nothing']]);
    await follow(b, 1);
    expect([1, 2].map((counter) => b.ends(counter))).toEqual([['reply large'], ['reply large']]);
  });

  it('rule 3: does not run if it was killed or cancelled before', async () => {
    const b = bench();
    await early(b, 1, 2, 3);
    expect(await b.kill(1)).toEqual(['killed']);
    b.jobs.termination.cancel(b.session, 3);
    await follow(b, 1);
    expect([1, 2, 3].map((counter) => b.ends(counter))).toEqual([[], ['reply large'], []]);
    expect(b.jobs.table.tombstones).toBe(0);
  });

  it('rule 2: runs once, whatever follows twice or without a cast', async () => {
    const b = bench();
    await early(b, 1);
    for (const counter of [1, 1, 7]) await follow(b, counter);
    expect(b.sent).toHaveLength(1);
  });

  it('rule 15: has what is left of its time', async () => {
    const b = bench();
    await b.cast('hang', 1, { args: new Uint8Array(), following: args.length, timeLeft: 1_000 });
    await b.clock.pass(700);
    await follow(b, 1);
    await b.clock.pass(299);
    expect(b.ends(1)).toEqual([]);
    await b.clock.pass(1);
    expect(b.ends(1)).toEqual(['exit deadline']);
  });

  it('is forgotten with its session, and refused if too many wait', async () => {
    const b = bench();
    await early(b, 1);
    b.jobs.termination.endSession(b.session, 'down', 'guardian');
    await follow(b, 1);
    expect(b.sent).toEqual([]);
    const full = new JobsBench({ scripts: { tell: { steps: [] } }, constants: { jobs: 2 } });
    await early(full, 1, 2, 3);
    expect(full.ends(3)).toEqual(['exit overloaded']);
  });
});
