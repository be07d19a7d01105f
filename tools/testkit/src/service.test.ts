import { expect, it } from 'vitest';
import { simulate } from './simulate.ts';

const ends: string[] = [];
const result = await simulate({
  seed: 7,
  nodes: 3,
  duration: 20_000,
  jobs: {
    resize: {
      idempotent: true,
      steps: [
        { do: 'wait', ms: 300 },
        { do: 'end', value: 'smaller' },
      ],
    },
  },
  // The code of your service, for each incarnation of its process. It gets the clock and the cluster.
  scenario: ({ coordinator, open }) => {
    const ask = (): void => {
      if (!open()) return;
      coordinator.cluster.call('resize').then(
        (value) => ends.push(String(value)),
        (error: { code: string }) => ends.push(error.code),
      );
      coordinator.process.clock.after(100, ask);
    };
    ask();
  },
  faults: [
    { at: 5_000, kind: 'kill-agent', node: 'w1', down: 2_000 },
    { at: 9_000, kind: 'kill-coordinator', down: 500 },
    { at: 12_000, kind: 'partition', node: 'w2', ms: 8_000 },
  ],
});

it('A simulated service gets every answer, whatever is killed or disconnected', () => {
  expect(result.violations).toEqual([]);
  expect(result.fired.size).toBe(3);
  expect(ends.length).toBeGreaterThan(100);
  expect(new Set(ends)).toEqual(new Set(['smaller'])); // Requests to a lost node were repeated at another one.
});
