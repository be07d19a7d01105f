import { afterAll, beforeAll, describe, it } from 'vitest';
import { quiet } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { expectFence, expectSurvival } from '../harness/stopped-coordinator.ts';

const lab = new Lab({ spares: 0 });
beforeAll(async () => void (await lab.node('a')));
afterAll(() => quiet(lab).finally(() => lab.close()));

describe.concurrent('A coordinator that is stopped', () => {
  it('for 3 s and for 10 s loses nothing, since its guardian vouches for it', async () => {
    await Promise.all([3_000, 10_000].map((ms) => expectSurvival(lab, lab.workers, ms)));
  });

  // The exact bounds are in test/timing and test/long.
  it('is fenced after about 30 s by default', async () => {
    await expectFence(lab, lab.workers, { more: 1_000, slack: 8_000 });
  });
});
