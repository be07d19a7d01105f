import type { Constants } from '@muster/rexi';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { beating, endedBy, quiet, runners, untilDead } from '../harness/evidence.ts';
import { Lab } from '../harness/lab.ts';
import { throughout, until } from '../harness/wait.ts';

const lab = new Lab({ spares: 0, timeouts: 'real' });
const { workers } = lab;
beforeAll(async () => void (await lab.node('a')));
afterAll(() => quiet(lab).finally(() => lab.close()));

/** Milliseconds between two beats of a job. These jobs live long, and each beat wakes three processes. */
const every = 40;

/** A coordinator with a stream and a deaf job. */
async function streaming(constants: Partial<Constants>) {
  const coordinator = lab.coordinator();
  const incarnation = await coordinator.connect({ ...lab.options(workers.map(({ address }) => address)), constants });
  const beat = lab.beat();
  for (const job of ['tick', 'hold']) await coordinator.begin(job, 'scatter', job, { beat, every }, { over: 'nodes' });
  await beating(beat, 2);
  await until('rows arrive', async () => (await coordinator.state('tick')).rows > 5);
  await until('the node has told of both jobs', () => workers[0]?.startedFor(incarnation).length === 2);
  return { coordinator, workers, incarnation, beat };
}

describe.concurrent('A coordinator that is stopped', () => {
  it.each([3_000, 10_000])('for %i ms loses nothing, since its guardian vouches for it', async (ms) => {
    const { coordinator, incarnation } = await streaming({});
    const alive = runners(workers, incarnation);
    coordinator.signal('SIGSTOP');
    await throughout('its jobs live', ms, () => runners(workers, incarnation).length === alive.length);
    coordinator.signal('SIGCONT');
    const before = await coordinator.state('tick');
    await until('rows go on', async () => (await coordinator.state('tick')).rows > before.rows + 100);
    const after = await coordinator.state('tick');
    expect(after.error).toBeUndefined();
    expect((await coordinator.state('hold')).ended).toBe(false);
    expect(runners(workers, incarnation)).toEqual(alive);
    await coordinator.tell('close');
  });

  it('for longer than its guardian vouches is fenced; continued, it hears so and goes on under a new incarnation', async () => {
    const { coordinator, ...scene } = await streaming({ vouch: 5_000 });
    coordinator.signal('SIGSTOP');
    await untilDead(scene);
    expect(await endedBy(scene)).toEqual(['fence']);
    coordinator.signal('SIGCONT');
    const ends = await Promise.all(['tick', 'hold'].map((name) => coordinator.over(name)));
    expect(ends.map(({ error }) => error?.code)).toEqual(['fenced', 'fenced']);
    expect(await coordinator.tell('call', 'add', { a: 1, b: 2 })).toBe(3);
    expect(await coordinator.tell('incarnation')).not.toBe(scene.incarnation);
    await coordinator.tell('close');
  });
});
