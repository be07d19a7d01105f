import { actor } from '../node/define/actor.ts';
import { describe, expect, it } from 'vitest';
import { DurableScene } from '../../../../packages/coordinator/test/durable-scene.ts';

interface Account {
  readonly key: string;
  balance: number;
}

const never = (): Promise<never> => new Promise(() => undefined);

/** `count` actors of one process, each with a balance of 1. They have the default `stopMs` of 5 s. */
async function crowd(scene: DurableScene, count: number, options: object) {
  const account = actor({
    isolation: 'shared',
    init: (key): Account => ({ key, balance: 0 }),
    snapshot: (state): unknown => state,
    restore: (_key: string, state: Account) => state,
    handlers: { deposit: async (state: Account) => (state.balance += 1) },
    ...options,
  });
  const { cluster, node } = await scene.start({ account });
  const keys = Array.from({ length: count }, (_, key) => `${key}`);
  const deposit = (key: string) => scene.outcome(cluster.actor('account', key).call('deposit'));
  for (const key of keys) await deposit(key);
  const { actors } = node.agent.jobs;
  return {
    deposit,
    living: () => actors.all.map(({ key }) => key),
    /** Resolves with the seconds that it has taken. */
    async close() {
      const began = scene.world.clock.now();
      await scene.world.run(actors.close());
      return Math.floor((scene.world.clock.now() - began) / 1_000);
    },
    async unsaved() {
      const snapshots = await Promise.all(keys.map((key) => scene.snapshots.of(`account/${key}`).read()));
      return keys.filter((_, at) => snapshots[at] === undefined);
    },
  };
}

/** A connection that answers one query after the other. */
function connection(scene: DurableScene, ms: number): () => Promise<unknown> {
  let last: Promise<unknown> = Promise.resolve();
  return () => (last = last.then(() => scene.sleep(ms)));
}

describe.each([
  ['one long query each', 30, 1, 4_000],
  ['many short queries each', 8, 40, 100],
])('Actors of one process whose snapshots send %s over one connection', (_, count, queries, ms) => {
  function start(options: object = {}) {
    const scene = new DurableScene();
    const query = connection(scene, ms);
    const snapshot = async (state: Account): Promise<Account> => {
      for (let sent = 0; sent < queries; sent += 1) await query();
      return state;
    };
    return crowd(scene, count, { snapshot, snapshotMs: 3_600_000, ...options }).then((all) => ({ ...all, scene }));
  }

  it('lose nothing when their node closes', async () => {
    const { close, unsaved } = await start();
    await close();
    expect(await unsaved()).toEqual([]);
  });

  it('pass their trials when they are idle', async () => {
    const { scene, living, unsaved } = await start({ idleMs: 1_000 });
    await scene.world.clock.pass(300_000);
    expect([living(), await unsaved()]).toEqual([[], []]);
  });
});

describe('Actors that end together in one process', () => {
  it('take all their snapshots before the first terminates', async () => {
    const steps: string[] = [];
    const snapshot = (state: Account): Account => (steps.push('snapshot'), state);
    const { close } = await crowd(new DurableScene(), 3, { snapshot, terminate: () => steps.push('terminate') });
    await close();
    expect(steps.join(' ')).toBe('snapshot snapshot snapshot terminate terminate terminate');
  });

  it('give up one whose snapshot hangs after stopMs, and keep the others', async () => {
    const snapshot = (state: Account): unknown => (state.key === '3' ? never() : state);
    const { close, unsaved } = await crowd(new DurableScene(), 30, { snapshot });
    expect([await close(), await unsaved()]).toEqual([5, ['3']]);
  });

  it('are given up after ten times stopMs if all their snapshots hang', async () => {
    const { close } = await crowd(new DurableScene(), 30, { snapshot: never });
    expect(await close()).toBe(50);
  });

  it('finish terminate over one connection if they have no snapshots', async () => {
    const scene = new DurableScene();
    const query = connection(scene, 30);
    let saved = 0;
    const terminate = async (): Promise<void> => {
      for (let sent = 0; sent < 3; sent += 1) await query();
      saved += 1;
    };
    await (await crowd(scene, 100, { snapshot: undefined, restore: undefined, terminate })).close();
    expect(saved).toBe(100);
  });

  it('are given up after stopMs if terminate hangs in all of them', async () => {
    const { close, unsaved } = await crowd(new DurableScene(), 30, { terminate: never });
    expect([await close(), await unsaved()]).toEqual([5, []]);
  });
});

it('An actor whose terminate hangs gets no more time from neighbours that end after it', async () => {
  const scene = new DurableScene();
  const terminate = ({ key }: Account): Promise<unknown> => (key === '0' ? never() : scene.sleep(300));
  const { deposit, living } = await crowd(scene, 1, { idleMs: 100, terminate });
  for (let key = 1; key <= 12; key += 1) await deposit(`${key}`).then(() => scene.world.clock.pass(500));
  expect(living()).not.toContain('0');
});
