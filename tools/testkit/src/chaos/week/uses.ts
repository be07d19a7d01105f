/** The workload of the week-long test for each feature. It sets no option, and retries nothing. */
import { BatchClient } from '@muster/pipeline';
import type { Cluster } from 'muster';
import { Engine, Run } from '@muster/workflow';
import { dispatch, MemoryEvents, StreamConsumer, StreamProducer } from '@muster/stream';
import { deepStrictEqual } from 'node:assert';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';

export interface Use {
  /** The pause between two acts in ms. Without it, there is one act after each step. */
  readonly pace?: number;
  /** Resolves when the effect with this number is acknowledged. An actor answers with its node. */
  act(n: number): Promise<unknown>;
  /** The numbers of the effects that there are. */
  effects?(): Promise<readonly number[]>;
  /** Work in the background, which begins again if it fails. */
  serve?(signal: AbortSignal): Promise<unknown>;
  close?(): Promise<void>;
  /** Its effects come some time after their acknowledgement. */
  readonly isDeferred?: boolean;
  /** A fault may repeat an effect that was not complete. */
  readonly mayRepeat?: boolean;
  /** Its state is in the memory of a node. */
  readonly isPlain?: boolean;
  /** The code of an error that it may get in planned steps too. */
  readonly bears?: string;
}

/** `dir` is new and empty. `cluster` is one of the connections of `all` services. */
export type Opener = (cluster: Cluster, dir: string, all: readonly Cluster[]) => Use | Promise<Use>;

function effectsFile(dir: string): { readonly file: string; readonly noted: () => number[] } {
  const file = join(dir, 'effects');
  writeFileSync(file, '');
  return { file, noted: () => readFileSync(file, 'utf8').split('\n').slice(0, -1).map(Number) };
}

/**
 * Twelve users of actors. Half are busy. The others are idle while nodes change, so no message helps them to move.
 * Their calls rotate over the services.
 */
function actors(kind: 'cart' | 'account'): Record<string, Opener> {
  const opener =
    (key: number): Opener =>
    (cluster, _dir, all) => {
      const actorAt = (service = cluster) => service.actor(kind, String(key));
      return {
        ...(key % 2 === 0 && { pace: kind === 'cart' ? 150 : 500 }),
        isPlain: kind === 'cart',
        act: (n) => actorAt(all[n % all.length]).call('add', n),
        effects: () => actorAt().call('read') as Promise<number[]>,
      };
    };
  return Object.fromEntries(Array.from({ length: 12 }, (_, key) => [`${kind}/${key}`, opener(key)]));
}

export const uses: Readonly<Record<string, Opener>> = {
  calls: (cluster) => ({ pace: 100, act: async (n) => deepStrictEqual(await cluster.call('double', n), 2 * n) }),

  rows: (cluster) => ({
    pace: 300,
    act: async (n) => deepStrictEqual(await cluster.stream('count', n).toArray(), [n, n + 1, n + 2]),
  }),

  keys: (cluster) => ({
    pace: 100,
    async act(n) {
      await using ref = (await cluster.call('double', n, { result: 'key' })) as AsyncDisposable;
      await pause(3_000);
      deepStrictEqual(await cluster.call('read', ref), 2 * n);
    },
  }),

  ...actors('cart'),
  ...actors('account'),

  'new names': (cluster) => ({ pace: 1_000, act: (n) => cluster.actor('account', `new ${n}`).call('add', n) }),

  transfers(cluster, dir) {
    const to = basename(dir);
    const [payer, payee] = [cluster.actor('payer', to), cluster.actor('account', to)];
    return {
      pace: 1_000,
      isDeferred: true,
      act: (n) => payer.call('pay', { to, n }),
      effects: () => payer.call('read').then(() => payee.call('read') as Promise<number[]>),
    };
  },

  'stream of an actor': (cluster) => ({
    pace: 100,
    bears: 'maintenance',
    act: async () => deepStrictEqual((await cluster.actor('cart', '0').stream('watch').toArray()).length, 5),
  }),

  queue(cluster, dir) {
    const [queue, { file, noted }] = [cluster.queue('mails'), effectsFile(dir)];
    const ids = new Map<number, string>();
    return {
      pace: 500,
      isDeferred: true,
      mayRepeat: true,
      // The delay keeps some jobs waiting at any time.
      act: async (n) => ids.set(n, (await queue.add('note', { file, n }, { delay: (n % 2) * 2_000 })).id),
      async effects() {
        const completed = new Set<string | undefined>();
        for await (const { id } of queue.list({ state: 'completed' })) completed.add(id);
        return noted().filter((n) => completed.has(ids.get(n)));
      },
    };
  },

  /** One run grows by a step each time, so it would repeat whatever it forgot. */
  run(cluster, dir) {
    const [engine, { file, noted }] = [new Engine(cluster, { run: 'orders' }), effectsFile(dir)];
    return {
      pace: 2_000,
      mayRepeat: true,
      async act(n) {
        engine.register(`charge-${n}`, { job: 'charge', args: { file, n } });
        await engine.execute().done;
      },
      async effects() {
        const { completed } = await new Run(cluster, { run: 'orders' }).overview();
        return noted().filter((n) => completed.some(({ name }) => name === `charge-${n}`));
      },
    };
  },

  async stream(cluster, dir) {
    const [events, { file, noted }] = [new MemoryEvents(), effectsFile(dir)];
    const producer = new StreamProducer({ publisher: events });
    const consumer = await StreamConsumer.open({ subscriber: events, topic: 'orders', group: 'notes' });
    const handled = new Set<unknown>();
    return {
      pace: 500,
      isDeferred: true,
      mayRepeat: true,
      act: (n) => producer.send('orders', n),
      serve: (signal) =>
        dispatch(consumer, (args, options) => cluster.call('note', args, options), {
          signal,
          args: async (event) => ({ file, n: await event.get() }),
          onResult: async (_result, event) => void handled.add(await event.get()),
        }),
      effects: async () => noted().filter((n) => handled.has(n)),
      close: () => consumer.close().then(() => producer.close()),
    };
  },

  async pipeline(cluster, directory) {
    const batches = await BatchClient.open({
      catalog: cluster.actor('catalog', 'orders'),
      storage: { kind: 'file', directory },
    });
    return {
      pace: 1_000,
      isDeferred: true,
      act: (n) => batches.put({ n: [n] }),
      serve: (signal) =>
        batches.stage('copy', { reads: ['n'], signal }, ({ n }) => pause(200, { copy: n as number[] })),
      effects: async () => ((await batches.get(await batches.list(['copy'])))['copy'] ?? []) as number[],
      close: () => batches.close(),
    };
  },
};
