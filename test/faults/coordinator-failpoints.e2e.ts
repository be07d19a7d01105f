import type { Cluster } from 'muster';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Coordinator } from '../harness/coordinator.ts';
import { beating, quiet, untilDead } from '../harness/evidence.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import { until } from '../harness/wait.ts';

/** Where it dies; the count lets jobs run before it does. */
const points = [
  'block-registered:3',
  'before-cast:4',
  'after-cast:4',
  'after-init:3',
  'before-start:3',
  'after-start:3',
  'mid-stream:20',
  'before-kill:2',
  'after-kill:2',
  'before-release',
];

const lab = new Lab();
const constants = { block: 4 };
let observer: Cluster;
let addresses: string[];

beforeAll(async () => {
  addresses = (await lab.nodes(['a', 'b'])).map(({ address }) => address);
  observer = await lab.cluster(addresses);
});
afterEach(() => quiet(lab));
afterAll(() => lab.close());

/** Casts by ones and by twos, chooses streams, reads, cancels, closes: passes every point at least once. */
async function live(coordinator: Coordinator, beat: string): Promise<void> {
  await coordinator.begin('held', 'scatter', 'hold', { beat }, { over: 'nodes' });
  await beating(beat, 2);
  for (const name of ['one', 'two', 'three'])
    await coordinator.begin(name, 'scatter', 'tick', { beat }, { over: 'nodes' });
  await until('rows arrive', async () => (await coordinator.state('three')).rows > 20);
  for (const name of ['one', 'two']) await coordinator.tell('abort', name);
  await coordinator.tell('close');
}

describe('A coordinator that is killed', () => {
  it.each(points)('at %s leaves no job and no guardian, long before a lease ends', async (point) => {
    const beat = lab.beat();
    const coordinator = lab.coordinator(point);
    const incarnation = await coordinator.connect({ ...lab.options(addresses, { constants }) });
    // What is told to a coordinator that is dead fails.
    void live(coordinator, beat).catch(() => undefined);
    expect((await coordinator.gone('the coordinator', 120_000)).signal).toBe('SIGKILL');
    await until('it has named the failpoint', () => coordinator.errors.includes(`failpoint ${point.split(':')[0]}\n`));
    await until('the guardian has gone', () => guardiansIn(lab).length === 0);
    await untilDead({ observer, workers: lab.workers, incarnation, beat });
    expect(lab.workers.every((worker) => worker.startedFor(incarnation).length > 0)).toBe(true);
  });

  it('in production passes no failpoint, whatever the environment says', async () => {
    const coordinator = lab.coordinator();
    expect(await coordinator.tell('failpoint')).toMatch(/failpoint\/off\.js$/);
    expect(await lab.coordinator('nowhere').tell('failpoint')).toMatch(/failpoint\/on\.js$/);
  });
});
