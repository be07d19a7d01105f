import { ClusterError, systemClock } from '@muster/base';
import { expect, it } from 'vitest';
import type { Delivery } from '../events.ts';
import { RedisReader } from './redis-reader.ts';

it('A reader asks for fewer events when an answer does not arrive in time', async () => {
  let reads = 0;
  const connection = {
    clock: systemClock,
    run: async () => [[], -1, 0, 0, 0],
    async send(key: string, args: readonly string[]) {
      if ((reads += 1) > 5) throw new Error('It asks for as many as before.');
      if (Number(args[args.indexOf('COUNT') + 1]) > 20) throw new ClusterError('unavailable', 'The link is slow.');
      return [key, args.at(-1) === '1-0' ? [] : [[Buffer.from('1-0'), [Buffer.from('m'), Buffer.of(1)]]]];
    },
  };
  const reader = new RedisReader({ connection, blocking: connection, key: 'a', group: 'g', consumer: 'c' } as never);
  expect(await reader.read(256)).toHaveLength(1);
});

it('A reader that looks for missed events does not repeat one that it acknowledges meanwhile', async () => {
  const entry = (position: string): unknown => [Buffer.from(position), [Buffer.from('m'), Buffer.of(1)]];
  let held = 0;
  const connection = {
    clock: { ...systemClock, now: () => held * 1_000 },
    run: async () => [[], -1, 0, 0, held],
    async send(key: string, args: readonly string[]) {
      if (args.at(-1) !== '0') return [key, args.at(-1) === '>' ? [entry('1-0')] : []];
      await reader.acknowledge(first);
      return [key, [entry('1-0'), entry('2-0')]];
    },
  };
  const reader = new RedisReader({ connection, blocking: connection, key: 'a', group: 'g', consumer: 'c' } as never);
  const first: readonly Delivery[] = (await reader.read(9)) ?? [];
  held = 2;
  expect(await reader.read(9)).toMatchObject([{ position: '2-0' }]);
});
