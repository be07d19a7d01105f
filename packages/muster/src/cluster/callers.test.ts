import { CallerContext } from '@muster/base';
import { virtualClock } from '@muster/rexi/testing';
import { AsyncLocalStorage, executionAsyncResource } from 'node:async_hooks';
import { describe, expect, it } from 'vitest';
import { up } from '../../../coordinator/test/up.ts';
import { Callers } from '../../../coordinator/src/hub/callers.ts';
import type { Cluster } from './cluster.ts';

const caller: AsyncLocalStorage<string> = new AsyncLocalStorage();

/** Records the async context in which a function runs. */
class Heard {
  readonly #by: Map<string, Set<string | undefined>> = new Map();

  hear(what: string): void {
    this.#by.set(what, (this.#by.get(what) ?? new Set()).add(caller.getStore()));
  }

  /** Does the same and changes the context, which the next function must not see. */
  readonly enter = (what: string) => (): void => {
    this.hear(what);
    caller.enterWith('a callback');
  };

  get all(): Record<string, (string | undefined)[]> {
    return Object.fromEntries(Array.from(this.#by, ([what, callers]) => [what, [...callers]]));
  }
}

const requests: Readonly<Record<string, (cluster: Cluster, heard: Heard) => Promise<unknown>>> = {
  'onProgress, onLog and explain': async (cluster, heard) => {
    const options = {
      onProgress: heard.enter('onProgress'),
      onLog: heard.enter('onLog'),
      explain: heard.enter('explain'),
    };
    await cluster.call('telling', undefined, options);
    await cluster.call('telling', undefined, options);
  },
  'an order of rows': async (cluster, heard) => {
    const compare = (a: number, b: number): number => (heard.hear('compare'), a - b);
    const rows = cluster.merge<number>('count', { count: 9 }, { compare });
    // Any reader.
    await caller.run('a reader', () => rows.toArray());
  },
  'the functions of a quorum': async (cluster, heard) => {
    const digest = (value: unknown): unknown => (heard.hear('digest'), value);
    await cluster.quorum('who', undefined, { digest, partial: true, onDiffering: () => heard.hear('onDiffering') });
  },
  'a fold': async (cluster, heard) => {
    const reduce = (sum: number, row: number): number => (heard.hear('reduce'), sum + row);
    await cluster.reduce<number, number>('count', {}, { initial: 0, reduce });
  },
};

describe('Functions of a request run in the async context in which the request was made', () => {
  it.each(Object.entries(requests))('%s', async (_what, ask) => {
    const { world, cluster } = await caller.run('who connects', () => up(['w1', 'w2', 'w3']));
    const all = ['one', 'two'].map((name) => ({ name, heard: new Heard() }));
    // Runs them at the same time, so that their answers arrive together.
    await world.run(Promise.all(all.map(({ name, heard }) => caller.run(name, () => ask(cluster, heard)))));
    for (const { name, heard } of all) {
      expect(Object.keys(heard.all)).not.toEqual([]);
      for (const callers of Object.values(heard.all)) expect(callers).toEqual([name]);
    }
  });

  it('Listeners of the cluster run in the async context of connect()', async () => {
    const { world, cluster } = await caller.run('who connects', () => up(['w1']));
    const heard = new Heard();
    cluster.on('request', heard.enter('request'));
    for (const name of ['one', 'two']) await caller.run(name, () => world.run(cluster.call('answer')));
    expect(heard.all).toEqual({ request: ['who connects'] });
  });
});

describe('The context of a caller', () => {
  it('is found for a moment after its job has logged and ended, and is then let go', async () => {
    const [clock, context] = [virtualClock(), new CallerContext()];
    const callers = new Callers(clock, () => undefined);
    callers.logged('a-1', context);
    await clock.pass(600);
    expect(callers.of('a-1')).toBe(context);
    await clock.pass(600);
    expect(callers.of('a-1')).toBeUndefined();
  });

  it('tells a test runner that it keeps no process alive', () => {
    const resource = new CallerContext().run(executionAsyncResource) as { hasRef(): boolean };
    expect(resource.hasRef()).toBe(false);
  });
});
