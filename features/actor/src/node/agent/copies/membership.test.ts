import { pause } from '@muster/base';
import { numbersFrom, virtualClock } from '@muster/base/testing';
import type { Log, LogEntry } from '@muster/log';
import { memoryLogs } from '@muster/log';
import { describe, expect, it } from 'vitest';
import { Membership } from './membership.ts';

/** Nodes whose database is a round trip of so many milliseconds away. Each call takes as many as it does with PostgreSQL. */
function world(tripMs: number) {
  const [clock, store, random] = [virtualClock(), memoryLogs(), numbersFrom(1)];
  const [lapses, cut] = [[] as string[], new Set<string>()];
  const trips = (count: number): Promise<void> => pause(count * tripMs * (1 + random() / 5), { clock });
  const farLog = (address: string): Log => {
    const log = store.open('copies');
    const ask = async <T>(work: () => Promise<T>): Promise<T> => {
      await trips(0.5);
      if (cut.has(address)) throw new Error('The store is away.');
      return work().finally(() => trips(0.5));
    };
    const all = async (options: object): Promise<LogEntry[]> => {
      const entries: LogEntry[] = [];
      for await (const entry of log.read(options)) entries.push(entry);
      return entries;
    };
    const far: Partial<Log> = {
      append: (values, options) => ask(() => log.append(values, options)),
      trim: (upTo) => ask(() => log.trim(upTo)),
      async *read(options = {}) {
        const entries = await ask(() => all(options));
        if (entries.length > 0) await trips(1);
        yield* entries;
      },
      async *follow({ after } = {}) {
        for await (const { position } of log.follow({ after })) {
          if (position <= (after ?? 0)) continue;
          await trips(0.5);
          const entries = await ask(() => all({ after }));
          after = entries.at(-1)?.position;
          yield* entries;
        }
      },
    };
    return far as Log;
  };
  const pass = async (time: number): Promise<void> => {
    for (let left = time; left > 0; left -= 25) {
      clock.advance(25);
      await new Promise(setImmediate);
    }
  };
  const start = (address: string): Membership =>
    new Membership({
      open: async () => farLog(address),
      clock,
      wallClock: () => clock.now(),
      self: { version: 1, address, copy: address, node: 'n', ms: 7_000, pid: 1 },
      leaseMs: 5_000,
      hasEnded: () => false,
      claims: () => ({ kinds: [], handlers: [], keeps: [], waits: [] }),
      waits: () => [],
      changed() {},
      lapsed: () => void (cut.has(address) || lapses.push(address)),
    });
  return { lapses, cut, pass, start };
}

describe('With a distant database', () => {
  it.each([
    [6, 150],
    [2, 300],
    [3, 300],
  ])('none of %i nodes loses its lease at %i ms, also while one has died', async (count, tripMs) => {
    const { lapses, cut, pass, start } = world(tripMs);
    const nodes: Membership[] = [];
    for (let n = 0; n < count; n += 1) {
      nodes.push(start(`n${n}`));
      await pass(3_100);
    }
    await pass(60_000);
    cut.add('n0');
    await pass(30_000);
    expect(lapses).toEqual([]);
    expect(nodes.at(-1)?.directory.members.size).toBe(count - 1);
  });
});
