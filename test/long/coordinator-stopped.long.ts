import { defaults } from '@muster/rexi';
import { afterAll, it } from 'vitest';
import { quiet } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { expectFence } from '../harness/stopped-coordinator.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

it('A coordinator that is stopped for 40 s, by default, is fenced after 30 s', async () => {
  await expectFence(lab, await lab.nodes(['a', 'b']), { more: 40_000 - defaults.vouch });
  await quiet(lab);
});
