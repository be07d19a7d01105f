import { operate } from '@muster/coordinator';
import { type Cluster } from 'muster';
import { isAlive } from '@muster/testkit/chaos';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Coordinator } from '../harness/coordinator.ts';
import { guardiansOf } from '../harness/coordinator.ts';
import { beating, endedBy, quiet, untilDead } from '../harness/evidence.ts';
import { guardiansIn, Lab } from '../harness/lab.ts';
import { throughout, until } from '../harness/wait.ts';

const lab = new Lab({ timeouts: 'real' });
let addresses: string[];
let observer: Cluster;

beforeAll(async () => {
  addresses = (await lab.nodes(['a', 'b'], { set: { lease: 15_000, closedGrace: 5_000 } })).map(
    ({ address }) => address,
  );
  observer = await lab.cluster(addresses);
});
afterEach(() => quiet(lab));
afterAll(() => lab.close());

interface Scene {
  readonly coordinator: Coordinator;
  readonly incarnation: string;
  readonly beat: string;
  readonly guardian: number;
}

/** A coordinator with two streams, and with so small a block of counters that every few casts wait for its guardian. */
async function streaming(constants: Record<string, number> = {}): Promise<Scene> {
  const coordinator = lab.coordinator();
  const incarnation = await coordinator.connect({ ...lab.options(addresses), constants: { block: 2, ...constants } });
  const beat = lab.beat();
  await coordinator.begin('tick', 'scatter', 'tick', { beat }, { over: 'nodes' });
  await beating(beat, 2);
  return { coordinator, incarnation, beat, guardian: await coordinator.guardian() };
}

async function next(coordinator: Coordinator, old: number): Promise<number> {
  return until(
    'another guardian is there',
    async () => (await coordinator.guardian().catch(() => old)) !== old && coordinator.guardian(),
  );
}

/** Until then, whatever ends with the coordinator waits longer for its end. */
async function guarded(incarnation: string): Promise<void> {
  const operator = operate({ nodes: addresses, secret: lab.secret });
  await until('each node has a link with the guardian', async () => {
    const { answers } = await operator.sessions();
    const mine = answers
      .flatMap(({ value }) => value.sessions)
      .filter(({ coordinator }) => coordinator === incarnation);
    return mine.length === addresses.length && mine.every((session) => session.guarded);
  }).finally(() => operator.close());
}

async function flows(coordinator: Coordinator): Promise<void> {
  const { rows } = await coordinator.state('tick');
  await until('rows go on', async () => (await coordinator.state('tick')).rows > rows + 5);
  expect((await coordinator.state('tick')).error).toBeUndefined();
}

async function killAndLook({ coordinator, incarnation, beat }: Scene): Promise<void> {
  await guarded(incarnation);
  coordinator.signal('SIGKILL');
  await untilDead({ observer, workers: lab.workers, incarnation, beat });
  expect(await endedBy({ workers: lab.workers, incarnation })).toEqual(['fence', 'fence']);
}

describe('A guardian that is killed', () => {
  it('is replaced while the work goes on, and the new one does its work', async () => {
    const scene = await streaming();
    const { coordinator, guardian, incarnation } = scene;
    process.kill(guardian, 'SIGKILL');
    expect(await coordinator.tell('call', 'add', { a: 1, b: 2 })).toBe(3);
    await next(coordinator, guardian);
    await flows(coordinator);
    expect(await coordinator.tell('incarnation')).toBe(incarnation);
    await killAndLook(scene);
  });

  it('and whose coordinator is killed before the next one is ready leaves nothing', async () => {
    const { coordinator, guardian, incarnation, beat } = await streaming();
    process.kill(guardian, 'SIGKILL');
    await until('another guardian begins', () => guardiansOf(coordinator.pid).some((pid) => pid !== guardian));
    coordinator.signal('SIGKILL');
    await until('the guardian has gone', () => guardiansIn(lab).length === 0);
    await untilDead({ observer, workers: lab.workers, incarnation, beat });
  });

  it('again and again ends nothing that runs', async () => {
    const scene = await streaming();
    const { coordinator, incarnation } = scene;
    let guardian = 0;
    for (let deaths = 0; deaths < 4; deaths += 1) {
      guardian = await next(coordinator, guardian);
      process.kill(guardian, 'SIGKILL');
    }
    await flows(coordinator);
    expect(await coordinator.tell('call', 'add', { a: 1, b: 2 })).toBe(3);
    expect(await coordinator.tell('incarnation')).toBe(incarnation);
    await killAndLook(scene);
  });
});

describe('A guardian that is stopped', () => {
  it('is replaced when it has been silent for the connect time, though nothing is asked of it', async () => {
    const scene = await streaming({ block: 4_096 });
    const { coordinator, guardian, incarnation } = scene;
    process.kill(guardian, 'SIGSTOP');
    await until('the guardian has been replaced', () => !isAlive(guardian));
    await next(coordinator, guardian);
    await flows(coordinator);
    expect(await coordinator.tell('incarnation')).toBe(incarnation);
    await killAndLook(scene);
  });

  it('is not left behind by a close that leaves it nothing to do', async () => {
    // Kills that are not confirmed within this time are left to the guardian.
    const { coordinator, guardian } = await streaming({ kill: 3_000 });
    process.kill(guardian, 'SIGSTOP');
    await coordinator.tell('close');
    await until('the guardian has gone', () => !isAlive(guardian));
  });

  it('lets nothing be cast, and is replaced when it has not answered for the connect time', async () => {
    const scene = await streaming();
    const { coordinator, guardian } = scene;
    process.kill(guardian, 'SIGSTOP');
    // The block holds a few counters more; the calls beyond it wait.
    const marks = lab.beat();
    for (let i = 0; i < 8; i += 1) await coordinator.begin(`mark ${i}`, 'call', 'mark', { beat: marks });
    const overs = async (): Promise<number> => {
      const states = await Promise.all(Array.from({ length: 8 }, (_, i) => coordinator.state(`mark ${i}`)));
      return states.filter(({ ended }) => ended).length;
    };
    await throughout('some casts wait', 700, async () => (await overs()) < 8);
    await until('the guardian has been replaced and all is cast', async () => (await overs()) === 8);
    expect(isAlive(guardian)).toBe(false);
    await flows(coordinator);
    await killAndLook(scene);
  });
});

describe('A process that connects again and again, as at each hot reload', () => {
  it('has one guardian process, whose death and end concern each of its coordinators', async () => {
    const guardians = (): number[] => guardiansOf(process.pid);
    const [one, other] = [await lab.cluster(addresses), await lab.cluster(addresses)];
    const [guardian = 0, ...more] = guardians();
    expect(more).toEqual([]);
    await one.close();
    expect(guardians()).toEqual([guardian]);
    process.kill(guardian, 'SIGKILL');
    await until('another guardian is there', () => guardians().length === 1 && guardians()[0] !== guardian);
    for (const cluster of [observer, other]) expect(await cluster.call('add', { a: 1, b: 2 })).toBe(3);
    await other.close();
  });
});
