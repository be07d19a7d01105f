import { ValueCodec } from '@muster/rexi';
import type { VirtualClock } from '@muster/rexi/testing';
import { virtualClock } from '@muster/rexi/testing';
import { holdTokenHook, ObjectRef, type Owned } from '@muster/store';
import { describe, expect, it, vi } from 'vitest';
import { actor } from '../../../../features/actor/src/node/define/actor.ts';
import type { JobContext } from '../job/context.ts';
import { job } from '../job/job.ts';
import { loadJobs } from '../../../muster/src/node/load-jobs.ts';
import { Runtime } from './runtime.ts';
import { TickScheduler } from './tick-scheduler.ts';
import type { FromExecutor } from '../wire/messages.ts';

/** An owned object in a message, from a store that this process does not know. */
const ownership = `~owned.30000.${'A'.repeat(22)}.@nowhere/s1.${'0'.repeat(16)}.${'A'.repeat(22)}`;

function owned(): Owned<unknown> {
  const codec = new ValueCodec({
    refs: holdTokenHook({
      encode: () => undefined,
      decode: (key) => new ObjectRef(key),
    }),
  });
  const sent = new ValueCodec({ refs: { encode: () => ownership, decode: () => undefined } }).pack(
    new ObjectRef('muster:x'),
  );
  return codec.unpack(sent) as Owned<unknown>;
}

/** `closed` if it is still held, because its store is missing; `not_owner` if it was given away. */
const codeOf = (held: Owned<unknown>): Promise<unknown> => held.borrow().catch(({ code }: { code: string }) => code);

function run(jobs: object, name: string, args?: unknown): Promise<{ clock: VirtualClock; said: FromExecutor[] }> {
  return runPacked(jobs, name, new ValueCodec().pack(args));
}

async function runPacked(
  jobs: object,
  name: string,
  args: Uint8Array,
): Promise<{ clock: VirtualClock; said: FromExecutor[] }> {
  const clock = virtualClock();
  const said: FromExecutor[] = [];
  const nothing = new Uint8Array(0);
  const runtime = new Runtime({
    node: 'n',
    dataDir: '/nowhere',
    clock,
    tick: new TickScheduler(clock),
    jobs: loadJobs(jobs),
    quiet: { check: () => undefined },
    send: (word) => void said.push(word),
    congested: () => false,
  });
  const task = { type: 'run', alone: false, timeLeft: -1, ref: 'r', shard: nothing, task: 1 } as const;
  runtime.handle({ ...task, job: name, args });
  await clock.settle();
  return { clock, said };
}

describe('what is owned is let go', () => {
  it('for its sender when a value beside it cannot be fetched', async () => {
    const letGo = vi.spyOn(owned().constructor.prototype as { refused(): Promise<void> }, 'refused');
    const texts = [ownership, ownership.slice(ownership.indexOf('@'))];
    const refs = { encode: () => texts.shift(), decode: () => undefined };
    const args = new ValueCodec({ refs }).pack([new ObjectRef('muster:x'), new ObjectRef('muster:y')]);
    const { said } = await runPacked({ takes: job({ args: 'values', run: () => 1 }) }, 'takes', args);
    await expect.poll(() => said.find(({ type }) => type === 'failed')).toMatchObject({ code: 'job_failed' });
    expect(letGo).toHaveBeenCalledTimes(1);
    letGo.mockRestore();
  });

  it('when it comes with arguments that cannot be read', async () => {
    const letGo = vi.spyOn(owned().constructor.prototype as { refused(): Promise<void> }, 'refused');
    const texts = [ownership, 'no key at all'];
    const refs = { encode: () => texts.shift(), decode: () => undefined };
    const args = new ValueCodec({ refs }).pack([new ObjectRef('muster:x'), new ObjectRef('muster:y')]);
    const { said } = await runPacked({ job: () => 1 }, 'job', args);
    expect(said[0]).toMatchObject({ type: 'failed', code: 'protocol_error' });
    expect(letGo).toHaveBeenCalledTimes(1);
    letGo.mockRestore();
  });
});

it('The outcome of a job waits at most 5 s for an object server that does not answer', async () => {
  const prototype = owned().constructor.prototype as { disposed(): Promise<void> };
  const silent = vi.spyOn(prototype, 'disposed').mockReturnValue(new Promise(() => undefined));
  const args = new ValueCodec({ refs: { encode: () => ownership, decode: () => undefined } }).pack(
    new ObjectRef('muster:x'),
  );
  const { clock, said } = await runPacked({ job: () => 1 }, 'job', args);
  silent.mockRestore();
  await clock.pass(4_999);
  expect(said.map(({ type }) => type)).toEqual(['taken']);
  await clock.pass(1);
  expect(said.map(({ type }) => type)).toEqual(['taken', 'reply']);
});

describe('an owned object stays where it is', () => {
  it.each([
    ['a line of a log', (ctx: JobContext, held: unknown) => ctx.log('made', { held })],
    ['progress', (ctx: JobContext, held: unknown) => ctx.progress(held)],
  ])('if it is in %s, which has no receiver', async (_where, say) => {
    const held = owned();
    let refused: unknown;
    const tells = async (_args: unknown, ctx: JobContext): Promise<void> => {
      try {
        say(ctx, held);
      } catch (error) {
        refused = error;
      }
    };
    await run({ tells }, 'tells');
    expect(refused).toMatchObject({ code: 'not_serializable' });
    expect(await codeOf(held)).toBe('closed');
  });

  it('if it is in the state of an actor during a snapshot', async () => {
    const held = owned();
    const keeps = {
      init: () => held,
      snapshot: (state: unknown) => state,
      restore: () => held,
      handlers: { ask: async () => 1 },
    };
    const { clock, said } = await run({ a: actor({ ...keeps, snapshotMs: 10 }) }, 'a', { key: 'k' });
    await clock.pass(10);
    expect(said.map(({ type }) => type)).toEqual(['taken', 'notice']);
    expect(await codeOf(held)).toBe('closed');
  });
});
