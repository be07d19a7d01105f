import { virtualClock } from '@muster/rexi/testing';
import { expect, it } from 'vitest';
import type {
  Executor,
  ExecutorEvents,
  Executors,
  Task,
} from '../../../../../../packages/worker/src/contract/executor.ts';
import { ActorEvictor } from '../actor-evictor.ts';
import type { ActivationOptions } from './activation.ts';
import { Activation } from './activation.ts';
import { overdue } from '../../define/commands.ts';
import { rulesOf } from '../../define/actor-rules.ts';

const none = (): void => undefined;

/** The options of an actor in this executor. */
function optionsIn(executor: Executor, own: Pick<ActivationOptions, 'rules' | 'clock' | 'hung'>): ActivationOptions {
  const executors = { acquire: () => Promise.resolve(executor), release: none, retire: none } as Partial<Executors>;
  return {
    executors: executors as Executors,
    name: 'a/k',
    evictor: new ActorEvictor(),
    kind: 'a',
    task: 1,
    args: () => Promise.resolve(Buffer.alloc(0)),
    yields: () => false,
    up: none,
    down: none,
    checked: none,
    movable: none,
    prepared: () => false,
    storeSnapshot: none,
    operate: () => Promise.reject(new Error('none')),
    said: none,
    ...own,
  };
}

it('What an actor does by itself may take its time once for each thing, from when that begins', async () => {
  const clock = virtualClock();
  const hung: number[] = [];
  let says: (begins: boolean) => void = () => undefined;
  const run = (task: Task, events: ExecutorEvents): void => {
    events.taken(task.id);
    says = (begins) => events.request(task.id, 0, 'own', Buffer.alloc(begins ? 1 : 0));
  };
  const executor = { ending: false, run } as Partial<Executor> as Executor;
  const rules = rulesOf('a', { limits: { wall: 50 } });
  const options = optionsIn(executor, { rules, clock, hung: () => void hung.push(clock.now()) });
  await Activation.start(options, new AbortController().signal);
  for (const ms of [40, 49]) {
    says(true);
    await clock.pass(ms);
    says(false);
  }
  await clock.pass(500);
  expect(hung).toEqual([]);
  const began = clock.now();
  says(true);
  await clock.pass(500);
  expect(hung).toEqual([began + 50]);
});

/** An actor in an executor that does nothing of what it is told; and what it was told, with the time. */
async function deaf(isolation: 'shared' | 'exclusive', isUp: boolean, neighbours = 0) {
  const clock = virtualClock();
  const heard: string[] = [];
  const note = (what: string): void => void heard.push(`${clock.now()} ${what}`);
  let events: ExecutorEvents | undefined;
  const executor = {
    ending: false,
    run(task: Task, told: ExecutorEvents) {
      events = told;
      if (isUp) told.taken(task.id);
    },
    abort: (_task: number, reason: string) => note(reason),
    answer: () => undefined,
    kill: (why: string) => (note('killed'), events?.exited(why, 'killed'), Promise.resolve()),
  } as Partial<Executor> as Executor;
  const controller = new AbortController();
  const rules = rulesOf('a', { isolation, stopMs: 100 });
  const options = optionsIn(executor, { rules, clock, hung: () => note('hung') });
  for (let made = 0; made < neighbours; made += 1) await Activation.start(options, new AbortController().signal);
  const starting = Activation.start(options, controller.signal);
  starting.catch(none);
  await clock.settle();
  /** The executor announces that it keeps the time itself, and may be silent for `ms`. */
  const watch = (ms: number): void => events?.request(1, 0, 'watching', Buffer.from(String(ms)));
  return { clock, heard, controller, starting, watch };
}

it('An actor that is not to start any more is asked to end, and its shared process is killed only when that does not answer', async () => {
  const { clock, heard, controller } = await deaf('shared', false);
  controller.abort();
  await clock.pass(1_000);
  expect(heard).toEqual(['0 closing', `100 ${overdue}`, '200 killed']);
});

it('An actor that does not stop in its time is let go of by a shared process, and killed with its own', async () => {
  for (const [isolation, last] of [
    ['shared', [`100 ${overdue}`, '200 killed']],
    ['exclusive', ['100 killed']],
  ] as const) {
    const { clock, heard, controller, starting } = await deaf(isolation, true);
    void (await starting).stop();
    await clock.pass(100);
    controller.abort();
    await clock.pass(1_000);
    expect(heard).toEqual(['0 closing', ...last]);
  }
});

it.each([
  ['until the silence that it has announced is over', 1_000, 1_000],
  ['for 5 minutes at most', 3_600_000, 300_100],
])('A shared process that keeps the time of an end itself is left alone %s', async (_, announced, until) => {
  const { clock, heard, controller, starting, watch } = await deaf('shared', true);
  void (await starting).stop();
  watch(announced);
  await clock.pass(100);
  controller.abort();
  await clock.pass(400_000);
  expect(heard).toEqual(['0 closing', `${until} ${overdue}`, `${until + 100} killed`]);
});

it.each([
  [0, 120_200],
  [200_000, 240_400],
])('A trial without an answer is given up only after the announced silence of %i ms', async (announced, until) => {
  const { clock, heard, starting, watch } = await deaf('shared', true);
  (await starting).check();
  watch(announced);
  await clock.pass(400_000);
  expect(heard).toEqual([`${until} hung`]);
});

it('A blocked process with several actors has a minute before one that is to end costs all their state', async () => {
  const { clock, heard, controller, starting } = await deaf('shared', true, 1);
  void (await starting).stop();
  await clock.pass(100);
  controller.abort();
  await clock.pass(400_000);
  expect(heard).toEqual(['0 closing', `60000 ${overdue}`, '60100 killed']);
});

it('An actor that is in a hurry, as a durable one is in a drain, waits for no neighbours', async () => {
  const { clock, heard, controller, starting, watch } = await deaf('shared', true, 1);
  const activation = await starting;
  activation.hurry();
  void activation.stop();
  watch(10_000);
  await clock.pass(100);
  controller.abort();
  await clock.pass(1_000);
  expect(heard).toEqual(['0 closing', `100 ${overdue}`, '200 killed']);
});
