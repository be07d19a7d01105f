import { suiteFolder } from '@muster/rigs/cleanup';
import { expect, it } from 'vitest';
import { clusterHere } from '../../test/cluster-here.ts';
import { checkpoint, describerOf, type CheckpointSettings } from './checkpoint.ts';
import { Engine } from './engine.ts';
import type { EngineCluster } from './job-calls.ts';
import type { RunEvent } from './records.ts';
import { listRuns, Run } from './run.ts';
import type { Holding } from './runs.ts';

const dir = suiteFolder('muster-engine-');

/** A service that has executed one run. `seen` has the later descriptions, and each status that was sent by itself. */
async function warm(settings: CheckpointSettings = {}) {
  const here = clusterHere({ one: checkpoint(() => undefined, settings) }, dir);
  const world = {
    here,
    seen: [] as string[],
    releases: ['a'],
    onHold: (holding: Holding): Holding => holding,
    onCall: (args: unknown): unknown => args,
    /** Set: the owner's answers wait for it, as they do for a stalled store. */
    stall: undefined as Promise<void> | undefined,
  };
  const cluster: EngineCluster = {
    nodes: () => world.releases.map((release) => ({ name: 'here', state: 'up', trouble: undefined, release })),
    async call(job, args, options) {
      const answer = await here.call(job, args, options);
      if (job !== describerOf('one')) return answer;
      world.seen.push('describe');
      return { ...(answer as object), parsed: 'code' };
    },
    actor: (kind, key) => ({
      async *stream(handler, args, options) {
        for await (const row of here.actor(kind, key).stream(handler, world.onHold(args as Holding), options)) {
          await world.stall;
          yield row;
        }
      },
      async call(handler, args, options) {
        const { events = [] } = (args ?? {}) as { events?: RunEvent[] };
        for (const event of events) if (event.is === 'status') world.seen.push(event.status);
        const answer = await here.actor(kind, key).call(handler, world.onCall(args), options);
        await world.stall;
        return answer;
      },
    }),
  };
  const engineOf = (run: string, args = 1): Engine => new Engine(cluster, { run }).register('one', { args });
  await engineOf('first').execute().done;
  expect(world.seen.splice(0)).toEqual(['describe', 'running']);
  return Object.assign(world, { engineOf });
}

it('A new run describes no code again, and is recorded as running together with its lock', async () => {
  const { engineOf, seen } = await warm();
  const engine = engineOf('second');
  const handle = engine.execute();
  const early = new Promise((resolve) => handle.once('step', () => resolve(engine.overview())));
  await handle.done;
  expect(seen).toEqual([]);
  expect(await early).toMatchObject({ listed: { name: 'second', status: 'running' } });
});

it('Code is described again after a reload, and each time while releases differ', async () => {
  const world = await warm();
  world.here.load({ one: checkpoint(() => undefined, { check: () => 'not so' }) });
  for (const releases of [['a', 'b'], ['b']]) {
    world.releases = releases;
    await expect(world.engineOf('second').execute().done).rejects.toThrow('not so');
  }
});

it('A step that has gained a check since it was described does not run with wrong arguments', async () => {
  const { here, engineOf } = await warm();
  const ran: unknown[] = [];
  here.load({ one: checkpoint((args) => ran.push(args), { check: () => 'not so' }) });
  await expect(engineOf('second').execute().done).rejects.toThrow('not so');
  expect(ran).toEqual([]);
});

it('The arguments of each run are checked before anything is recorded', async () => {
  const { engineOf } = await warm({ check: (args: number) => (args === 2 ? 'not two' : undefined) });
  await expect(engineOf('second', 2).execute().done).rejects.toThrow('not two');
  expect(await engineOf('second').overview()).toMatchObject({ status: 'unknown' });
});

it('A run that exists is compared with the latest code, and keeps its status if that is refused', async () => {
  const { engineOf, here } = await warm({ version: 1 });
  here.load({ one: checkpoint(() => undefined, { version: 2 }) });
  await expect(engineOf('first').execute({ changed: 'refuse' }).done).rejects.toMatchObject({ code: 'changed' });
  expect(await engineOf('first').overview()).toMatchObject({ status: 'completed' });
});

it('An owner of 0.6 gets the beginning in a message of its own', async () => {
  const world = await warm();
  world.onHold = (holding) => ({ ...holding, opening: undefined });
  await world.engineOf('second').execute().done;
  expect(world.seen).toEqual(['running']);
});

it.each([
  ['with its last step', {}, []],
  ['in a message of its own for an owner of 0.6', { end: undefined }, ['completed']],
])('The end of a run is recorded %s', async (_, ignored, seen) => {
  const world = await warm();
  world.onCall = (args) => args && { ...args, ...ignored };
  const engine = world.engineOf('second').register('two', { job: 'one' });
  const handle = engine.execute();
  await handle.done;
  expect(world.seen).toEqual(seen);
  expect(await engine.overview()).toMatchObject({ status: 'completed', view: handle.view });
  expect((await listRuns(world.here)).at(-1)).toMatchObject({ name: 'second', status: 'completed' });
});

it('A run that pauses before its last step is not recorded as completed', async () => {
  const engine = (await warm()).engineOf('second').register('two', { job: 'one' });
  await engine.execute({ pauseBefore: 'two' }).done;
  expect(await engine.overview()).toMatchObject({ status: 'paused' });
});

it('A run that is cancelled while its opening waits for a stalled store does not stay running', async () => {
  const world = await warm();
  let recover = (): void => undefined;
  world.stall = new Promise((resolve) => (recover = resolve));
  const run = new Run(world.here, { run: 'second' });
  const handle = world.engineOf('second').execute();
  await expect.poll(() => run.overview()).toMatchObject({ listed: { status: 'running' } });
  expect(await handle.cancel()).toMatchObject({ status: 'cancelled' });
  recover();
  await expect.poll(() => run.overview()).toMatchObject({ status: 'cancelled', isHeld: false, completed: [] });
  await expect.poll(async () => (await listRuns(world.here)).at(-1)).toMatchObject({ status: 'cancelled' });
});

it('A cancel during the opening leaves a run as it is that somebody else has begun', async () => {
  const world = await warm();
  const engine = world.engineOf('first');
  const handle = engine.execute();
  world.onHold = (holding) => {
    void handle.cancel();
    return holding;
  };
  await expect(handle.done).rejects.toMatchObject({ code: 'cancelled' });
  expect(await engine.overview()).toMatchObject({ status: 'completed' });
});

it('A run that is withdrawn during a stall is listed, although its process hears no answer any more', async () => {
  const world = await warm();
  world.stall = new Promise(() => undefined);
  const handle = world.engineOf('second').execute();
  await expect.poll(() => new Run(world.here, { run: 'second' }).overview()).toMatchObject({ status: 'running' });
  await handle.cancel();
  expect((await listRuns(world.here)).at(-1)).toMatchObject({ name: 'second', status: 'cancelled' });
});
