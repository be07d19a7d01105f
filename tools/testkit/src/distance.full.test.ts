import { defaults } from '@muster/rexi';
import { fairness } from '@muster/rexi/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { swap } from './planted/breaking.ts';
import { simulate } from './simulate.ts';

const { windowRows, windowBytes, inFlight, block } = defaults;
const row = 'x'.repeat(10_000);
const jobs = {
  bulk: { stream: true, steps: [{ do: 'rows', rows: Array.from({ length: 500 }, () => row), batch: 6 } as const] },
  small: { steps: [{ do: 'end', value: 1 } as const] },
};

/** Milliseconds of most calls beside so much else, over a link with 1 MB/s and 20 ms there and back. */
async function callTime({ streams = 0, calls = 0 }): Promise<number | undefined> {
  const times: number[] = [];
  const { violations } = await simulate({
    seed: 1,
    nodes: 1,
    duration: 12_000,
    ending: 'close',
    failpoints: [],
    constants: { windowRows, windowBytes, inFlight, block },
    jobs,
    faults: [{ at: 500, kind: 'slow', node: 'w1', ms: 11_000, latency: 10, bandwidth: 1_000_000 }],
    scenario: ({ coordinator, open }) => {
      const { cluster, process } = coordinator;
      const read = async (): Promise<void> => {
        for await (const _ of cluster.stream('bulk'));
      };
      const call = async (): Promise<void> => {
        const began = process.now;
        await cluster.call('small');
        times.push(process.now - began);
      };
      process.clock.after(1_000, () => {
        for (let i = 0; i < streams; i += 1) void read().catch(() => undefined);
        for (let i = 0; i < calls; i += 1) void cluster.call('small', Buffer.alloc(5_000_000)).catch(() => undefined);
      });
      const next = (): void => {
        if (!open() || process.now > 10_000) return;
        void call().catch(() => undefined);
        process.clock.after(100, next);
      };
      process.clock.after(2_000, next);
    },
  });
  // Rows are not noted here, so only rules about windows can be checked.
  expect(violations.filter(({ rule }) => rule.startsWith('window'))).toEqual([]);
  expect(times.length).toBeGreaterThan(40);
  // Some calls wait for the start of a process.
  return times.toSorted((a, b) => a - b)[Math.floor(0.8 * times.length)];
}

const restore: (() => void)[] = [];
afterEach(() => restore.splice(0).forEach((undo) => undo()));

describe('On a simulated link of 1 MB/s', () => {
  it('a call beside four busy streams takes at most five round trips', async () => {
    expect(await callTime({ streams: 4 })).toBeLessThan(100);
  });

  it('a call beside four others with large arguments takes at most five round trips', async () => {
    expect(await callTime({ calls: 4 })).toBeLessThan(100);
  });

  it('a call would take more than a second if all messages had one queue', async () => {
    restore.push(swap(fairness, 'flowOf', () => () => 0));
    expect(await callTime({ streams: 4 })).toBeGreaterThan(1_000);
  });
});
