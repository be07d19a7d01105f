import { defaults } from '@muster/rexi';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { serviceWithBadJobs } from '../harness/bad-jobs.ts';
import { endedBy, quiet, untilDead } from '../harness/evidence.ts';
import { killBoth } from '../harness/kill-both.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';
import type { Worker } from '../harness/worker.ts';

// The plain kill is in test/smoke, and the deaths that have a published bound are in test/timing.
const lab = new Lab({ spares: 0 });
let node: Worker;
beforeAll(async () => void (node = await lab.node('a')));
afterEach(async () => {
  await until('the guardian has gone', () => guardiansIn(lab).length === 0);
  await quiet(lab);
});
afterAll(() => lab.close());

describe('A coordinator', () => {
  it('that is killed with its guardian, while an answer is unread there, loses its jobs by the lease: both links are reset', async () => {
    const proxy = await lab.proxy();
    const { lease, closedGrace } = defaults;
    const behind = await lab.node('b', { proxy, set: { lease, closedGrace } });
    const scene = await serviceWithBadJobs(lab, [behind], { through: [proxy] });
    const [wire] = proxy.of('guardian');
    wire?.hold('down');
    await until('an answer is on its way', () => wire?.heldBytes('down') !== 0);
    await killBoth(scene.coordinator, () => wire?.release('down'));
    await untilDead(scene);
    expect(await endedBy(scene)).toEqual(['lease']);
    await scene.observer.close();
  });

  it('that calls process.exit right after a cast is fenced, and leaves nothing', async () => {
    const { coordinator, ...scene } = await serviceWithBadJobs(lab, [node]);
    void coordinator.tell('exitAfterCast', 'spin', { beat: scene.beat }).catch(() => undefined);
    expect((await coordinator.ended).code).toBe(7);
    expect(await endedBy(scene)).toEqual(['fence']);
    await untilDead(scene);
  });

  it('that closes takes its jobs and its guardian with it', async () => {
    const { coordinator, ...scene } = await serviceWithBadJobs(lab, [node]);
    await coordinator.tell('close');
    await untilDead(scene);
    expect((await coordinator.state('tick')).error?.code).toBe('closed');
  });
});
