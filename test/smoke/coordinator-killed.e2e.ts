import { afterAll, expect, it } from 'vitest';
import { serviceWithBadJobs } from '../harness/bad-jobs.ts';
import { endedBy, quiet, untilDead } from '../harness/evidence.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0 });
afterAll(() => lab.close());

it('A killed coordinator leaves no job, whatever its jobs do: its guardian fences it, and then ends', async () => {
  const scene = await serviceWithBadJobs(lab, await lab.nodes(['a', 'b']), { busy: 'spin' });
  scene.coordinator.signal('SIGKILL');
  await untilDead(scene);
  expect(await endedBy(scene)).toEqual(['fence', 'fence']);
  await until('the guardian has gone', () => guardiansIn(lab).length === 0);
  await quiet(lab);
});
