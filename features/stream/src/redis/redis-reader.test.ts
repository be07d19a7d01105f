import { ClusterError, systemClock } from '@muster/base';
import { expect, it } from 'vitest';
import { RedisReader } from './redis-reader.ts';
import { handBack } from './scripts.ts';

it('A reader asks for fewer events when an answer does not arrive in time', async () => {
  let reads = 0;
  const connection = {
    clock: systemClock,
    run: async () => [[], -1, 0, 0, 0],
    async send(key: string, args: readonly string[]) {
      if (args[0] === 'XPENDING') return [];
      if ((reads += 1) > 5) throw new Error('It asks for as many as before.');
      if (Number(args[args.indexOf('COUNT') + 1]) > 20) throw new ClusterError('unavailable', 'The link is slow.');
      return [key, [[Buffer.from('1-0'), [Buffer.from('m'), Buffer.of(1)]]]];
    },
  };
  const reader = new RedisReader({ connection, blocking: connection, key: 'a', group: 'g', consumer: 'c' } as never);
  expect(await reader.read(256)).toHaveLength(1);
});

it('A reader hands back the events that it has missed, and none that it holds', async () => {
  const state = { held: 0, handedBack: [] as string[] };
  const connection = {
    clock: { ...systemClock, now: () => state.held * 1_000 },
    async run(script: unknown, _keys: unknown, ...args: string[]) {
      if (script === handBack) return state.handedBack.push(...args.slice(3));
      const due = state.handedBack.map((position) => [Buffer.from(position), Buffer.of(2), 1, 0]);
      return [due, -1, 0, 0, state.held - due.length];
    },
    async send(key: string, args: readonly string[]) {
      if (args[0] === 'XPENDING') return [[Buffer.from('1-0')], [Buffer.from('2-0')]];
      return [key, [[Buffer.from('1-0'), [Buffer.from('m'), Buffer.of(1)]]]];
    },
  };
  const reader = new RedisReader({ connection, blocking: connection, key: 'a', group: 'g', consumer: 'c' } as never);
  await reader.read(9);
  state.held = 2;
  expect(await reader.read(9)).toMatchObject([{ position: '2-0', attempt: 1 }]);
  expect(state.handedBack).toEqual(['2-0']);
});

it('A reader acknowledges and hands back more events than a call can have arguments', async () => {
  const positions = new Set<string>();
  const connection = {
    clock: systemClock,
    async run(_script: unknown, _keys: unknown, ...args: string[]) {
      for (const one of args) if (one.startsWith('1-')) positions.add(one);
      return [[], 0];
    },
  };
  const reader = new RedisReader({ connection, blocking: connection, key: 'a', group: 'g', consumer: 'c' } as never);
  const bytes = Buffer.of(1);
  const all = Array.from({ length: 150_000 }, (_, n) => ({ position: `1-${n}`, bytes, attempt: 1 }));
  await reader.acknowledge(all);
  expect(positions.size).toBe(all.length);
  positions.clear();
  await reader.handBack(all);
  expect(positions.size).toBe(all.length);
});
