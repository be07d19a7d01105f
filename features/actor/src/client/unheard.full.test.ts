import { EventEmitter, on } from 'node:events';
import { actor } from '../node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import { told } from '../../../../packages/coordinator/test/durable-scene.ts';
import type { CartContext } from '../../../../packages/coordinator/test/lives-scene.ts';
import { cartOf, LivesScene } from '../../../../packages/coordinator/test/lives-scene.ts';

/** One node, and the events of actors that it has noted. */
async function sceneWith(module: object) {
  const scene = new LivesScene('a shared store');
  const notes: string[] = [];
  const note = (event: string, facts: object): void => void notes.push(`${event} ${JSON.stringify(facts)}`);
  await scene.world.node('a', {}, { module, note, logs: scene.shared.store });
  const noted = (event: string): string[] => notes.filter((line) => line.startsWith(event));
  return { scene, cluster: await scene.connect(), noted };
}

function roomOf(options: object = {}): object {
  return actor({
    isolation: 'shared',
    init: () => ({ lines: 0, live: new EventEmitter().setMaxListeners(0) }),
    handlers: {
      peek: async (state) => state.lines,
      async *follow({ live }) {
        const lines = on(live, 'line');
        yield 'joined';
        for await (const _ of lines) yield 'line';
      },
    },
    concurrent: ['follow', 'peek'],
    ...options,
  });
}

it('Listeners beyond mailbox.size join, hold up no concurrent call, and are refused at twice as many', async () => {
  const { scene, cluster } = await sceneWith({ room: roomOf({ mailbox: { size: 2 } }) });
  const [lobby, answers] = [cluster.actor('room', 'lobby'), [] as unknown[]];
  const follow = async (signal: AbortSignal): Promise<void> => {
    for await (const line of lobby.stream('follow', undefined, { signal })) answers.push(line);
  };
  const join = async (): Promise<AbortController> => {
    const page = new AbortController();
    follow(page.signal).catch((error: Error) => page.signal.aborted || answers.push(told(error)));
    return scene.pass(100).then(() => page);
  };
  const first = await join();
  for (let count = 2; count <= 5; count += 1) await join();
  expect(answers.splice(0)).toEqual([...Array(4).fill('joined'), expect.stringMatching(/^overloaded.*4 open streams/)]);
  expect(await scene.outcome(lobby.call('peek'))).toBe(0);
  first.abort();
  await scene.pass(6_000);
  await join();
  expect(answers).toEqual(['joined']);
});

describe('The log gets the error', () => {
  const busy = (): never => {
    throw new Error('The mail server is busy.');
  };

  it('of a reminder', async () => {
    const { scene, cluster, noted } = await sceneWith({ cart: cartOf({ onReminder: busy }) });
    await scene.outcome(cluster.actor('cart', 'ada').call('remind', ['bill', 100]));
    await scene.pass(1_000);
    expect(noted('reminder-failed')).toEqual([expect.stringMatching(/cart\/ada.*mail server/)]);
  });

  it('of an actor that cannot start for its reminder', async () => {
    let starts = 0;
    const init = (): unknown[] => ((starts += 1) > 1 ? busy() : []);
    const { scene, cluster, noted } = await sceneWith({ cart: cartOf({ init, idleMs: 50, onReminder: () => {} }) });
    await scene.outcome(cluster.actor('cart', 'ada').call('remind', ['bill', 1_000]));
    await scene.pass(1_500);
    expect(noted('reminder-failed')).toEqual([expect.stringMatching(/cart\/ada.*mail server/)]);
  });

  it('of a handler whose caller has left, unless that is the abort itself', async () => {
    const aborted = ({ signal }: CartContext) => new Promise((resolve) => signal.addEventListener('abort', resolve));
    const steps = {
      fails: (ctx: CartContext) => aborted(ctx).then(busy),
      stops: (ctx: CartContext) => aborted(ctx).then(() => ctx.signal.throwIfAborted()),
    };
    const { scene, cluster, noted } = await sceneWith({ cart: cartOf({}, steps) });
    for (const step of ['stops', 'fails'])
      await scene.outcome(cluster.actor('cart', 'ada').call('run', step, { timeout: 100 }));
    await scene.pass(500);
    expect(noted('actor-said')).toEqual([expect.stringMatching(/cart\/ada.*after its caller had left.*mail server/)]);
  });
});
