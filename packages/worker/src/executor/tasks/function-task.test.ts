import { ClusterError, ValueCodec } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { isObjectRef, ObjectRef } from '@muster/store';
import { describe, expect, it } from 'vitest';
import { FunctionTask } from './function-task.ts';
import type { Host } from '../host.ts';
import { TickScheduler } from '../tick-scheduler.ts';
import type { FromExecutor } from '../../wire/messages.ts';

const codec = new ValueCodec({
  refs: { encode: (value) => (isObjectRef(value) ? value.key : undefined), decode: (key) => new ObjectRef(key) },
});
const key = 'muster:kept';

interface Run {
  readonly said: FromExecutor[];
  /** The stored values. */
  readonly kept: unknown[];
}

/** Runs a function to its end: `value`, or one that returns it. `full`: the store accepts nothing. */
async function run(value: unknown, inlineUpTo: number | undefined, full = false): Promise<Run> {
  const clock = virtualClock();
  const said: FromExecutor[] = [];
  const kept: unknown[] = [];
  const host = {
    clock,
    tick: new TickScheduler(clock),
    codec,
    send: (word: FromExecutor) => said.push(word),
    inside: (_task: unknown, work: () => unknown) => work(),
    as: (_task: unknown, work: () => unknown) => work(),
    release: (_task: unknown, then: () => void) => then(),
    afterRequests: (then: () => void) => then(),
    hasRequests: () => false,
    ended: () => undefined,
    store: {
      put: async (one: unknown) => {
        if (full) throw new ClusterError('not_serializable', 'The value at result is not serializable.');
        kept.push(one);
        return new ObjectRef(key);
      },
    },
  } as unknown as Host;
  const nothing = new Uint8Array(0);
  const word = { type: 'run', task: 1, alone: true, inlineUpTo, timeLeft: -1, job: 'j', ref: 'r' } as const;
  const body = typeof value === 'function' ? value : () => value;
  const job = { name: 'j', stream: false, isolation: 'exclusive', lane: 'l', schema: undefined, run: body };
  new FunctionTask({
    host,
    message: { ...word, shard: nothing, args: nothing },
    job: job as never,
    args: undefined,
  }).begin();
  await clock.settle();
  return { said, kept };
}

/** Its reply: a value, or a reference as its key. */
function replied({ said }: Run): unknown {
  const [word] = said;
  if (word?.type !== 'reply') return word;
  const value = codec.unpack(word.value);
  return isObjectRef(value) ? value.key : value;
}

const text = 'x'.repeat(100);
const size = codec.pack(text).length;

describe('the value of a function', () => {
  it('is returned directly, whatever its size, by default', async () => {
    expect(replied(await run(text, undefined))).toBe(text);
  });

  it('is stored, and its key returned, if requested', async () => {
    const done = await run('', 0);
    expect([replied(done), done.kept]).toEqual([key, ['']]);
  });

  it('is stored if it has one packed byte more than allowed, and returned directly otherwise', async () => {
    const [comes, stays] = [await run(text, size), await run(text, size - 1)];
    expect([replied(comes), comes.kept]).toEqual([text, []]);
    expect([replied(stays), stays.kept]).toEqual([key, [text]]);
  });

  it('is stored if it is too large for any message, even below the allowed size', async () => {
    const large = Buffer.alloc(codec.large().limits.bytes);
    const done = await run(large, large.length);
    expect([replied(done), done.kept.length, done.kept[0] === large]).toEqual([key, 1, true]);
  });

  it('that is a reference is returned directly, whatever it refers to', async () => {
    expect(replied(await run(new ObjectRef('muster:own'), 5))).toBe('muster:own');
  });

  it('that is returned directly includes the references in it', async () => {
    const { said } = await run([new ObjectRef('muster:own')], 1_000);
    expect(said).toMatchObject([{ type: 'reply', keys: ['muster:own'] }]);
  });

  it('that can neither be returned nor stored causes the same error as a stored one', async () => {
    const { said } = await run(text, 5, true);
    expect(said).toMatchObject([{ type: 'failed', code: 'not_serializable' }]);
  });
});

it.each(['returned', 'thrown'])(
  'The signal of a job that has %s is not aborted, since listeners may delete its output',
  async (end) => {
    const signals: AbortSignal[] = [];
    const { said } = await run((_: unknown, { signal }: { signal: AbortSignal }) => {
      signals.push(signal);
      if (end === 'thrown') throw new Error('It has failed.');
    }, undefined);
    expect(said).toHaveLength(1);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
  },
);
