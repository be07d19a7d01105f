import { mkdir, mkdtemp, readdir, rm, stat, truncate, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Backend, Connector } from '@muster/store';
import { BackendConnector, registerConnector } from '@muster/store';
import { ValueCodec } from '@muster/rexi';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { JobsBench } from '../../../../../../packages/worker/test/jobs-bench.ts';
import { rulesOf } from '../../define/actor-rules.ts';
import type { Snapshots } from './snapshots.ts';
import { FileCopies } from './file-copies.ts';
import { digestOf, filesById, memorySnapshots } from './snapshots.ts';
import { StoreSnapshots } from './store-snapshots.ts';

/** What nodes share, and whether it can be reached: to read, and to write. */
const shared = {
  objects: new Map<string, Uint8Array>(),
  reads: true,
  writes: true,
  opens: true,
  away: undefined as string | undefined,
};
const reach = (isThere: boolean): void => {
  if (!isThere) throw new Error('nobody answers');
};
const backend: Backend = {
  read: async (id) => (reach(shared.reads && id !== shared.away), shared.objects.get(id)),
  write: async (id, bytes) => (reach(shared.writes), void shared.objects.set(id, Buffer.from(bytes))),
  size: async (id) => shared.objects.get(id)?.length,
  remove: async (id) => void shared.objects.delete(id),
  close: async () => undefined,
};
const open = (): Connector => {
  reach(shared.opens);
  const capabilities = { reach: 'network', durable: true, largest: 1_000 } as const;
  return new BackendConnector({ backend, capabilities, config: { kind: 'snapshots', name: 'snapshots' } });
};

let dir = '';
beforeAll(async () => {
  registerConnector('snapshots', open);
  dir = await mkdtemp(join(tmpdir(), 'muster-snapshots-'));
});
afterAll(() => rm(dir, { recursive: true }));

const bytesOf = (text: string): Uint8Array => Buffer.from(text);
const textOf = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString();

describe.each<[string, () => Snapshots]>([
  ['memory', memorySnapshots],
  ['files', () => new FileCopies(join(dir, 'files'))],
  ['a store', () => new StoreSnapshots({ kind: 'snapshots' })],
  ['a store of files', () => new StoreSnapshots({ kind: 'file', directory: join(dir, 'store') })],
])('snapshots in %s', (_where, make) => {
  it('are the newest of each actor, until nothing is to be kept', async () => {
    const snapshots = make();
    const [one, other] = [snapshots.of('a/1'), snapshots.of('a/2')];
    expect(await one.read()).toBeUndefined();
    for (const text of ['first', 'second', 'third']) {
      await one.write(bytesOf(text));
      expect(textOf(await snapshots.of('a/1').read())).toBe(text);
    }
    expect(await other.read()).toBeUndefined();
    await one.write(undefined);
    expect(await one.read()).toBeUndefined();
    await one.write(bytesOf('again'));
    expect(textOf(await one.read())).toBe('again');
    await snapshots.close();
  });
});

describe('snapshots in a store', () => {
  it('are there for other nodes, and take two places at most for each actor', async () => {
    shared.objects.clear();
    const [here, there] = [new StoreSnapshots({ kind: 'snapshots' }), new StoreSnapshots({ kind: 'snapshots' })];
    const first = here.of('a/1');
    for (let n = 0; n < 5; n += 1) await first.write(bytesOf(`here ${n}`));
    const second = there.of('a/1');
    expect(textOf(await second.read())).toBe('here 4');
    await second.write(bytesOf('there'));
    expect([textOf(await here.of('a/1').read()), shared.objects.size]).toEqual(['there', 2]);
  });

  it('stay as they were when the next one cannot be kept', async () => {
    const one = new StoreSnapshots({ kind: 'snapshots' }).of('a/3');
    for (const text of ['first', 'second']) await one.write(bytesOf(text));
    shared.writes = false;
    for (let time = 0; time < 3; time += 1) await expect(one.write(bytesOf('lost'))).rejects.toThrow('nobody answers');
    shared.writes = true;
    expect(textOf(await one.read())).toBe('second');
    await expect(one.write(new Uint8Array(1_000))).rejects.toMatchObject({ code: 'full' });
    expect(textOf(await one.read())).toBe('second');
  });

  it('are not replaced by the older one while the newer one cannot be reached', async () => {
    const one = new StoreSnapshots({ kind: 'snapshots' }).of('a/4');
    for (const text of ['first', 'second']) await one.write(bytesOf(text));
    shared.away = [...shared.objects.keys()].at(-1);
    await expect(one.read()).rejects.toThrow('nobody answers');
  });

  it('are refused by a store that keeps nothing for long, or by no name', async () => {
    for (const kind of ['memory', 'nonsense'])
      await expect(new StoreSnapshots({ kind }).open()).rejects.toMatchObject({ code: 'bad_options' });
  });

  it('that cannot be reached keep their actors from beginning without them, and nobody for longer than that', async () => {
    const rules = rulesOf('a', {}, { keeps: true });
    const b = new JobsBench({
      snapshots: new StoreSnapshots({ kind: 'snapshots' }),
      scripts: {
        a: { isolation: 'shared', steps: [{ do: 'hang' }] },
        'a.quick': { actor: { kind: 'a', concurrent: false, rules }, steps: [{ do: 'end', value: 'done' }] },
      },
    });
    const ask = (counter: number): Promise<void> =>
      b.cast('a.quick', [], { parts: [{ counter, shard: new ValueCodec().pack({ actor: 'k' }) }] });
    for (const [counter, broken] of [
      [1, 'opens'],
      [2, 'reads'],
    ] as const) {
      shared[broken] = false;
      await ask(counter);
      shared[broken] = true;
      expect(b.sent.at(-1)).toMatchObject({
        counter,
        code: 'unavailable',
        message: expect.stringMatching(/its snapshot cannot be read: .*nobody answers/) as string,
      });
      await b.clock.pass(rules.withinMs);
    }
    await ask(3);
    expect(b.ends(3)).toEqual(['reply done']);
  });
});

it('a file that cannot take the place of the one before leaves nothing of itself', async () => {
  const place = join(dir, 'taken');
  const one = filesById(place)(digestOf('a/1'));
  await one.write(bytesOf('first'));
  const [file] = (await readdir(place)) as [string];
  await rm(join(place, file));
  await mkdir(join(place, file));
  await expect(one.write(bytesOf('second'))).rejects.toMatchObject({ syscall: 'rename' });
  expect(await readdir(place)).toEqual([file]);
});

it('what a node has left that was killed while it wrote goes when the next one writes, but not what others write now', async () => {
  const place = join(dir, 'left');
  await mkdir(place);
  const left = (of: string): string => join(place, `${of.repeat(64)}.snapshot.${'0'.repeat(36)}`);
  for (const file of [left('a'), left('b'), join(place, 'notes')]) await writeFile(file, 'half of i');
  for (const file of [left('a'), join(place, 'notes')]) await utimes(file, 0, 0);
  await filesById(place)(digestOf('a/1')).write(bytesOf('whole'));
  const there = (await readdir(place)).map((name) => join(place, name));
  expect(there).toHaveLength(3);
  expect(there).toEqual(expect.arrayContaining([left('b'), join(place, 'notes')]));
});

it('a directory that the system does not make is told', async () => {
  await expect(new FileCopies('/proc/muster/below').of('a/1').write(bytesOf('first'))).rejects.toMatchObject({
    code: 'ENOENT',
  });
});

it('An actor resumes from its last complete snapshot if a power failure has damaged the newest, and never starts without one', async () => {
  const directory = join(dir, 'damaged-store');
  const store = new StoreSnapshots({ kind: 'file', directory });
  const damage = async (since: ReadonlySet<string>): Promise<void> => {
    const names = (await readdir(directory)).filter((name) => !since.has(name));
    for (const path of names.map((name) => join(directory, name))) {
      const { atime, mtime } = await stat(path);
      await truncate(path, 4);
      await utimes(path, atime, mtime);
    }
  };
  await store.of('a').write(bytesOf('first'));
  const before = new Set(await readdir(directory));
  const actor = store.of('a');
  await actor.read();
  await actor.write(bytesOf('second'));
  await damage(before);
  const next = store.of('a');
  expect(textOf(await next.read())).toBe('first');
  await next.write(bytesOf('third'));
  expect(textOf(await store.of('a').read())).toBe('third');
  await damage(new Set());
  await expect(store.of('a').read()).rejects.toMatchObject({ code: 'corrupt' });
  await store.close();
});

it('A snapshot that a later build has written is refused by its version, in a file and in a store', async () => {
  const later = Buffer.from([0xc1, 0x4d, 0x53, 2, 0, 0, 0, 0, 1]);
  const files = new FileCopies(join(dir, 'later')).of('a');
  await files.write(later);
  await expect(files.read()).rejects.toThrow(
    'version 2, written by a later version of muster; this node supports version 1',
  );
  const store = new StoreSnapshots({ kind: 'file', directory: join(dir, 'later-store') });
  const connector = await store.open();
  await connector.set(connector.keyFor('a 1'), later);
  await expect(store.of('a').read()).rejects.toMatchObject({ code: 'version_mismatch' });
  await store.close();
});
