import { systemClock } from '@muster/base';
import { expect, it, vi } from 'vitest';
import { BackendError } from '../backend-error.ts';
import { topologyOf, type Topology } from './topology.ts';

interface Sentinel {
  /** The port of the primary that it names. */
  names: number;
  /** Default: the same number. */
  epoch?: number;
  state?: string;
  fault?: 'away' | 'silent';
}

const [old, next] = ['redis://host:1', 'redis://host:2'];

/** Two sentinels that watch the primary `old`, on a clock that only `pass` moves. */
async function watched(): Promise<{ topology: Topology; a: Sentinel; b: Sentinel; pass: () => void }> {
  const [a, b]: [Sentinel, Sentinel] = [{ names: 1 }, { names: 1 }];
  const timers: (() => void)[] = [];
  let now = 0;
  const after = (_: number, fire: () => void): object => (timers.push(fire), { cancel: () => {} });
  const ask = async (address: string, _: string, question: string): Promise<unknown> => {
    const { names, epoch = names, state, fault } = address === 'redis://a' ? a : b;
    if (fault === 'away') throw new BackendError('unreachable', 'nobody is there');
    if (fault === 'silent') await new Promise(() => {});
    if (question !== 'MASTER') return ['host', names];
    return ['ip', 'host', 'port', 1, 'config-epoch', epoch, ...(state ? ['failover-state', state] : [])];
  };
  const asking = { ask, leave: () => {}, clock: { ...systemClock, now: () => now, after } };
  const topology = topologyOf({ sentinel: { name: 'main', addresses: ['redis://a', 'redis://b'] } }, asking as never);
  await topology.open();
  const pass = (): void => {
    now += 1_000;
    for (const fire of timers.splice(0)) fire();
  };
  return { topology, a, b, pass };
}

it('asks the sentinels before the first request after a pause, and not before the next', async () => {
  const { topology, b, pass } = await watched();
  b.names = 2;
  pass();
  await topology.catchingUp?.();
  expect([topology.addressOf(''), topology.catchingUp?.()]).toEqual([next, undefined]);
});

it('vouches for no primary that one sentinel is replacing, and for its successor at once', async () => {
  const { topology, b } = await watched();
  b.state = 'wait_start';
  await topology.vouch?.(old);
  b.state = 'wait_promotion';
  await expect(topology.vouch?.(old)).rejects.toMatchObject({ code: 'unconfirmed' });
  Object.assign(b, { state: 'reconf_slaves', names: 2 });
  await topology.vouch?.(next);
});

it('waits for a silent sentinel only once', async () => {
  const { topology, a, pass } = await watched();
  a.fault = 'silent';
  const first = topology.vouch?.(old);
  await new Promise((resolve) => setImmediate(resolve));
  pass();
  await first;
  await expect(topology.vouch?.(old)).resolves.toBeUndefined();
});

it('asks a sentinel again that was away, also if requests are rare', async () => {
  const { topology, a, pass } = await watched();
  a.fault = 'away';
  pass();
  await topology.catchingUp?.();
  delete a.fault;
  a.state = 'wait_promotion';
  pass();
  await topology.catchingUp?.();
  await expect(topology.vouch?.(old)).rejects.toMatchObject({ code: 'unconfirmed' });
});

it('follows sentinels that were all set up anew, but not one that knows only an earlier failover', async () => {
  const { topology, a, b, pass } = await watched();
  const primary = async (): Promise<string> => (pass(), await topology.catchingUp?.(), topology.addressOf(''));
  Object.assign(a, { names: 2, epoch: 5 });
  expect(await primary()).toBe(next);
  for (const sentinel of [a, b]) Object.assign(sentinel, { names: 1, epoch: 1 });
  expect(await primary()).toBe(old);
});

it('keeps its primary while no sentinel answers, but does not vouch for it', async () => {
  const { topology, a, b, pass } = await watched();
  a.fault = b.fault = 'away';
  pass();
  await topology.catchingUp?.();
  expect(topology.addressOf('')).toBe(old);
  await expect(topology.vouch?.(old)).rejects.toThrow(/no sentinel confirms/);
});

it('asks another member of a cluster than the one that has failed', async () => {
  let now = 0;
  const asked: string[] = [];
  const ask = async (address: string): Promise<unknown> => (
    asked.push(address),
    [[0, 16_383, ['host', 1], ['host', 2]]]
  );
  const topology = topologyOf({ cluster: [old, next] }, { ask, clock: { now: () => (now += 1_000) } } as never);
  await topology.open();
  topology.doubt(old);
  topology.doubt(old);
  expect(asked.slice(2)).toEqual([next, next]);
});

it('leaves a member that was removed from its cluster, and does not take its empty answer for the truth', async () => {
  let [now, isRemoved] = [0, false];
  const left: string[] = [];
  const ask = async (address: string): Promise<unknown> =>
    isRemoved && address === old ? [] : [[0, 16_383, ['host', isRemoved ? 2 : 1], ['host', 2]]];
  const asking = { ask, leave: (address: string) => left.push(address), clock: { now: () => now } };
  const topology = topologyOf({ cluster: [old] }, asking as never);
  await topology.open();
  isRemoved = true;
  await vi.waitFor(() => {
    now += 2_000;
    expect(topology.addressOf('channel')).toBe(next);
  });
  expect(left).toEqual([old]);
  await expect(topologyOf({ cluster: [old] }, asking as never).open()).rejects.toThrow(/knows no slots/);
});

it.each([
  ['while a slot moves', '0-16383 [7->-b]'],
  ['that a member has given away', '0-6 8-16383'],
])('names no owners of slots %s', async (_, moving) => {
  let slots = '0-16382 16383';
  const ask = async (_address: string, _word: string, what: string): Promise<unknown> =>
    what === 'SLOTS'
      ? [[0, 16_383, ['host', 1]]]
      : `b host:2@3 master - 0 0 2 connected\na host:1@4 myself,master - 0 0 1 connected ${slots}\n`;
  const topology = topologyOf({ cluster: [old] }, { ask, send: ask, clock: systemClock } as never);
  await topology.open();
  expect(new Set(await topology.owners?.())).toEqual(new Set([old]));
  slots = moving;
  await expect(topology.owners?.()).rejects.toThrow(/slots are moving/);
});
