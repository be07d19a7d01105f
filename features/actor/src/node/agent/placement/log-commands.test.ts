import { ValueCodec } from '@muster/rexi';
import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import type { Job } from '../../../../../../packages/worker/src/node/jobs/job.ts';
import type { Session } from '../../../../../../packages/worker/src/node/sessions.ts';
import { NodeDisk } from '../../../../../../tools/testkit/src/scripted/node-disk.ts';
import { ActorLogs } from '../journal/actor-logs.ts';
import type { LogOrder } from '../../../../../../packages/worker/src/contract/actor-order.ts';
import { LogCommands } from './log-commands.ts';

const codec = new ValueCodec();

/** A process of a node, and two coordinators. */
function processOn({ logs: store, memory }: NodeDisk) {
  const clock = virtualClock();
  const sessions = [1, 2].map(() => ({}) as Partial<Session> as Session);
  const [first, second] = sessions;
  const orders = new LogCommands({
    logs: new ActorLogs('a', store, { memory }),
    clock,
    sessions: () => sessions,
    end: async () => undefined,
    isBusy: () => false,
    notice: () => undefined,
    endAll: () => undefined,
    kinds: () => new Set(['account']),
  });
  const ask = async (order: LogOrder, args: object = {}, session = first): Promise<string> =>
    (await orders.perform(order, 'account', 'ada', { task: { args: codec.pack(args) }, session } as unknown as Job))
      .reason;
  return { clock, sessions, orders, ask, second };
}

/** The node drains, and has sent its only log. */
async function giving(args: object = {}) {
  const disk = new NodeDisk();
  const node = processOn(disk);
  await node.ask('begin');
  const drain = { isOver: false };
  void node.orders
    .givenAway(new AbortController().signal)
    .catch(() => undefined)
    .then(() => (drain.isOver = true));
  await node.ask('give', args);
  return { ...node, disk, drain };
}

it('A draining node waits to hear that a log has arrived, until the coordinators have left', async () => {
  const { clock, sessions, drain } = await giving();
  await clock.pass(9_000);
  expect(drain.isOver).toBe(false);
  sessions.length = 0;
  await clock.pass(1_500);
  expect(drain.isOver).toBe(true);
});

it('A node that was killed in a move says that the log was leaving', async () => {
  const { ask } = processOn((await giving()).disk);
  expect(await ask('where', { digest: '' })).toBe('given');
});

describe.each([
  ['with journeys', { journey: 'one', seen: '' }, { journey: 'two', seen: 'one' }],
  ['without journeys', {}, {}],
])('Of two coordinators %s that ask for one log, the second', (_, one, two) => {
  it('waits while the first carries it, and then hears that it has left', async () => {
    const { clock, ask, second } = await giving(one);
    const answer = ask('give', two, second);
    for (let part = 1; part <= 2; part += 1) {
      await clock.pass(3_000);
      expect(await ask('give', { ...one, after: 1 })).toBe('here');
    }
    await ask('gone');
    await clock.pass(200);
    expect(await answer).toBe('none');
  });

  it('is answered before its request is over, if the move takes long', async () => {
    const { clock, ask, second } = await giving(one);
    const answer = ask('give', two, second);
    for (let part = 1; part <= 3; part += 1) await clock.pass(3_000).then(() => ask('give', { ...one, after: 1 }));
    expect(await answer).toBe('none');
  });

  it.each([
    ['is silent', 5_200],
    ['has left', 200],
  ])('gets it when the first %s', async (what, ms) => {
    const { clock, sessions, ask, second } = await giving(one);
    const answer = ask('give', two, second);
    if (what === 'has left') sessions.shift();
    await clock.pass(ms);
    expect(await answer).toBe('here');
  });
});

it('A draining node says that a log stays, also if its coordinator was done before the actors had ended', async () => {
  const { clock, sessions, orders, ask } = processOn(new NodeDisk());
  await ask('begin');
  sessions.pop();
  await ask('roster', { leave: true });
  const drained = orders.givenAway(new AbortController().signal).catch((error: Error) => error.message);
  await clock.pass(2_000);
  expect(await drained).toContain('stay on this node: account/ada.');
});
