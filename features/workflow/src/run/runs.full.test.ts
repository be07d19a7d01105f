import { ClusterError, systemClock } from '@muster/base';
import { defaults } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { spawnSync } from 'node:child_process';
import { hostname } from 'node:os';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { LiveRun } from './live-run.ts';
import { doubt, returnMs } from './presence.ts';
import type { RunEvent } from './records.ts';
import { apply, handlers, restore } from '../../test/owner.ts';
import type * as runs from './runs.ts';

type Holding = Partial<runs.Holding>;
type Hold = (run: LiveRun, holding: Holding, ctx: object) => AsyncGenerator;
type Note = (run: LiveRun, args: object, ctx: object) => Promise<unknown>;
const [hold, note] = [handlers['hold'] as Hold, handlers['note'] as Note];

/** An owner that has just read from its log that this process executes the run. */
function ownerAfter(by: string) {
  const clock = virtualClock();
  const timers = vi.spyOn(systemClock, 'after').mockImplementation((ms, fire) => clock.after(ms, fire));
  const now = vi.spyOn(systemClock, 'now').mockImplementation(() => clock.now());
  const end = new AbortController();
  onTestFinished(() => (end.abort(), timers.mockRestore(), now.mockRestore()));
  const saved = vi.fn(async () => undefined);
  const run = restore('r', undefined, { saved });
  const record = (event: RunEvent): void => apply(run, event);
  record({ is: 'owned', by });
  record({ is: 'status', status: 'running' });
  const claim = (holding: Holding, signal = end.signal): (() => Promise<unknown>) => {
    const rows = hold(run, { isDryRun: false, inRows: true, ...holding }, { signal, record, saved });
    return async () => (await rows.next()).value;
  };
  return { clock, run, saved, claim };
}

describe('An owner that finds its run being executed', () => {
  it('refuses another process if the first one comes back', async () => {
    const { clock, claim } = ownerAfter('1@far');
    const second = claim({ by: '2@near' });
    expect(await second()).toEqual(doubt);
    const answer = second();
    await clock.pass(returnMs - 1);
    expect(await claim({ by: '1@far', fence: 1 })()).toMatchObject({ value: { fence: 1 } });
    expect(await answer).toMatchObject({ code: 'busy' });
  });

  it('gives the run away if the first process stays away', async () => {
    const { clock, claim } = ownerAfter('1@far');
    const second = claim({ by: '2@near' });
    await second();
    const answer = second();
    await clock.pass(returnMs);
    expect(await answer).toMatchObject({ value: { fence: 2 } });
  });

  it.each([false, true])('keeps it while the jobs of a process that hangs may live; forced: %s', async (isForced) => {
    const { clock, claim, run } = ownerAfter('1@far');
    const second = claim({ by: '2@near', isForced, waits: true });
    await second();
    const answer = second();
    await clock.pass(defaults.vouch + defaults.lease);
    expect(run.state.by).toBe('1@far');
    await clock.pass(returnMs);
    expect(await answer).toMatchObject({ value: { fence: 2 } });
  });

  it('gives two processes that have waited together different fences, if the second takes over', async () => {
    const { clock, claim } = ownerAfter('1@far');
    const [second, third] = [claim({ by: '2@near' }), claim({ by: '3@near', isForced: true, waits: true })];
    await Promise.all([second(), third()]);
    const answer = second();
    void third();
    await clock.pass(returnMs);
    expect(await answer).toMatchObject({ value: { fence: 2 } });
    expect(await second()).toMatchObject({ code: 'taken_over' });
  });

  it('lets a process wait that had taken it, and was still waiting for the first one', async () => {
    const { claim, run } = ownerAfter('1@far');
    run.apply({ is: 'status', status: 'running', listed: { name: 'r', status: 'running', by: '1@far', time: 0 } });
    run.apply({ is: 'owned', by: '2@near' });
    expect(await claim({ by: '2@near', isForced: true, waits: true })()).toEqual(doubt);
  });

  it('gives it away at once if that process was on this machine and has ended', async () => {
    const { claim } = ownerAfter(`${spawnSync(process.execPath, ['--version']).pid}@${hostname()}`);
    expect(await claim({ by: '2@near' })()).toMatchObject({ value: { fence: 2 } });
  });

  it('keeps asking whether it still has its log', async () => {
    const { clock, claim, saved } = ownerAfter('1@far');
    await claim({ by: '1@far', fence: 1 })();
    for (let second = 0; second < 3; second += 1) await clock.pass(1_000);
    expect(saved).toHaveBeenCalledTimes(3);
  });
});

it.each([
  ['lease_lost', returnMs - 10_000],
  ['down', returnMs - 10_000],
  ['fenced', 0],
  ['cancelled', 0],
])('10 s after the stream of a process has ended with %s, it may hang for %d ms more', async (why, silentMs) => {
  const { clock, claim } = ownerAfter('1@far');
  const end = new AbortController();
  await claim({ by: '1@far', fence: 1 }, end.signal)();
  end.abort(new ClusterError('cancelled', why));
  await clock.pass(10_000);
  expect(await claim({ by: '2@near' })()).toMatchObject({ value: { fence: 2, silentMs } });
});

it('An owner that has lost its log does not tell a later process that the run was taken from it', async () => {
  const { claim, saved } = ownerAfter('1@far');
  saved.mockRejectedValue(new ClusterError('unavailable', 'The actor has lost its log.'));
  await expect(claim({ by: '2@near', fence: 2 })()).rejects.toThrow('lost its log');
});

it('An owner that has lost its log does not tell its own process that it still has the run', async () => {
  const { run, saved } = ownerAfter('1@far');
  saved.mockRejectedValue(new ClusterError('unavailable', 'The actor has lost its log.'));
  await expect(note(run, { fence: 1, events: [] }, { saved })).rejects.toThrow('lost its log');
});

it.each(['overview', 'facts', 'lines', 'runs', 'ask', 'snapshots'])(
  'An owner that has lost its log does not answer %s',
  async (name) => {
    const { run, saved } = ownerAfter('1@far');
    saved.mockRejectedValue(new ClusterError('unavailable', 'The actor has lost its log.'));
    await expect((handlers[name] as Note)(run, { question: { is: 'get', ids: [] } }, { saved })).rejects.toThrow(
      'lost its log',
    );
  },
);

it.each(['watch', 'follow', 'tail'])('An owner asks for its log once a second for all who %s', async (name) => {
  const { clock, run, saved } = ownerAfter('1@far');
  const { signal } = new AbortController();
  for (let watcher = 0; watcher < 3; watcher += 1)
    void (handlers[name] as Hold)(run, { by: '' }, { signal, saved }).next();
  await clock.pass(1);
  saved.mockClear();
  await clock.pass(3_000);
  expect(saved).toHaveBeenCalledTimes(3);
});

describe('A command that a process has missed', () => {
  const order = handlers['order'] as Note;

  /** Resolves with the first order that a process gets from the next owner. `level`: none was kept. */
  async function commandsFor(holding: Holding, ...given: string[]): Promise<unknown> {
    const { run, claim } = ownerAfter('1@far');
    await claim({ by: '1@far', fence: 1 })();
    for (const is of given) await order(run, { is }, { record: (event: RunEvent) => run.apply(event) });
    const next = restore('r', run.state.keep(), { saved: async () => undefined });
    const end = new AbortController();
    const ctx = { signal: end.signal, record: (event: RunEvent) => next.apply(event) };
    const rows = hold(next, { isDryRun: false, ...holding }, ctx);
    await rows.next();
    next.command({ is: 'level', checkpoint: undefined, level: 'info' });
    const { value } = await rows.next();
    end.abort();
    return value.value.is;
  }

  it.each([
    [['cancel'], 'cancel'],
    [['pause'], 'pause'],
    [['cancel', 'pause'], 'cancel'],
    [['level', 'pause', 'level'], 'pause'],
  ])('reaches it when it is back: %j', async (given, first) => {
    expect(await commandsFor({ by: '1@far', fence: 1 }, ...given)).toBe(first);
  });

  it('reaches it also if it was given while the process was away', async () => {
    const { run, claim } = ownerAfter('1@far');
    const given = { is: 'level', checkpoint: 'build', level: 'debug' };
    const answer = await order(run, given, { record: (event: RunEvent) => run.apply(event) });
    expect(answer).toMatchObject({ detail: expect.stringContaining('if the last one comes back') });
    const rows = claim({ by: '1@far', fence: 1 });
    await rows();
    expect(await rows()).toEqual({ is: 'value', value: given });
  });

  it('reaches it also if it has cancelled the run meanwhile, and the next process still waits', async () => {
    const { run, claim } = ownerAfter('1@far');
    await order(run, { is: 'cancel' }, { record: (event: RunEvent) => run.apply(event) });
    expect([run.overview().status, run.isInterrupted]).toEqual(['cancelled', false]);
    expect(await claim({ by: '2@near' })()).toEqual(doubt);
    const rows = claim({ by: '1@far', fence: 1 });
    await rows();
    expect(await rows()).toEqual({ is: 'value', value: { is: 'cancel' } });
  });

  it('does not stop the next execution', async () => {
    expect(await commandsFor({ by: '2@near', isForced: true }, 'cancel')).toBe('level');
  });
});
