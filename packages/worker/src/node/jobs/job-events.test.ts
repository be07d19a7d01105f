import { describe, expect, it } from 'vitest';
import { JobsBench } from '../../../test/jobs-bench.ts';

describe('A reply', () => {
  it('waits for others only while its session has other jobs', async () => {
    const bench = new JobsBench({ scripts: { answer: { steps: [{ do: 'end', value: 42 }] } } });
    await bench.cast('answer', [1, 2, 3]);
    await bench.cast('answer', 4);
    expect(bench.hurried).toEqual([3, 4]);
  });
});
