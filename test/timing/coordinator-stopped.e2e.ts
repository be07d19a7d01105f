import { afterAll, it } from 'vitest';
import { quiet } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { expectFence } from '../harness/stopped-coordinator.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

// The usual constants are in test/faults and test/long.
it('A coordinator that is stopped for longer than its guardian vouches is fenced; continued, it hears so and goes on under a new incarnation', async () => {
  const constants = { vouch: 2_000, lease: 1_500, heartbeat: 300 };
  await expectFence(lab, await lab.nodes(['a', 'b'], { set: constants }), { constants, more: 1_000 });
  await quiet(lab);
});
