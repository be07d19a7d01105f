import { AsyncLocalStorage } from 'node:async_hooks';
import { resolve } from 'node:path';
import { seededEntropy, virtualClock } from '@muster/rexi/testing';
import { afterEach, describe, expect, it } from 'vitest';
import { MemoryConnector } from './connectors/memory.ts';
import { ObjectRef } from './object-ref.ts';
import { registerConnector } from './connectors/open-connector.ts';
import { routed } from './store-names.ts';
import { configFor, findStore, openStore, registerStore, storeFor, unregisterStore } from './store-registry.ts';

const clock = virtualClock();
const shared = new MemoryConnector({ clock, entropy: seededEntropy(3), name: 'shared' });
let opened = 0;
let refuses = false;
/** One memory for all that are opened, as a server would be. */
registerConnector('shared', () => {
  opened += 1;
  if (refuses) throw new Error('no server');
  const view = Object.create(shared) as MemoryConnector;
  view.config = () => ({ kind: 'shared', name: 'shared' });
  view.get = (...all) => shared.get(...all);
  view.put = (...all) => shared.put(...all);
  view.exists = (...all) => shared.exists(...all);
  view.evict = (...all) => shared.evict(...all);
  view.close = async () => undefined;
  return view;
});
const connector = { kind: 'shared', name: 'shared' };
const anywhere = routed({
  get: () => Promise.reject(new Error('not of a named store')),
  exists: async () => false,
  drop: async () => undefined,
});
afterEach(() => {
  for (const name of ['things', 'other']) unregisterStore(name);
  refuses = false;
});

describe('a store with a name', () => {
  it('is found by its name, and by the keys of its references, which contain the name', async () => {
    await using store = await openStore({ name: 'things', connector, clock });
    const ref = await store.put({ city: 'Kiel' });
    expect(ref.key).toMatch(/^@things\/./);
    expect(await findStore('things')).toBe(store);
    expect(await new ObjectRef(ref.key, anywhere).get()).toEqual({ city: 'Kiel' });
    expect(await new ObjectRef(ref.key, anywhere).exists()).toBe(true);
    await new ObjectRef(ref.key, anywhere).drop();
    expect(await ref.exists()).toBe(false);
  });

  it('is opened once from its config in another process when a reference is resolved', async () => {
    const store = await openStore({ name: 'things', connector, clock, cacheBytes: 0 });
    const ref = await store.put('there');
    const config = JSON.parse(JSON.stringify(store.config())) as ReturnType<typeof store.config>;
    await store.close();
    const before = opened;
    registerStore(config);
    registerStore(config);
    expect(opened).toBe(before);
    const far = [1, 2].map(() => new ObjectRef(ref.key, anywhere).get());
    expect(await Promise.all(far)).toEqual(['there', 'there']);
    expect(opened).toBe(before + 1);
    expect(JSON.stringify(config).length).toBeLessThan(150);
  });

  it('has an absolute directory in its config, which other processes find', () => {
    const config = { name: 'things', connector: { kind: 'file', name: 'files', directory: 'reports' } };
    registerStore(config);
    registerStore(config);
    expect(configFor('@things/a')?.connector).toMatchObject({ directory: resolve('reports') });
  });

  it('has one too in each part of a multi connector', () => {
    const multi = (directory: string) => {
      const connectors = [{ config: { kind: 'lmdb', name: 'disk', directory }, policy: { priority: 1 } }];
      return { kind: 'multi', name: 'multi', connectors };
    };
    registerStore({ name: 'things', connector: multi('objects') });
    expect(configFor('@things/a')?.connector).toEqual(multi(resolve('objects')));
  });

  it('says what to do if it is unknown', async () => {
    await expect(new ObjectRef('@things/shared.a', anywhere).get()).rejects.toMatchObject({
      code: 'closed',
      store: 'things',
      message: expect.stringContaining('registerStore()'),
    });
  });

  it('keeps references to other stores inside its values', async () => {
    await using things = await openStore({ name: 'things', connector, clock });
    await using other = await openStore({ name: 'other', connector, clock });
    const outer = await things.put({ inner: await other.put('inside') });
    expect(await (await outer.get()).inner.get()).toBe('inside');
    await expect(things.get((await outer.get()).inner.key)).rejects.toMatchObject({ code: 'bad_key' });
  });

  it('rejects another store of the same name, unless that replaces it', async () => {
    const first = await openStore({ name: 'things', connector, clock });
    await expect(openStore({ name: 'things', connector, clock })).rejects.toMatchObject({
      code: 'taken',
      store: 'things',
    });
    expect(() => registerStore({ name: 'things', connector: { kind: 'shared', name: 'else' } })).toThrow(
      'of this name',
    );
    const second = await openStore({ name: 'things', connector, clock, replace: true });
    await first.close();
    expect(await findStore('things')).toBe(second);
  });

  it('is removed when it is closed, even by a scope that throws, or when it could not be opened', async () => {
    const work = async (): Promise<void> => {
      await using store = await openStore({ name: 'things', connector, clock });
      await store.put(1);
      throw new Error('the work failed');
    };
    await expect(work()).rejects.toThrow('the work failed');
    await expect(findStore('things')).rejects.toMatchObject({ code: 'closed' });
    refuses = true;
    await expect(openStore({ name: 'things', connector, clock })).rejects.toThrow('no server');
    await expect(findStore('things')).rejects.toMatchObject({ code: 'closed' });
    unregisterStore('nobody');
  });

  it('replaces a store with another config if configs come from elsewhere, and closes that store', async () => {
    const config = { name: 'things', connector };
    const first = await storeFor(config);
    expect(await storeFor({ ...config })).toBe(first);
    const second = await storeFor({ ...config, cacheBytes: 0 });
    expect(await findStore('things')).toBe(second);
    await expect(first.get('@things/shared.a')).rejects.toMatchObject({ code: 'closed' });
  });

  it('is opened again after a reference failed to open it', async () => {
    registerStore({ name: 'things', connector });
    refuses = true;
    await expect(findStore('things')).rejects.toThrow('no server');
    refuses = false;
    expect((await findStore('things')).name).toBe('things');
  });

  it('rejects an invalid name or connector with an explanation', async () => {
    await expect(openStore({ name: 'no name', connector })).rejects.toMatchObject({ code: 'bad_options' });
    for (const none of [{}, undefined, 'memory'])
      await expect(openStore({ name: 'things', connector: none as never })).rejects.toThrow('no connector');
    const slip = { name: 'things', connector, cachBytes: 7 };
    await expect(openStore(slip)).rejects.toThrow('did you mean "cacheBytes"?');
    await expect(openStore({ name: 'things', connector, values: 'solid' as never })).rejects.toThrow("'frozen'");
  });
});

it('A registered store opens outside the async context of its first user, whose work its connection is not', async () => {
  const user = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  const connector = {
    kind: 'memory',
    get name() {
      seen.push(user.getStore());
      return 'memory';
    },
  };
  registerStore({ name: 'of-the-process', connector });
  await using store = await user.run('a job', () => findStore('of-the-process'));
  expect([store.name, ...new Set(seen)]).toEqual(['of-the-process', undefined]);
});
