import { virtualClock } from '@muster/base/testing';
import { describe, expect, it } from 'vitest';
import { InterruptedRuns } from './interrupted-runs.ts';

interface Entry {
  readonly name: string;
  readonly isQueued?: boolean;
  isInterrupted: boolean;
}

function service(entries: Entry[], hasCopies = true) {
  const clock = virtualClock();
  const asked: string[] = [];
  const warned: unknown[] = [];
  const actor = (_kind: string, key: string) => ({
    async call() {
      asked.push(key);
      return key === '*' ? entries : entries.find(({ name }) => name === key)?.isInterrupted;
    },
  });
  const runs = new InterruptedRuns({
    cluster: { actor } as never,
    hasCopies,
    clock,
    ending: new AbortController().signal,
    warn: (_, facts) => void warned.push(facts),
  });
  const pass = async (seconds: number): Promise<void> => {
    for (let n = 0; n < seconds; n += 1) {
      clock.advance(1_000);
      await new Promise(setImmediate);
    }
  };
  void runs.watch();
  return { runs, asked, warned, pass };
}

describe('A service', () => {
  it('is warned once of the runs that nobody continues, and then asks nothing until a copy ends', async () => {
    const continued = { name: 'continued', isQueued: false, isInterrupted: true };
    const elsewhere = { name: 'elsewhere', isQueued: false, isInterrupted: false };
    const left = ['a', 'b'].map((name) => ({ name, isQueued: false, isInterrupted: true }));
    const { runs, asked, warned, pass } = service([...left, continued, elsewhere]);
    await pass(12);
    continued.isInterrupted = false;
    await pass(10);
    asked.length = 0;
    await pass(60);
    expect([warned, asked]).toEqual([[{ runs: 'a, b', count: 2 }], []]);
    elsewhere.isInterrupted = true;
    void runs.watch();
    await pass(60);
    expect(warned.slice(1)).toEqual([{ runs: 'elsewhere', count: 1 }]);
  });

  it('gives a queue some minutes to continue a run', async () => {
    const { warned, pass } = service([{ name: 'queued', isQueued: true, isInterrupted: true }]);
    await pass(240);
    expect(warned).toEqual([]);
    await pass(120);
    expect(warned).toEqual([{ runs: 'queued', count: 1 }]);
  });

  it('leaves the runs of an earlier release alone if a copy of that release may execute them', async () => {
    const [copy, alone] = [true, false].map((hasCopies) => service([{ name: 'old', isInterrupted: true }], hasCopies));
    await Promise.all([copy?.pass(60), alone?.pass(60)]);
    expect([copy?.asked, alone?.warned]).toEqual([['*'], [{ runs: 'old', count: 1 }]]);
  });
});
